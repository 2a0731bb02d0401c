//! `skep volume restore`.

use skep_event::Command;
use skep_exec::apply::backup::listed_files;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::volume_backups::after_restore;
use skep_plan::plan::Plan;
use skep_volumes::restore::{self, Restore};
use skep_volumes::snapshots::Listed;
use skep_volumes::{Catalog, Repositories};

use crate::run::exit::Halt;
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::volume::backups::{self, Backups};
use crate::run::volume::catalog::{self, Sizes, Wanted};
use crate::run::volume::selection::{Selection, choose};
use crate::run::volume::{arrivals, warn_of_failed_backups, with_backups};
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{Run, driver, execute};

/// Restores volumes. `words` is what the user typed after the command.
pub(crate) async fn restore(
    common: &Common,
    wanted: &Restore,
    selection: &Selection,
    words: Vec<String>,
) -> Result<u8, Failure> {
    let inventory = with_backups(common)?;
    let target = backups::target(&inventory, selection.target)?;
    let mut flow = Workflow::begin(common, &inventory, Command::VolumeRestore, wanted.on.as_slice()).await?;
    flow.run.words = words;
    let catalog = catalog::read_for(
        flow.connections(),
        &Wanted { sizes: Sizes::Yes, names: &wanted.volumes, target, ..Wanted::default() },
    )
    .await;
    let wanted = &Restore {
        volumes: wanted.volumes.iter().map(|name| catalog.data_name(name)).collect(),
        ..wanted.clone()
    };
    let mut backups = Backups::new(flow.connections(), &catalog, target);
    let (chosen, warnings) = choose(&mut backups, restore::routes(&catalog, wanted), wanted, selection).await;
    if let (Some(path), Some(Ok(backup))) = (&selection.path, chosen.first()) {
        let plan = match files(flow.connections(), &backup.0.volume, &backup.1, path).await {
            Ok(_) => restore::part(&catalog, backup, path),
            Err(refusal) => Plan::refused(vec![refusal]),
        };
        let nodes = arrivals([&plan]);
        if execute::in_full(&mut flow, plan).await {
            warn_of_failed_backups(&mut flow, &nodes).await;
        }
        return Ok(flow.end().await);
    }
    let (mut plan, parts) = restore::plans(&catalog, wanted, chosen);
    plan.warn(warnings);
    if wanted.volumes.is_empty() {
        plan.problems.extend(unread(&flow.run, &catalog, wanted));
    }
    let is_idle = plan == Plan::default();
    carry_out(&mut flow, wanted, plan, &parts).await;
    if is_idle && flow.is_well() {
        flow.run.note("no volume is lost; name one to replace it by its backup");
    }
    Ok(flow.end().await)
}

/// Shows a plan, asks, and executes its parts. One that fails does not stop the others.
pub(crate) async fn carry_out(flow: &mut Workflow<'_>, wanted: &Restore, plan: Plan, parts: &[Plan]) {
    let is_idle = plan == Plan::default();
    let has_problems = !plan.problems.is_empty();
    if execute::propose(flow, DO_THIS, |_| plan).await.is_none() || is_idle {
        return;
    }
    let mut failed: Vec<&Plan> = Vec::new();
    for part in parts {
        let is_void = failed.iter().any(|earlier| restore::backs_up_after(part, earlier));
        if !flow.run.stop.is_asked() && !is_void && !execute::part(flow, part.clone()).await {
            failed.push(part);
        }
    }
    warn_of_failed_backups(flow, &arrivals(parts)).await;
    let restored: Vec<_> = parts.iter().flat_map(Plan::steps).map(|(_, step)| &step.node).collect();
    let hosts = flow.fleet.hosts.iter().filter(|(node, _)| restored.contains(node));
    let is_meant = |name: &String| {
        wanted.volumes.is_empty()
            || wanted.into.as_ref().map_or(wanted.volumes.contains(name), |into| into == name)
    };
    let left =
        hosts.filter_map(|(node, host)| Some(after_restore(node, host.facts.backup.as_ref()?, is_meant)));
    flow.findings = left.flatten().collect();
    driver::follow_data(flow).await;
    if (has_problems || !flow.findings.is_empty()) && flow.is_well() {
        flow.halt = Some(Halt::Failed);
    }
}

/// What a backup has at a path of its volume: the file, or the folder and what is in it. Each has that whole path.
pub(crate) async fn files(
    connections: Connections<'_>,
    volume: &str,
    backup: &Listed,
    path: &str,
) -> Result<Vec<serde_json::Value>, Finding> {
    let whole = format!("{}{path}", backup.top);
    let time = backup.shown_time();
    let listed = match catalog::reader(connections).zip(backup.repository.as_ref()) {
        Some((reader, repository)) => listed_files(reader, repository, &backup.id, &whole).await,
        None => Ok(Vec::new()),
    };
    let mut listed =
        listed.map_err(|fault| Finding::new(&[], fault.to_string(), fault.help.unwrap_or_default()))?;
    listed.retain(|file| {
        file["path"].as_str().is_some_and(|own| std::path::Path::new(own).starts_with(&whole))
    });
    let help = format!(
        "if it was gone by then, name an older backup with `--from`; `skep volume ls {volume}` lists them, \
         and `skep volume ls {volume} /` the top of the volume, where each path begins"
    );
    if listed.is_empty() {
        Err(Finding::new(&[], format!("the backup of {time} has no {path}"), help))
    } else {
        Ok(listed)
    }
}

/// The nodes of which it is not known whether they lack volumes.
fn unread(run: &Run<'_>, catalog: &Catalog, wanted: &Restore) -> Vec<Finding> {
    let all = || run.inventory.nodes.iter().map(|node| node.name.clone()).collect();
    let nodes = wanted.of.clone().map_or_else(all, |of| vec![of]);
    let problem = |node: &NodeName| {
        let help = match catalog.ready.is_empty() {
            true => "run `skep up`, which sets them up",
            false => "check the node's name, and that the target is on",
        };
        Finding::of(node, format!("the backups of {node} cannot be read"), help)
    };
    let mut problems =
        Vec::from_iter(nodes.iter().filter(|node| !catalog.states.contains_key(node)).map(problem));
    if let (Repositories::Failed(fault), true) =
        (&catalog.repositories, problems.is_empty() && wanted.of.is_none())
    {
        let message = format!("the backups of former nodes cannot be read: {fault}");
        problems.push(Finding::new(&[], message, fault.help.clone().unwrap_or_default()));
    }
    problems
}
