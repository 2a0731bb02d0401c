//! Warns of what stays in effect although its key has left the inventory.

use skep_docker::of_stack;
use skep_plan::cluster::lasting::Lasting;
use skep_plan::cluster::revisions::Revisions;
use skep_plan::cluster::{ClusterView, Finding};
use skep_stack::compose;

use crate::run::nodes::connections::Connections;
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
    let mut effects = Vec::from_iter(Revisions::of(&roster.cluster).lasting().taken_out(run.inventory));
    if effects.iter().any(|(effect, _)| matches!(effect, Lasting::Stack(_)))
        && let Some(manager) = connections.manager()
        && let Ok(swarm) = manager.task_snapshot().await
    {
        let is_removed = |stack: &str| {
            of_stack(&swarm.services, stack).next().is_none() && compose::members(stack, &swarm).is_empty()
        };
        effects.retain(|(effect, _)| !matches!(effect, Lasting::Stack(stack) if is_removed(stack)));
    }
    effects.iter().map(|(effect, nodes)| effect.warning(nodes)).collect()
}

/// Whether these warnings name a stack.
pub(crate) fn names_stack(view: &ClusterView<'_>, stack: &str) -> bool {
    let Some(roster) = &view.membership().ours else { return false };
    let effects = Vec::from_iter(Revisions::of(&roster.cluster).lasting().taken_out(view.inventory));
    effects.iter().any(|(effect, _)| matches!(effect, Lasting::Stack(own) if own == stack))
}
