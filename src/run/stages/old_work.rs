//! The stage for a machine that was given up or purged, and is in the inventory again. It ends the old work before the machine joins.

use skep_inventory::model::NodeName;
use skep_plan::cluster::on_disk::OnDisk;
use skep_plan::cluster::{Host, membership};
use skep_plan::loss::swarm::set_aside;
use skep_plan::old_machines::{Machines, end_work};
use skep_plan::plan::{PhaseName, Plan};
use skep_stack::compose::Note;

use super::{Agenda, Outcome, Stage, outlook};
use crate::run::execute;
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::old_machines;
use crate::run::planned::Planned;
use crate::run::stack::compose::commands;
use crate::run::workflow::Workflow;

pub(super) async fn plan(connections: Connections<'_>) -> Vec<Planned> {
    let plan = steps(connections, &nodes(connections));
    if plan.is_empty() { Vec::new() } else { vec![Planned::judged(connections, plan).await] }
}

pub(super) async fn apply(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    let nodes = &nodes(flow.connections());
    if nodes.is_empty() {
        return Outcome::Done;
    }
    // Its projects stop for good, so nothing must wait for them.
    for (_, host) in flow.fleet.hosts.iter_mut().filter(|(node, _)| nodes.contains(node)) {
        host.facts.surroundings.projects.containers.clear();
    }
    outlook::foresee(flow.connections(), agenda, Stage::OldWork).await;
    let plan = steps(flow.connections(), nodes);
    if !execute::whole(flow, plan).await {
        return Outcome::Open;
    }
    if let Err(failure) = remove_projects(flow.connections(), nodes).await {
        flow.run.print_failure(&failure);
        return Outcome::FAILED;
    }
    old_machines::forget(flow.connections(), &flow.run.nodes(|node| nodes.contains(node))).await;
    flow.look_again().await;
    Outcome::Done
}

/// Leaves out a machine with a new card, which has no old work.
fn nodes(connections: Connections<'_>) -> Vec<NodeName> {
    let view = connections.view();
    let known = connections.run.unread.note("whether a node is an old machine", Machines::stored(&view));
    let mut nodes = known.unwrap_or_default().added_again(&view);
    nodes.retain(|node| {
        OnDisk::read(&view.hosts[node]).is_some() || !Note::on_host(&view.hosts[node]).is_empty()
    });
    let spares = view.chosen().map(|node| &node.name).filter(|node| is_used_spare(connections, node));
    let spares = Vec::from_iter(spares.filter(|node| !nodes.contains(node)).cloned());
    [nodes, spares].concat()
}

/// Whether the new machine of a node is in no swarm, and still has projects of this inventory from an earlier time.
pub(super) fn is_used_spare(connections: Connections<'_>, node: &NodeName) -> bool {
    let Connections { run, fleet, .. } = connections;
    let has_old_project = |host: &Host| {
        let is_ours = |note: &Note| run.inventory.compose_on(&note.name) == Some(node);
        OnDisk::read(host).is_none() && Note::on_host(host).iter().any(is_ours)
    };
    run.policy.has_new_machine
        && run.choices.includes(node)
        && fleet.hosts.get(node).is_some_and(has_old_project)
}

fn steps(connections: Connections<'_>, nodes: &[NodeName]) -> Plan {
    let view = &connections.view();
    let mut plan = Plan::of(PhaseName::Engine, nodes.iter().flat_map(|node| end_work(view, node)).collect());
    // The plan of the hosts lets a former worker of this very swarm leave it.
    let has_old_swarm = |node: &NodeName| {
        let files = view.hosts.get(node).and_then(OnDisk::read);
        nodes.contains(node)
            && files.is_some_and(|files| files.manager || membership::ours(view) != Some(files.swarm))
    };
    plan.phases.extend(set_aside(view, has_old_swarm).phases);
    plan
}

/// Removes the stopped containers of the projects that the inventory has, so that none is taken for the real one. Their data stay.
async fn remove_projects(connections: Connections<'_>, nodes: &[NodeName]) -> Result<(), Failure> {
    let inventory = connections.run.inventory;
    for (node, host) in connections.fleet.hosts.iter().filter(|(node, _)| nodes.contains(node)) {
        for note in Note::on_host(host) {
            if inventory.compose_on(&note.name).is_some() {
                commands::remove_from(connections, node, &note.name).await?;
                connections
                    .run
                    .note(&format!("{node}: removed the old containers of {}; their data stay", note.name));
            }
        }
    }
    Ok(())
}
