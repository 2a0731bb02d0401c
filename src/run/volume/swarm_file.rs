//! Keeps the backup of the swarm beside those of the volumes, so that one place has all that a new start needs.
//!
//! The file stays encrypted for its own readers. Each node has the password of the repositories, and a worker must not
//! get the secrets of the swarm.

use skep_agent::backup::places::{JOBS, SWARM_FILE};
use skep_agent::host::Fault;
use skep_exec::apply::backup::stored_swarm;
use skep_inventory::model::NodeName;
use skep_plan::cluster::ClusterView;
use skep_plan::cluster::volume_backups::age;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, PhaseName, Plan, Step};
use skep_volumes::Catalog;

use super::catalog;
use crate::run::execute;
use crate::run::nodes::connections::Connections;
use crate::run::workflow::Workflow;

/// The plan that stores the file in the repository of a manager. None if the backups are not set up there.
pub(in crate::run) fn plan(view: &ClusterView<'_>, node: &NodeName) -> Option<Plan> {
    view.hosts.get(node)?.facts.backup.as_ref()?;
    let step = Step { node: node.clone(), action: Action::Backup(BackupAction::KeepSwarm) };
    Some(Plan::of(PhaseName::Backup, vec![step]))
}

/// Executes that plan.
pub(in crate::run) async fn keep(
    flow: &mut Workflow<'_>,
    node: &NodeName,
    content: &[u8],
) -> Result<(), Fault> {
    let Some(plan) = plan(&flow.view(), node) else { return Ok(()) };
    flow.fleet.sessions[node].send_file(&format!("{JOBS}/{SWARM_FILE}"), content).await?;
    execute::unasked(flow, plan).await;
    Ok(())
}

/// The newest file in the repositories of all nodes. It must not have more than `most` bytes. None if they have no such file.
pub(in crate::run) async fn fetch(
    connections: Connections<'_>,
    catalog: &Catalog,
    most: u64,
) -> Result<Option<Vec<u8>>, Fault> {
    let stored = catalog.states.iter().filter_map(|(node, state)| Some((node, state.swarm.as_ref()?)));
    let Some(((node, last), reader)) =
        stored.max_by_key(|(_, last)| last.time).zip(catalog::reader(connections))
    else {
        return Ok(None);
    };
    connections.run.note(&format!("the newest backup of the swarm is {}", age(last, catalog.now)));
    stored_swarm(reader, &last.node.clone().map_or(node.clone(), NodeName), &last.id, most).await.map(Some)
}
