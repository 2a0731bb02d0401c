//! `skep node drain`, `away`, `activate` and `reboot`, and `skep swarm leave`.

use std::collections::BTreeSet;

use skep_docker::Availability;
use skep_event::Command;
use skep_inventory::model::NodeName;
use skep_plan::absent::Absent;
use skep_plan::away;
use skep_plan::plan::node_reboot;
use skep_plan::plan::swarm::removal::{LabelsAfter, availability, with_labels};

use crate::run::execute::{self, one_plan};
use crate::run::failure::Failure;
use crate::run::inputs::load;
use crate::run::nodes::absent;
use crate::run::options::Common;
use crate::run::workflow::{DO_THIS, Workflow};

/// Lets nodes leave the swarm. They stay in the inventory.
pub(crate) async fn leave(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    one_plan(common, &load(common)?, Command::SwarmLeave, nodes, |view| {
        with_labels(view, nodes, LabelsAfter::Kept)
    })
    .await
}

/// Reboots nodes, one after another.
pub(crate) async fn reboot(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    one_plan(common, &load(common)?, Command::NodeReboot, nodes, |view| node_reboot::reboot(view, nodes))
        .await
}

/// Moves the tasks of nodes to others.
pub(crate) async fn drain(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    one_plan(common, &load(common)?, Command::NodeDrain, nodes, |view| {
        availability(view, nodes, Availability::Drain)
    })
    .await
}

/// Prepares nodes that are, or will be, off on purpose.
pub(crate) async fn send_away(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::NodeAway, nodes).await?;
    if let Some(plan) =
        execute::propose(&mut flow, DO_THIS, |view| skep_volumes::away::leave(view, nodes)).await
    {
        // The backups of the other nodes choose their stand-in by this note.
        note_away(&flow, |away| away.extend(nodes.iter().cloned())).await;
        execute::steps(&mut flow, &plan).await;
        flow.look_again().await;
        note_away(&flow, |_| ()).await;
    }
    Ok(flow.end().await)
}

/// Lets nodes run tasks and projects again.
pub(crate) async fn activate(common: &Common, nodes: &[NodeName]) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::NodeActivate, nodes).await?;
    if execute::if_agreed(&mut flow, DO_THIS, |view| skep_volumes::away::activate(view, nodes)).await {
        note_away(&flow, |away| away.retain(|node| !nodes.contains(node))).await;
    }
    Ok(flow.end().await)
}

/// Gives all hosts the nodes that the swarm has as away, after this change.
async fn note_away(flow: &Workflow<'_>, change: impl FnOnce(&mut BTreeSet<NodeName>)) {
    let view = flow.view();
    let mut nodes = away::all(&view);
    change(&mut nodes);
    absent::write(flow.connections(), nodes, Absent::of(&view).loss).await;
}
