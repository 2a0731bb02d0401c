//! Keeps the number of managers odd when managers leave.

use skep_agent::facts::SwarmNode;
use skep_base::words::even_managers;
use skep_inventory::model::{Node, NodeName, Role};

use crate::cluster::membership::{is_manager, is_ready};
use crate::cluster::quorum::{Managers, Shift};
use crate::cluster::{ClusterView, Finding, disk};
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::roles::{demoted_leader, lost_its_manager};
use crate::plan::{Action, PhaseName, Plan, Step};

/// Adds a promotion or a demotion to the plan in which `nodes` leave, if they leave an even number of managers. Refuses the
/// plan if neither is possible.
pub(super) fn keep_odd(view: &ClusterView<'_>, nodes: &[NodeName], plan: Plan) -> Plan {
    let before = view.membership().managers();
    let after = managers_after(view, &plan);
    if after.total == before.total || !after.total.is_multiple_of(2) {
        return plan;
    }
    let staying = view.chosen().filter(|node| !nodes.contains(&node.name));
    let members =
        Vec::from_iter(staying.filter_map(|node| Some((node, view.membership().record(&node.name)?))));
    let mut steps = Vec::from_iter(plan.steps().map(|(_, step)| step.clone()));
    let mut warnings = Vec::new();
    if let Some((node, record)) = members.iter().find(|(node, record)| awaits_promotion(view, node, record)) {
        // A worker may need a leaving manager for its promotion.
        steps.insert(0, Step::swarm(&node.name, SwarmAction::Promote { node_id: record.id.clone() }));
    } else if let Some((node, record)) = spare_manager(view, &members, after) {
        // The leader steps down last.
        let leaders_step = steps.iter().position(|step| is_leaders_departure(view, step));
        let demotion = Step::swarm(&node.name, SwarmAction::Demote { node_id: record.id.clone() });
        steps.insert(leaders_step.unwrap_or(steps.len()), demotion);
        warnings.extend((node.role == Role::Manager).then(|| demoted_for_now(&node.name, after)));
        warnings.extend(demoted_leader(&node.name, record));
    } else if after.reachable < before.reachable {
        let message =
            format!("the swarm would have {} managers: {}", after.total, even_managers(after.total));
        return Plan::refused(vec![Finding::new(
            &[],
            message,
            "run `skep up` first, and this command without `--limit`",
        )]);
    }
    let mut plan = Plan::of(PhaseName::Swarm, steps);
    plan.warn(warnings);
    plan
}

fn managers_after(view: &ClusterView<'_>, plan: &Plan) -> Managers {
    let membership = view.membership();
    let mut managers = membership.managers();
    for (_, action) in plan.swarm_actions() {
        if let SwarmAction::Leave { node_id, .. } | SwarmAction::Remove { node_id, .. } = action
            && let Some(record) = membership.by_id(node_id).filter(|record| is_manager(record))
        {
            managers.total -= 1;
            managers.reachable -= usize::from(membership.answers(record));
        }
    }
    managers
}

/// Whether the inventory makes a worker a manager, and nothing is in the way.
fn awaits_promotion(view: &ClusterView<'_>, node: &Node, record: &SwarmNode) -> bool {
    let is_fit = is_ready(record) && disk::too_full_for_new_manager(view, &node.name).is_none();
    node.role == Role::Manager && !is_manager(record) && is_fit && !lost_its_manager(view, &node.name)
}

/// The manager to demote: one that the inventory makes a worker, or else one without `skep serve`, or else not the leader.
fn spare_manager<'m>(
    view: &ClusterView<'_>,
    members: &[(&'m Node, &'m SwarmNode)],
    managers: Managers,
) -> Option<(&'m Node, &'m SwarmNode)> {
    let keeps_quorum = |record| managers.after(Shift::loss(view.membership().answers(record))).is_some();
    let serves = |node: &Node| view.inventory.serve.iter().any(|serve| serve.policy.on.contains(&node.name));
    let candidates = members.iter().rev().filter(|(_, record)| is_manager(record) && keeps_quorum(record));
    candidates.min_by_key(|(node, record)| (node.role == Role::Manager, serves(node), record.leader)).copied()
}

fn is_leaders_departure(view: &ClusterView<'_>, step: &Step) -> bool {
    let Action::Swarm(SwarmAction::Leave { node_id, .. }) = &step.action else { return false };
    view.membership().by_id(node_id).is_some_and(|record| record.leader)
}

fn demoted_for_now(node: &NodeName, managers: Managers) -> Finding {
    let message = format!("{node} becomes a worker for now, because {}", even_managers(managers.total));
    Finding::of(node, message, "`skep up` makes it a manager again")
}
