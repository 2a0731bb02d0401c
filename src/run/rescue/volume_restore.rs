//! `skep volume restore --lost NODE`.

use skep_agent::backup::places::repository_name;
use skep_event::{Command, Event};
use skep_exec::apply::backup::listed_snapshots;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::plan::{PhaseName, Plan};
use skep_stack::workloads;
use skep_volumes::restore::{self, Restore, Route};
use skep_volumes::snapshots::Listed;
use skep_volumes::{Catalog, passed_over, take_over};

use crate::run::Run;
use crate::run::commands::volume::restore::carry_out;
use crate::run::failure::Failure;
use crate::run::inputs::known_nodes;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::volume::backups::{self, Backups};
use crate::run::volume::catalog::{self, Wanted};
use crate::run::volume::selection::{Selection, choose};
use crate::run::volume::{is_first_backup, with_backups};
use crate::run::workflow::Workflow;

/// `words` is what the user typed after the command.
pub(crate) async fn run(
    common: &Common,
    lost: &NodeName,
    wanted: &Restore,
    selection: &Selection,
    words: Vec<String>,
) -> Result<u8, Failure> {
    let inventory = with_backups(common)?;
    let target = backups::target(&inventory, selection.target)?;
    known_nodes(&inventory, wanted.on.as_slice(), |unknown| format!("the inventory has no node {unknown}"))?;
    let mut run = Run::for_change(common, &inventory, Command::VolumeRestore)?;
    run.words = words;
    run.reading.left_out.push(lost.clone());
    let mut flow = Workflow::open(run, true).await?;
    // A node that is off takes seconds to fail, and so does the reading of its backups.
    let reading = Box::pin(read(flow.connections(), lost, wanted, selection, target));
    let (silence, mut found) = tokio::join!(flow.run.confirm_loss(lost), reading);
    let mut answers = false;
    if let Some(fault) = silence? {
        (flow.run.sink)(Event::Unreachable { node: lost.clone(), fault: fault.clone(), obstacle: None });
        flow.fleet.unreachable.insert(lost.clone(), fault);
    } else if inventory.node(lost).is_some() {
        answers = true;
        flow.run.look_for_missing(&mut flow.fleet, common.connect_timeout, true).await?;
        found = Box::pin(read(flow.connections(), lost, wanted, selection, target)).await;
    }
    let Copies { catalog, chosen, warnings } = found;
    if !catalog.states.contains_key(lost) {
        known_nodes(&inventory, std::slice::from_ref(lost), |name| {
            format!("neither the inventory nor the backups have a node `{name}`")
        })?;
    }
    if let Some(refusal) = take_over::refusal(&catalog, lost, answers) {
        flow.refuse(refusal);
        return Ok(flow.end().await);
    }
    let (mut plan, parts) = restore::plans(&catalog, wanted, chosen);
    let parts = with_backups_last(&parts);
    plan.phases = Plan::of(
        PhaseName::Backup,
        parts.iter().flat_map(Plan::steps).map(|(_, step)| step.clone()).collect(),
    )
    .phases;
    plan.warn(warnings);
    plan.warn(passed_over::findings(&catalog, std::slice::from_ref(lost)));
    if plan == Plan::default() {
        flow.run.note(&format!("no service of the swarm waits for data of {lost}"));
    }
    let all = workloads::all(&catalog.swarm, &catalog.projects, Some(&inventory));
    if !answers {
        plan.warn(workloads::stranded(&all, &catalog.swarm.members, lost));
    }
    carry_out(&mut flow, wanted, plan, &parts).await;
    Ok(flow.end().await)
}

/// The backup of each volume of the lost node, and where it goes.
struct Copies {
    catalog: Catalog,
    chosen: Vec<Result<(Route, Listed), Finding>>,
    warnings: Vec<Finding>,
}

async fn read(
    connections: Connections<'_>,
    lost: &NodeName,
    wanted: &Restore,
    selection: &Selection,
    target: usize,
) -> Copies {
    let repository = NodeName(repository_name(&lost.0, target));
    let list = async { listed_snapshots(catalog::reader(connections)?, &repository).await.ok() };
    let of_target = Wanted { target, ..Wanted::default() };
    let (catalog, listed) = tokio::join!(catalog::read_for(connections, &of_target), list);
    let routes = take_over::routes(&catalog, lost, wanted.on.as_ref());
    let mut backups = Backups::new(connections, &catalog, target).knowing(repository, listed);
    let (chosen, warnings) = choose(&mut backups, routes, wanted, selection).await;
    Copies { catalog, chosen, warnings }
}

/// No service should stay down while another one gets its first backup.
fn with_backups_last(parts: &[Plan]) -> Vec<Plan> {
    let mut starts = Vec::new();
    let mut backups = Vec::new();
    for part in parts {
        let (backup, start) = part.steps().map(|(_, step)| step.clone()).partition(is_first_backup);
        starts.push(Plan::of(PhaseName::Backup, start));
        backups.push(Plan::of(PhaseName::Backup, backup));
    }
    [starts, backups].concat()
}
