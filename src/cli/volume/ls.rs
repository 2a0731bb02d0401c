//! `skep volume ls`: the volumes of all nodes, or the backups of one.

use jiff::tz::TimeZone;
use serde_json::json;

use crate::apply::backup::listed_snapshots;
use crate::cluster::volume_backups::age;
use crate::cluster::{Finding, Obstacle};
use crate::event::Command;
use crate::inventory::model::NodeName;
use crate::report::{Cell, Level, Table, Tone, finding};
use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::options::Common;
use crate::run::volume::catalog::{self, Sizes};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};
use crate::volumes::Catalog;
use crate::volumes::listing::{Row, RowState, rows};
use crate::volumes::snapshots::Listed;
use crate::words::{list, shortened, size};

pub(super) async fn run(common: &Common, volume: Option<&str>, of: Option<NodeName>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::VolumeLs)?;
    let flow = Workflow::open(run, false).await?;
    let others = [catalog::silent(&flow), Vec::from_iter(of)].concat();
    let catalog = catalog::read(&flow, &others, if volume.is_some() { Sizes::No } else { Sizes::Yes }).await;
    let listed = match volume {
        Some(volume) => backups(&flow, &catalog, volume).await,
        None => {
            volumes(&flow, &catalog);
            Ok(())
        }
    };
    flow.run.leave(&flow.observation.sessions).await;
    listed?;
    let (printer, mut code) = (common.printer(), exit::OK);
    for node in flow.view().chosen().map(|node| &node.name).filter(|node| !catalog.volumes.contains_key(node))
    {
        let why =
            flow.observation.unreachable.get(node).map_or("its engine does not answer", |fault| &fault.cause);
        let unknown = Finding::of(
            node,
            format!("the volumes of {node} cannot be listed: {why}"),
            "look at `skep status`",
        );
        printer.note(&finding(Level::Warning, &unknown, printer.stderr()));
        code = exit::UNREACHABLE;
    }
    Ok(code)
}

fn volumes(flow: &Workflow<'_>, catalog: &Catalog) {
    let (printer, mut rows) = (flow.run.common.printer(), rows(catalog));
    rows.retain(|row| flow.run.choices.includes(&row.node));
    if printer.json() {
        return rows.iter().for_each(|row| printer.result(&json!(row).to_string()));
    }
    if rows.is_empty() {
        return printer.note("the nodes have no volumes");
    }
    let mut table = Table::new(&["node", "volume", "service", "size>", "backup", "note"]);
    for row in &rows {
        let name =
            if row.state == RowState::Anonymous { shortened(&row.volume, 12) } else { row.volume.clone() };
        let bytes = row
            .bytes
            .map(|bytes| if bytes < 1 << 20 { format!("{} KiB", bytes.div_ceil(1024)) } else { size(bytes) });
        let cells =
            [&row.node.0, &name, &row.services.join(", "), &bytes.unwrap_or_default()].map(Cell::from);
        table.row(
            [&cells[..], &[backup(row, catalog.now), note(row, flow.observation.obstacles.get(&row.node))]]
                .concat(),
        );
    }
    printer.result(&table.render(printer.stdout()));
    if flow.run.inventory.backup.is_none() {
        printer.note("the inventory has no `backup`, so nothing is copied");
    }
}

fn backup(row: &Row, now: u64) -> Cell {
    match (&row.backup, row.state) {
        _ if row.is_skipped => "skipped".into(),
        (Some(last), _) => {
            Cell::new(age(last, now), if row.failure.is_some() { Tone::Warn } else { Tone::Good })
        }
        (None, RowState::Current) => Cell::new("none", Tone::Warn),
        (None, _) => "".into(),
    }
}

fn note(row: &Row, obstacle: Option<&Obstacle>) -> Cell {
    let warning = |text: String| Cell::new(text, Tone::Warn);
    match (&row.unfinished, &row.failure, row.state) {
        (Some(command), ..) => warning(format!("not finished: `{command}`")),
        (.., RowState::Awaited) => warning("not restored on this machine".to_owned()),
        (.., RowState::OldCopy) => {
            warning(format!("old copy; the current one is on {}", list(&row.current_on)))
        }
        (_, Some(cause), _) => warning(format!("the last backup failed: {}", shortened(cause, 60))),
        (.., RowState::NodeOff) => warning(match obstacle {
            Some(obstacle) => format!("its node is {}", obstacle.state()),
            None => "its node does not answer".to_owned(),
        }),
        (.., RowState::SetAside) => "left by a restore; `docker volume rm` frees it".into(),
        (.., RowState::Anonymous) => "anonymous: not copied, and lost with its task".into(),
        (.., RowState::Elsewhere) => "on a server or in a plugin: not copied".into(),
        (.., RowState::Removed) => "removed; only its backups are left".into(),
        (.., RowState::Current) => "".into(),
    }
}

/// Lists the backups of a volume in all repositories that have some, the oldest first.
async fn backups(flow: &Workflow<'_>, catalog: &Catalog, volume: &str) -> Result<(), Failure> {
    let (printer, zone, mut all) = (flow.run.common.printer(), TimeZone::system(), Vec::new());
    let has_some = catalog.states.iter().filter(|(_, state)| state.volumes.contains_key(volume));
    for (node, reader) in has_some.filter_map(|(node, _)| Some((node, catalog::reader(flow)?))) {
        let listed = Listed::all(&listed_snapshots(reader, node).await?, volume, &zone);
        all.extend(listed.into_iter().map(|listed| (node, listed)));
    }
    if all.is_empty() {
        return Err(Failure::failed(format!("no node has a backup of {volume}"))
            .help("`skep volume ls` lists the volumes"));
    }
    all.sort_by_key(|(_, listed)| listed.time.timestamp());
    let mut table = Table::new(&["time", "snapshot", "of", "image"]);
    for (node, listed) in &all {
        let Listed { id, time, image } = listed;
        if printer.json() {
            printer.result(
                &json!({"node": node, "id": id, "time": time.timestamp(), "image": image}).to_string(),
            );
        }
        let image = image.as_deref().and_then(|image| image.split('@').next()).unwrap_or_default();
        table.row(vec![
            listed.shown_time().into(),
            format!("{id:.8}").into(),
            node.0.as_str().into(),
            image.into(),
        ]);
    }
    if !printer.json() {
        printer.result(&table.render(printer.stdout()));
    }
    Ok(())
}
