//! Keeps the number of managers odd if only some of the roles can change.
//!
//! An even number survives no more losses than the odd number below it, and two managers are worse than one. So one more
//! node keeps its role until the others can change too.

use skep_base::words::even_managers;
use skep_inventory::model::{Node, NodeName, Role};

use crate::cluster::membership::is_manager;
use crate::cluster::{Finding, join, obstacle};
use crate::plan::Action;
use crate::plan::swarm::SwarmAction::{AwaitJoin, FinishJoin};
use crate::plan::swarm::steps::{Planner, for_all_nodes};

/// The changes of roles that a plan can do without.
#[derive(Debug, Default)]
pub(super) struct Parity {
    /// The last node that the steps make a manager.
    pub(super) gained: Option<NodeName>,
    /// The last manager that the steps demote, or remove although it works.
    pub(super) lost: Option<NodeName>,
    /// The node whose role does not change, and the role that it keeps.
    kept: Option<(NodeName, Role)>,
}

impl Parity {
    pub(super) fn keeps(&self, name: &NodeName) -> bool {
        self.kept.as_ref().is_some_and(|(kept, _)| kept == name)
    }

    /// The role that this plan gives to a node.
    pub(super) fn role(&self, node: &Node) -> Role {
        self.kept.as_ref().filter(|(kept, _)| *kept == node.name).map_or(node.role, |(_, role)| *role)
    }
}

impl Planner<'_> {
    /// How a second plan ends with an odd number. None if this one does, or if it changes no role. A manager that stays
    /// is better than one that does not come.
    pub(super) fn avoiding_even(&self) -> Option<Parity> {
        self.even_total()?;
        let stays = self.parity.lost.clone().map(|name| (name, Role::Manager));
        let kept = stays.or_else(|| Some((self.parity.gained.clone()?, Role::Worker)))?;
        Some(Parity { kept: Some(kept), ..Parity::default() })
    }

    /// Reports a node that keeps its role, or an even number that no plan can avoid. The run then ends with a non-zero
    /// exit code.
    pub(super) fn report_even(&mut self) {
        let desired = self.view.inventory.managers().count();
        let (nodes, message) = match (&self.parity.kept, self.even_total()) {
            (_, Some(total)) => (
                self.membership.blocked_managers.clone(),
                format!("the swarm will have {total} managers, not {desired}: {}", even_managers(total)),
            ),
            (Some((name, role)), None) => {
                let even = if *role == Role::Worker { self.total() + 1 } else { self.total() - 1 };
                (vec![name.clone()], format!("{name} is a {role} for now, because {}", even_managers(even)))
            }
            (None, None) => return,
        };
        let mut finding = [Finding::new(&nodes, message, self.help())];
        for_all_nodes(self.view, &mut finding);
        self.plan.problems.extend(finding);
    }

    /// The number of managers after the steps. Joins that run in the background count too.
    fn total(&self) -> usize {
        let joins = self.plan.steps.iter().filter(|step| match &step.action {
            Action::Swarm(FinishJoin { node_id, role, .. }) => {
                *role == Role::Manager && !self.membership.by_id(node_id).is_some_and(is_manager)
            }
            Action::Swarm(AwaitJoin) => self.view.inventory.managers().any(|node| node.name == step.node),
            _ => false,
        });
        self.managers.total + joins.count()
    }

    /// The number of managers after the steps, if it is even and the inventory's is not.
    fn even_total(&self) -> Option<usize> {
        let (total, desired) = (self.total(), self.view.inventory.managers().count());
        (total.is_multiple_of(2) && total > 0 && desired % 2 == 1).then_some(total)
    }

    /// What to do about the other nodes that do not get their roles.
    fn help(&self) -> String {
        let (view, membership) = (self.view, self.membership);
        let lacks_its_role = |node: &&Node| {
            let is_one = membership.record(&node.name).is_some_and(is_manager);
            let changes = self.plan.steps.iter().any(|step| step.node == node.name);
            let has_problem = self.plan.problems.iter().any(|it| it.nodes.contains(&node.name));
            is_one != (node.role == Role::Manager)
                && (has_problem || !changes)
                && !self.parity.keeps(&node.name)
        };
        let others: Vec<_> =
            view.inventory.nodes.iter().filter(lacks_its_role).map(|it| it.name.clone()).collect();
        let is_off = |name: &NodeName| !view.hosts.contains_key(name);
        let names = join(&others);
        match () {
            () if !membership.blocked_managers.is_empty() => {
                obstacle::help(&join(&membership.blocked_managers))
            }
            () if others.is_empty() => "add the other managers of the swarm to the inventory".to_owned(),
            () if others.iter().any(|name| !view.choices.includes(name)) => {
                format!("change the role of {names} in the same run: `skep up`")
            }
            () if others.iter().all(is_off) => format!("switch on {names}, then run `skep up` again"),
            () => format!("fix the error about {names}, then run `skep up` again"),
        }
    }
}
