//! Plans the undo of a past run, from what the run did and what is observed now. The result is a plan like any other.
//!
//! Changes are undone in reverse order, and only if the result was not changed since. Otherwise it stays as it is,
//! with a warning. What is as before already needs no step, so an undo that was killed can simply be run again.

mod data;
mod host;
mod past_run;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use skep_base::words::{count, list};
use skep_inventory::model::{Node, NodeName, Role};

pub use past_run::{PastAction, PastRun, PastStep};

use crate::cluster::{ClusterView, Finding, Holdings};
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::undo::SwarmUndo;
use crate::plan::{Action, Phase, PhaseName, Plan, Step, in_turn};
use crate::rules::grouped;

/// Plans the undo of a run. If the run made the swarm, `holdings` is what the swarm contains.
pub fn make(past_run: &PastRun, view: &ClusterView<'_>, holdings: Holdings) -> Plan {
    let (within, problems) = within_reach(past_run, view);
    let mut plan = Plan { problems, ..Plan::default() };
    plan.warn(remaining(past_run, view));
    let mut swarm = SwarmUndo::new(view, holdings);
    for done in past_run.list.iter().rev().filter(|done| within.contains(&done.node)) {
        if let PastAction::Swarm(action, receipt) = &done.what {
            swarm.membership(&done.node, action, receipt.as_ref());
        }
    }
    let mut host = host::HostUndo::new(past_run, view, &swarm.leaving);
    let mut phases = Phases::default();
    for done in past_run.list.iter().rev().filter(|done| within.contains(&done.node)) {
        match &done.what {
            PastAction::Change(receipt) => {
                let change = host.change(&done.node, receipt);
                phases.extend(done, change.map(Action::Change));
            }
            PastAction::Swarm(action, receipt) => {
                let actions = swarm.actions(&done.node, action, receipt.as_ref());
                let waits = |action: &SwarmAction| {
                    matches!(action, SwarmAction::Label { .. }) && done.phase != PhaseName::Labels
                };
                let (labels, rest): (Vec<_>, Vec<_>) = actions.into_iter().partition(waits);
                phases.extend(done, rest.into_iter().map(Action::Swarm));
                phases.labels.extend(labels.into_iter().map(|action| Step::swarm(&done.node, action)));
            }
        }
    }
    phases.flush();
    host.without_engine(&mut phases.list);
    take_turns(view, &swarm.leaving, &mut phases.list, &mut plan);
    plan.phases = Plan::new(phases.list).phases;
    plan.problems.extend(host.problems());
    plan.warn(host.warnings);
    swarm.finish(&mut plan);
    plan.refusals.extend(old_addresses(past_run));
    if !plan.refusals.is_empty() {
        plan.phases.clear();
    }
    let roles: Vec<Finding> = plan.steps().filter_map(|(_, step)| role_still_wanted(view, step)).collect();
    plan.warn(roles);
    plan
}

/// Warns if a step takes a role from a node that the inventory still gives it.
fn role_still_wanted(view: &ClusterView<'_>, step: &Step) -> Option<Finding> {
    let role = match step.action {
        Action::Swarm(SwarmAction::Demote { .. }) => Role::Worker,
        Action::Swarm(SwarmAction::Promote { .. }) => Role::Manager,
        Action::Swarm(SwarmAction::Rejoin { role, .. }) => role,
        _ => return None,
    };
    let Node { name, role: wanted, place, .. } =
        view.inventory.node(&step.node).filter(|node| node.role != role)?;
    let message =
        format!("the inventory still wants {name} as a {wanted}, so the next `skep up` changes it again");
    let help = format!("write `role: {role}` at {}:{}", view.inventory.path.display(), place.line);
    Some(Finding::of(name, message, help))
}

/// Stops the engines of members that stay one after another, as `skep up` does.
fn take_turns(
    view: &ClusterView<'_>,
    leaving: &BTreeSet<NodeName>,
    all: &mut [Phase<Vec<Step>>],
    plan: &mut Plan,
) {
    for Phase { steps, .. } in all.iter_mut().filter(|phase| phase.name == PhaseName::Engine) {
        let (gone, stay) = steps.drain(..).partition(|step| leaving.contains(&step.node));
        *steps = [in_turn::in_turn(view, &BTreeSet::new(), stay, plan), gone].concat();
    }
}

/// The nodes that can be changed, and why other nodes cannot. Nodes that were not reached are left out, because they
/// are reported elsewhere.
fn within_reach(past_run: &PastRun, view: &ClusterView<'_>) -> (BTreeSet<NodeName>, Vec<Finding>) {
    let mut within = BTreeSet::new();
    let mut problems = Vec::new();
    let nodes: BTreeSet<&NodeName> = past_run.list.iter().map(|done| &done.node).collect();
    for node in nodes.into_iter().filter(|node| view.choices.includes(node)) {
        let problem = |message: String, help: &str| Finding::of(node, message, help);
        if view.inventory.node(node).is_none() {
            problems.push(problem(
                format!("{node} is not in the inventory any more, so what the run did there stays"),
                "add it to the inventory again, then run the undo again",
            ));
            continue;
        }
        let Some(host) = view.hosts.get(node) else { continue };
        let then = past_run.machines.get(node);
        if then.is_some_and(|then| *then != host.facts.system.fingerprint()) {
            problems.push(problem(
                format!("{node} has another machine-id than in that run, so nothing is undone there"),
                "if the node was reinstalled since, there is nothing to undo; if it only got a new \
                 machine-id (`--repair-clones`), undo the changes by hand: `skep runs show` lists them",
            ));
            continue;
        }
        within.insert(node.clone());
    }
    (within, problems)
}

/// Warns of changes that stay, because they cannot be undone or are not in the journal.
fn remaining(past_run: &PastRun, view: &ClusterView<'_>) -> Vec<Finding> {
    let help = &format!("`skep runs show {}` shows what is known of the run", past_run.run);
    let lasting = past_run
        .lasting
        .iter()
        .filter(|(node, _)| view.choices.includes(node) || node.0 == super::CONTROLLER);
    let lasting =
        grouped(lasting.map(|(node, title)| (title, node.clone()))).into_iter().map(|(title, nodes)| {
            Finding::new(&nodes, format!("this step on {} cannot be undone: {title}", list(&nodes)), help)
        });
    let open = past_run.open.iter().map(|(node, title)| {
        let stay = "the changes of this step are not recorded, and stay";
        Finding::of(node, format!("the run was killed in the middle of `{title}` on {node}: {stay}"), help)
    });
    let lines = count(past_run.unread, "line");
    let unread = format!("{lines} of the run's journal cannot be read; the changes recorded there stay");
    let unread = (past_run.unread > 0).then(|| Finding::new(&[], unread, help));
    let data = data::warnings(&past_run.about_data).into_iter();
    data.chain(lasting).chain(open).chain(unread).filter(|finding| view.choices.concerns(finding)).collect()
}

/// Collects steps into phases, in the order in which the steps are added. An undo goes through the phases in reverse
/// order.
#[derive(Default)]
struct Phases {
    list: Vec<Phase<Vec<Step>>>,
    /// Labels of nodes that must join again first.
    labels: Vec<Step>,
}

impl Phases {
    fn extend(&mut self, done: &PastStep, actions: impl IntoIterator<Item = Action>) {
        if done.phase != PhaseName::Swarm {
            self.flush();
        }
        for action in actions {
            self.push(done.phase, Step { node: done.node.clone(), action });
        }
    }

    fn push(&mut self, name: PhaseName, step: Step) {
        match self.list.last_mut() {
            Some(phase) if phase.name == name => phase.steps.push(step),
            _ => self.list.push(Phase { name, steps: vec![step] }),
        }
    }

    fn flush(&mut self) {
        for step in std::mem::take(&mut self.labels) {
            self.push(PhaseName::Labels, step);
        }
    }
}

/// The swarm keeps its new addresses, so the firewall, floating addresses and shares must not get the old ones back.
fn old_addresses(past_run: &PastRun) -> Option<Finding> {
    use PhaseName::{Exports, Firewall, Floating, Mounts};
    use SwarmAction::{Readdress, Rejoin};
    let mut all = past_run.list.iter();
    let has_moved =
        all.clone().any(|done| matches!(done.what, PastAction::Swarm(Readdress { .. } | Rejoin { .. }, _)));
    let has_followed = all.any(|done| matches!(done.phase, Firewall | Floating | Exports | Mounts));
    let message = "this run has written addresses to the swarm's files; they stay, and its other changes depend on them";
    (has_moved && has_followed)
        .then(|| Finding::new(&[], message, "change the inventory as you want it, and run `skep up`"))
}
