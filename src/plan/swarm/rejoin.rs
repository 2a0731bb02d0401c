//! Members that must leave and join again, because they and the managers do not agree on their role or membership.

use crate::cluster::membership::{CutOff, NodeStanding, is_manager, role_differs};
use crate::cluster::on_disk::ip;
use crate::cluster::quorum::{Managers, Shift};
use crate::cluster::{Finding, advertise, disk};
use crate::inventory::model::{Node, Role};
use crate::plan::swarm::steps::{PlannerInput, SwarmPlan};
use crate::plan::swarm::{SwarmAction, labels, refusal};

/// Lets members join again if our swarm no longer accepts them, or if a change of their role failed half way.
pub(super) fn rejoin(plan: &mut SwarmPlan, input: &PlannerInput<'_>, managers: &mut Managers) {
    for node in input.nodes() {
        let (node_id, why) = match input.membership.standing(&node.name) {
            NodeStanding::CutOff { node_id, why: CutOff::Removed } => {
                (node_id, "it was removed from the swarm")
            }
            NodeStanding::CutOff { node_id, why: CutOff::Expired } => {
                (node_id, "its certificate has expired")
            }
            NodeStanding::CutOff { node_id, why: CutOff::Broken { cause } } => (node_id, cause.as_str()),
            NodeStanding::Member { node_id, .. } if input.role_differs(node) => {
                (node_id, "a change of its role failed half way")
            }
            _ => continue,
        };
        step(plan, input, node, node_id, why, managers);
    }
}

/// Whether the manager through which a worker joined is gone. A promotion would then fail, because the worker's engine
/// asks only this manager for it.
pub(super) fn lost_its_manager(input: &PlannerInput<'_>, node: &Node) -> bool {
    let Some(host) = input.view.hosts.get(&node.name) else { return false };
    let Some(through) = &host.facts.swarm_files.joined_through else { return false };
    let records = input.membership.records();
    !records.into_iter().any(|record| record.addr == ip(through) && input.membership.answers(record))
}

/// Plans that a node leaves and joins again. If it is a manager, the quorum must allow that it is demoted first, and
/// that it becomes a manager again if the inventory wants that.
pub(super) fn step(
    plan: &mut SwarmPlan,
    input: &PlannerInput<'_>,
    node: &Node,
    node_id: &str,
    why: &str,
    managers: &mut Managers,
) {
    if node.role == Role::Manager
        && let Some(problem) = disk::too_full_for_new_manager(input.view, &node.name)
    {
        return plan.problems.push(problem);
    }
    let address = match advertise::choose(node, &input.view.hosts[&node.name].facts.network) {
        Ok(address) => address.addr(),
        Err(problem) => return plan.problems.push(problem),
    };
    let mut records = input.membership.records();
    let manager = records.find(|record| record.id == node_id && is_manager(record));
    let gives_up =
        manager.map(|record| if input.membership.answers(record) { Shift::Demote } else { Shift::Forget });
    let gains = (node.role == Role::Manager).then_some(Shift::Gain);
    let after = gives_up.into_iter().chain(gains).try_fold(*managers, Managers::after);
    let Some(after) = after else {
        return plan.problems.push(refusal::no_quorum(&node.name, "renew the membership of", *managers));
    };
    *managers = after;
    let has_record =
        input.membership.record(&node.name).is_some() || !input.membership.ghosts(&node.name).is_empty();
    let help = match has_record || labels::before_removal(input, node).is_some() {
        true => "its labels and volumes stay; its tasks move to other nodes meanwhile",
        false => "its volumes stay; it gets the labels in the inventory, and others went with its record",
    };
    plan.warnings.push(Finding::of(
        &node.name,
        format!("{} leaves the swarm and joins again: {why}", node.name),
        help,
    ));
    plan.step(
        &node.name,
        SwarmAction::Rejoin { node_id: node_id.to_owned(), role: node.role, advertise: address },
    );
}

impl PlannerInput<'_> {
    /// Whether the managers have recorded another role for the node than the one that it has.
    pub(super) fn role_differs(&self, node: &Node) -> bool {
        self.membership.record(&node.name).is_some_and(role_differs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::world::{World, lead};
    use crate::facts::SwarmNode;
    use crate::plan::swarm::steps::steps;

    fn world() -> World {
        World::new("home").manager("n1").manager("n2").manager("n3").worker("n4")
    }

    /// The steps for a swarm in which the record of the node `changed` was changed.
    fn planned(world: World, changed: &str, change: impl Fn(SwarmNode) -> SwarmNode) -> Vec<String> {
        let roles =
            [("n1", Role::Manager), ("n2", Role::Manager), ("n3", Role::Manager), ("n4", Role::Worker)];
        let nodes = roles.iter().map(|(name, role)| {
            let record = world.member(name, *role);
            if *name == changed { change(record) } else { record }
        });
        let nodes = lead(nodes.collect());
        let plan = steps(&world.roster("c1", Some("home"), nodes).view());
        let labels = plan.labels.iter();
        plan.steps
            .iter()
            .chain(labels)
            .map(|step| format!("{} {}", step.node, step.action.describe().title))
            .collect()
    }

    #[test]
    fn a_demotion_that_came_half_way_is_repaired_by_a_new_join() {
        let torn = |record| SwarmNode { reachability: Some("unreachable".to_owned()), ..record };
        let expected = [
            "n4 leave the swarm and join again as worker, advertised at 192.168.2.4",
            "n4 label skep.node=n4",
        ];
        assert_eq!(planned(world(), "n4", torn), expected);
    }

    #[test]
    fn a_promotion_that_came_half_way_is_repaired_by_a_new_join() {
        let torn = |record| SwarmNode { reachability: None, ..record };
        assert!(planned(world(), "n3", torn)[0].contains("n3 leave the swarm and join again as manager"));
    }

    #[test]
    fn a_worker_whose_first_manager_is_gone_joins_again_to_become_one() {
        let mut world = world();
        let worker = |record| SwarmNode { role: "worker".to_owned(), reachability: None, ..record };
        for (through, expected) in [
            (None, "n3 promote"),
            (Some("192.168.2.1:2377"), "n3 promote"),
            (Some("192.168.2.9:2377"), "n3 leave"),
        ] {
            world.facts_mut("n3").swarm_files.joined_through = through.map(str::to_owned);
            let planned = planned(world.clone(), "n3", worker);
            assert!(planned[0].starts_with(expected), "{through:?}: {planned:?}");
        }
    }
}
