//! The later parts of `skep up`, as far as they can be planned before its question.
//!
//! They are only planned ahead once a part has something to do, so a run with nothing to do sends no further request.

use skep_base::words::list;
use skep_event::part::{Intention, Part};
use skep_plan::plan::Plan;

use crate::run::gate;
use crate::run::nodes::connections::Connections;
use crate::run::stack::Stacks;
use crate::run::stages::{plugins, serve_setup};

/// The parts of `skep up` before `serve`, in their order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Hosts,
    Plugins,
    /// The stack with this index.
    Stack(usize),
}

/// Adds the parts after `stage` to the first question, unless that was asked already.
pub(super) async fn foresee(connections: Connections<'_>, stacks: &Stacks, stage: Stage) {
    let run = connections.run;
    // A restore has named its later parts itself.
    if let Some(dialogue) = run.common.open_dialogue()
        && !run.choices.hosts_only
    {
        dialogue.foresee(Box::pin(after(connections, stacks, stage)).await);
    }
}

pub(super) async fn after(connections: Connections<'_>, stacks: &Stacks, stage: Stage) -> Vec<Part> {
    let mut parts = Vec::new();
    if stage == Stage::Hosts {
        parts.extend(planned_plugins(connections).await);
        parts.extend(intended_plugins(connections));
    }
    let first_stack = if let Stage::Stack(index) = stage { index + 1 } else { 0 };
    parts.extend(stacks.foresee(connections, first_stack).await);
    parts.extend(serve_setup::plan(connections).await.map(steps_and_warnings));
    parts
}

async fn planned_plugins(connections: Connections<'_>) -> Option<Part> {
    let decision = gate::for_hosts(connections, plugins::plan(connections).await?).await;
    Some(steps_and_warnings(decision.plan().clone()))
}

/// The earlier parts may end its errors. If they do not, the part reports them in its turn.
pub(super) fn steps_and_warnings(plan: Plan) -> Part {
    Plan { problems: Vec::new(), refusals: Vec::new(), ..plan }.into()
}

/// Only an engine can say which plugins it has, and which rights they want.
pub(crate) fn intended_plugins(Connections { run, fleet, .. }: Connections<'_>) -> Option<Part> {
    let without_engine =
        fleet.hosts.iter().filter(|(node, host)| run.choices.includes(node) && host.engine().is_none());
    let nodes = Vec::from_iter(without_engine.map(|(node, _)| node.clone()));
    let names = Vec::from_iter(run.inventory.plugins.iter().map(|plugin| &plugin.name));
    if nodes.is_empty() || names.is_empty() {
        return None;
    }
    let steps = nodes.len() * names.len();
    Some(Part::Intended(Intention {
        steps,
        ..Intention::new("plugins", nodes, format!("install {}", list(&names)))
    }))
}
