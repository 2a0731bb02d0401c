//! The stage that lets the swarm and the notes of the hosts agree on the nodes that are away, lost or back.

use skep_plan::absent::{Absent, Loss};
use skep_plan::away;
use skep_plan::cluster::membership::NodeStanding;

use super::{Agenda, Outcome, what_ran};
use crate::run::nodes::connections::Connections;
use crate::run::nodes::{absent, old_machines};
use crate::run::workflow::Workflow;
use crate::run::{execute, inventory_change};

/// Writes the run's change of the inventory, if it has one. Returns whether the run continues.
pub(super) async fn write_edit(flow: &mut Workflow<'_>, agenda: &Agenda) -> bool {
    if flow.run.file.edit.is_some() {
        note_replacement(flow.connections(), &agenda.loss).await;
    }
    inventory_change::write_edit(&mut flow.run)
}

/// Notes the old machine of a node, and that its new one lacks its projects. After a kill, the inventory no longer has the old one,
/// and `skep up` would deploy the user's edits.
async fn note_replacement(connections: Connections<'_>, loss: &Loss) {
    old_machines::remember_replaced(connections).await;
    let view = &connections.view();
    let lacks_a_project = loss.projects.iter().any(|name| what_ran::is_arriving(connections, loss, name));
    let has_lost_nodes = Absent::of(view).loss.is_some_and(|other| !other.nodes.is_empty());
    if loss.replacement.is_some() && lacks_a_project && !has_lost_nodes {
        absent::write(connections, away::all(view), Some(loss.clone())).await;
    }
}

pub(super) async fn apply(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    // A new swarm does not have the labels of the old one.
    let mut forgotten = Vec::from_iter(&agenda.loss.away - &away::all(&flow.view()));
    forgotten.retain(|node| flow.fleet.hosts.contains_key(node));
    let mut went_well = true;
    if !forgotten.is_empty() {
        let plan = skep_volumes::away::leave(&flow.view(), &forgotten);
        went_well = execute::whole(flow, plan).await;
        flow.look_again().await;
    }
    let ends_replacement = agenda.has_ended_replacement();
    if ends_replacement {
        flow.look_again().await;
    }
    let view = &flow.view();
    let is_open = |loss: &Loss| {
        // The user may have stopped a rescue before it changed the inventory, because the nodes have come back.
        let lacks_a_node = loss.nodes.iter().any(|node| !view.hosts.contains_key(node));
        lacks_a_node || (loss.is_replacement_in(view.inventory) && !ends_replacement)
    };
    absent::write(flow.connections(), away::all(view), Absent::of(view).loss.filter(is_open)).await;
    let members =
        flow.run.nodes(|node| matches!(view.membership().standing(node), NodeStanding::Member { .. }));
    old_machines::forget(flow.connections(), &members).await;
    Outcome::of(went_well)
}
