//! Says what the user has to know after a deployment to the swarm, and what no plan could know.

use std::collections::BTreeSet;

use skep_docker::{Member, SwarmSnapshot, UpdateState};
use skep_exec::apply::stack::Manager;
use skep_exec::apply::stack::change::task_files;
use skep_inventory::model::NodeName;
use skep_stack::moved_ports;
use skep_stack::plan::{Planned, ServiceChange};
use skep_stack::risks::anonymous;
use skep_view::report::{Level, finding};

use crate::run::nodes::connections::Connections;
use crate::run::options::Caller;

/// Names the rollback of each service whose update has stopped halfway.
pub(super) async fn name_rollbacks(connections: Connections<'_>, manager: &Manager, planned: &Planned) {
    let run = connections.run;
    // If the update before this one has failed too, a rollback leads to that.
    let was_well =
        |work: &&ServiceChange| work.running.as_ref().is_some_and(|before| !before.update().is_paused());
    let updated = Vec::from_iter(planned.work.iter().filter(was_well));
    // The way back from a commit is to revert it.
    if updated.is_empty() || run.common.caller != Caller::User {
        return;
    }
    let Some(swarm) = run.unread.note("which updates have stopped", manager.task_snapshot().await) else {
        return;
    };
    for service in updated.iter().filter_map(|work| swarm.service(work.name())) {
        if service.update() == UpdateState::Paused {
            let command = run.on_this_inventory(&format!("stack rollback {}", service.name()));
            run.note(&format!("`{command}` goes back to its last version"));
        }
    }
}

/// Warns of services that have left an address at which people have reached them.
pub(super) fn warn_of_moves(
    connections: Connections<'_>,
    planned: &Planned,
    (before, after): (&SwarmSnapshot, &SwarmSnapshot),
) {
    let floating = connections.run.inventory.floating.iter().map(|one| one.socket()).collect();
    for work in &planned.work {
        if let Some(warning) = moved_ports::warning(work.name(), before, after, &floating) {
            connections.run.warn(&warning);
        }
    }
}

/// Images declare most anonymous volumes, so those of a new service are only known when it runs.
pub(super) async fn warn_of_anonymous(
    connections: Connections<'_>,
    planned: &Planned,
    swarm: &SwarmSnapshot,
) {
    let new: Vec<_> =
        planned.work.iter().filter(|work| work.running.is_none()).map(|work| work.name()).collect();
    let first_node = |name: &&str| swarm.runs_on(swarm.service(name)?).into_iter().map(Member::name).min();
    let nodes = new.iter().filter_map(first_node).map(NodeName::from).collect();
    let found = task_files(&connections, &new, &nodes).await.into_values().flat_map(|files| files.anonymous);
    let lines = found.filter_map(|volume| {
        let spec = &planned.work.iter().find(|work| work.name() == volume.service)?.spec;
        let warning = anonymous::warning(&volume, spec)?;
        Some(finding(Level::Warning, &warning, connections.run.common.printer().stderr()))
    });
    BTreeSet::from_iter(lines).iter().for_each(|line| connections.run.note(line));
}
