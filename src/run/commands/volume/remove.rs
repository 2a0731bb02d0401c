//! `skep volume rm`.

use std::collections::BTreeMap;

use skep_agent::backup::old_copies::{Found, Request};
use skep_base::words::{rough_time, small_size};
use skep_event::Command;
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::plan::{PhaseName, Plan};
use skep_view::report::{Cell, Level, Printer, Table, Tone, finding, printable};
use skep_volumes::Catalog;
use skep_volumes::removal::{self, Item, Kind, Wanted};

use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::volume::catalog::{self, History};
use crate::run::workflow::Workflow;
use crate::run::{Run, execute, exit};

pub(crate) async fn run(common: &Common, names: &[String], only_old: bool) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let mut flow = Workflow::open(Run::for_journal(common, &inventory, Command::VolumeRm)?, true).await?;
    if flow.fleet.busy {
        flow.end().await;
        return Err(Failure::refused("another run of skep is at work").help("wait for its end"));
    }
    let code = plan_and_remove(&mut flow, names, only_old).await;
    flow.halt = None;
    flow.finish(code);
    Ok(code)
}

async fn plan_and_remove(flow: &mut Workflow<'_>, names: &[String], only_old: bool) -> u8 {
    let printer = flow.run.common.printer();
    let catalog = catalog::read(flow.connections(), History::Whole).await;
    let (found, unread) = find(flow, &catalog).await;
    let names = names.iter().map(|name| catalog.data_name(name)).collect();
    let removal = removal::plan(&catalog, found, &Wanted { names, only_old });
    for warning in flow.run.unread.take().iter().chain(&unread).chain(&removal.warnings) {
        printer.note(&finding(Level::Warning, warning, printer.stderr()));
    }
    for refusal in &removal.refusals {
        Failure::failed(&refusal.message).help(refusal.help()).print(&printer);
    }
    if !removal.refusals.is_empty() {
        return exit::REFUSED;
    }
    let code = if unread.is_empty() { exit::OK } else { exit::UNREACHABLE };
    if removal.items.is_empty() {
        printer.note("Nothing to do: no node that answers has such a copy that can go.");
        return code;
    }
    show(&printer, &removal.items, catalog.now);
    let bytes = removal.items.iter().map(|item| item.found.bytes).sum();
    if !flow.confirm(&format!("Delete these {} for good?", small_size(bytes))) {
        return exit::FAILED;
    }
    if remove(flow, &removal.items).await { code } else { exit::FAILED }
}

/// What the chosen nodes have, and a warning for each one that has not said so.
async fn find(flow: &Workflow<'_>, catalog: &Catalog) -> (BTreeMap<NodeName, Vec<Found>>, Vec<Finding>) {
    let request = Request(removal::folders(catalog));
    let list = async |session: &HostSession| session.call(&request).await.flatten();
    let is_asked = |node: &NodeName| flow.run.choices.includes(node) && catalog.volumes.contains_key(node);
    let found = BTreeMap::from_iter(flow.connections().answers("the old copies", is_asked, list).await);
    let view = flow.view();
    let unread = view.chosen().map(|node| &node.name).filter(|node| !found.contains_key(*node));
    let warning = |node| {
        Finding::of(node, format!("skep cannot read {node}, so its copies stay"), "look at `skep status`")
    };
    let warnings = unread.map(warning).collect();
    (found, warnings)
}

fn show(printer: &Printer, items: &[Item], now: u64) {
    if printer.json() {
        return items.iter().for_each(|item| printer.result(&serde_json::json!(item).to_string()));
    }
    let mut table = Table::new(&["node", "copy", "size>", "changed", "it is"]);
    for Item { node, kind, has_unsaved_writes, found } in items {
        let age =
            (found.changed > 0).then(|| format!("{} ago", rough_time(now.saturating_sub(found.changed))));
        let kind = match kind {
            Kind::Real => Cell::new("the real copy, which nothing uses now", Tone::Warn),
            Kind::Old if *has_unsaved_writes => {
                Cell::new("an old copy, with writes that no backup has", Tone::Warn)
            }
            Kind::Old => "an old copy".into(),
            Kind::SetAside => "replaced files".into(),
            Kind::Backups => Cell::new("older backups", Tone::Warn),
        };
        table.row(vec![
            (&node.0).into(),
            (&found.name).into(),
            small_size(found.bytes).into(),
            age.unwrap_or_default().into(),
            kind,
        ]);
    }
    printer.result(&table.render(printer.stdout()));
}

/// Returns whether all are gone. One that fails does not stop the others.
async fn remove(flow: &mut Workflow<'_>, items: &[Item]) -> bool {
    let printer = flow.run.common.printer();
    let mut is_whole = true;
    for item @ Item { node, found, .. } in items {
        if flow.run.stop.is_asked() {
            return false;
        }
        let plan = Plan::of(PhaseName::Backup, vec![item.step(&flow.view())]);
        flow.show(&plan);
        if execute::part(flow, plan).await {
            printer.note(&format!("{node}: removed {}", printable(&found.name)));
            continue;
        }
        is_whole = false;
        if let Some(fault) = flow.accounts.get_mut(node).and_then(|account| account.fault.take()) {
            Failure::from(fault).print(&printer);
        }
    }
    is_whole
}
