//! Promotions and demotions. A step is only planned if the managers keep their quorum.

use crate::cluster::membership::{NodeStanding, OurSwarm, is_manager, is_reachable};
use crate::cluster::quorum::{Managers, Shift};
use crate::cluster::{Finding, disk};
use crate::inventory::model::{Node, Role};
use crate::plan::swarm::steps::{PlannerInput, SwarmPlan};
use crate::plan::swarm::{SwarmAction, refusal, rejoin};

/// Removes dead records of hosts that were reinstalled. This happens before the hosts join again, because the record of
/// a dead manager raises the quorum.
pub(super) fn forget(plan: &mut SwarmPlan, input: &PlannerInput<'_>, managers: &mut Managers) {
    for node in input.nodes() {
        for ghost in input.membership.ghosts(&node.name) {
            let manager = is_manager(ghost);
            if manager {
                let Some(after) = managers.after(Shift::Forget) else {
                    plan.problems.push(refusal::no_quorum(&node.name, "remove the old record of", *managers));
                    continue;
                };
                *managers = after;
            }
            if ghost.availability != "active" {
                plan.warnings.push(Finding::of(
                    &node.name,
                    format!(
                        "{} had the availability {} before it was reinstalled, and joins again as active",
                        node.name, ghost.availability
                    ),
                    format!(
                        "to restore the availability, run `docker node update --availability {}` for it",
                        ghost.availability
                    ),
                ));
            }
            plan.step(&node.name, SwarmAction::Forget { node_id: ghost.id.clone(), manager });
        }
    }
}

/// Promotes workers that should be managers.
pub(super) fn promote(plan: &mut SwarmPlan, input: &PlannerInput<'_>, managers: &mut Managers) {
    for (node, node_id, ready) in members(input, Role::Worker, Role::Manager) {
        if !ready {
            plan.problems.push(Finding::of(
                &node.name,
                format!(
                    "{} is not ready, so it is not promoted: a manager that is off only raises the quorum",
                    node.name
                ),
                format!("look for the cause with `docker info` on {}, then run `skep up` again", node.name),
            ));
            continue;
        }
        if let Some(problem) = disk::too_full_for_new_manager(input.view, &node.name) {
            plan.problems.push(problem);
            continue;
        }
        if rejoin::lost_its_manager(input, node) {
            rejoin::step(plan, input, node, node_id, "the manager that it joined through is gone", managers);
            continue;
        }
        let Some(after) = managers.after(Shift::Gain) else {
            plan.problems.push(refusal::no_quorum(&node.name, "promote", *managers));
            continue;
        };
        *managers = after;
        plan.step(&node.name, SwarmAction::Promote { node_id: node_id.clone() });
    }
}

/// Demotes managers that should be workers, as long as the others keep a quorum. Managers that do not answer are
/// demoted first, because they only raise the quorum.
pub(super) fn demote(
    plan: &mut SwarmPlan,
    input: &PlannerInput<'_>,
    roster: &OurSwarm,
    managers: &mut Managers,
) {
    let answers =
        |node_id: &str| roster.nodes.iter().any(|record| record.id == node_id && is_reachable(record));
    let mut demoted: Vec<_> = members(input, Role::Manager, Role::Worker)
        .map(|(node, node_id, _)| (node, node_id, answers(node_id)))
        .collect();
    demoted.sort_by_key(|(.., reachable)| *reachable);
    for (node, node_id, reachable) in demoted {
        let Some(after) = managers.after(if reachable { Shift::Demote } else { Shift::Forget }) else {
            plan.problems.push(refusal::no_quorum(&node.name, "demote", *managers));
            continue;
        };
        *managers = after;
        plan.step(&node.name, SwarmAction::Demote { node_id: node_id.clone() });
    }
}

/// Members that have one role and should have another, in the order of the inventory.
fn members<'a>(
    input: &'a PlannerInput<'_>,
    has: Role,
    wanted: Role,
) -> impl Iterator<Item = (&'a Node, &'a String, bool)> {
    let nodes = input.nodes().filter(move |node| node.role == wanted);
    let settled = nodes.filter(move |node| !input.role_differs(node));
    settled.filter_map(move |node| match input.membership.standing(&node.name) {
        NodeStanding::Member { node_id, role, ready } if *role == has => Some((node, node_id, *ready)),
        _ => None,
    })
}
