//! Warns of what stays in effect although its key has left the inventory.

use skep_plan::cluster::Finding;
use skep_plan::cluster::lasting::Lasting;
use skep_plan::cluster::revisions::Revisions;
use skep_stack::plan::of_stack;

use crate::run::connections::Connections;
use crate::run::manager;
use crate::run::options::Caller;

/// Compares the inventory with the one of the last `skep up`. Sends a request only if a stack has left it.
pub(crate) async fn warnings(connections: Connections<'_>) -> Vec<Finding> {
    let run = connections.run;
    // These runs get an inventory without its stacks.
    if run.common.caller != Caller::User || run.choices.hosts_only {
        return Vec::new();
    }
    let view = connections.view();
    let Some(roster) = &view.membership().ours else { return Vec::new() };
    let mut warnings = Vec::new();
    for (effect, nodes) in Revisions::of(&roster.cluster).lasting().taken_out(run.inventory) {
        if let Lasting::Stack(stack) = &effect
            && is_removed(connections, stack).await
        {
            continue;
        }
        warnings.push(effect.warning(&nodes));
    }
    warnings
}

async fn is_removed(connections: Connections<'_>, stack: &str) -> bool {
    let Some(manager) = manager::of(connections.run, connections.fleet) else { return false };
    manager.task_snapshot().await.is_ok_and(|swarm| of_stack(&swarm.services, stack).next().is_none())
}
