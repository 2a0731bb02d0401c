//! Undoes joins: members leave, and the swarm ends with the last one.

use crate::cluster::Finding;
use crate::cluster::membership::{NodeStanding, is_manager};
use crate::cluster::quorum::{Managers, Shift};
use crate::facts::SwarmNode;
use crate::inventory::model::NodeName;
use crate::plan::swarm::undo::Undo;
use crate::plan::swarm::{SwarmAction, refusal};

impl Undo {
    /// Lets a node leave that joined in the run.
    pub(super) fn leave(&mut self, node: &NodeName, swarm: &str, node_id: &str) -> Vec<SwarmAction> {
        let standing = self.membership.standing(node).clone();
        let record = self.record(swarm, node_id).cloned();
        let action = match (&standing, &record) {
            // The node has left, but a run was killed before it removed the record.
            (NodeStanding::Outside, Some(record)) => {
                SwarmAction::Forget { node_id: node_id.to_owned(), manager: is_manager(record) }
            }
            (NodeStanding::Outside, None) => return Vec::new(),
            (NodeStanding::Member { node_id: own, role, .. }, Some(_)) if own == node_id => {
                SwarmAction::Leave { node_id: node_id.to_owned(), role: *role }
            }
            (NodeStanding::Member { .. } | NodeStanding::Foreign { .. }, _) => {
                let message = format!("{node} has joined again since that run, so it stays in the swarm");
                self.warn(node, message, "let it leave by hand if you want that".to_owned());
                return Vec::new();
            }
            _ => {
                let message = format!("{node} cannot leave the swarm now, because no manager of it answers");
                self.problem(node, message, "look at `skep status`, then run the undo again".to_owned());
                return Vec::new();
            }
        };
        if let Some(record) = record.filter(is_manager) {
            let shift = if self.membership.answers(&record) { Shift::Demote } else { Shift::Forget };
            let Some(after) = self.managers.after(shift) else {
                self.problems.push(refusal::no_quorum(node, "remove", self.managers));
                return Vec::new();
            };
            self.managers = after;
        }
        self.leaving.insert(node.clone());
        vec![action]
    }

    /// Ends the swarm that the run made, after the members that joined in the run have left.
    pub(super) fn dissolve(
        &mut self,
        node: &NodeName,
        made: &SwarmAction,
        swarm: &str,
        node_id: &str,
    ) -> Vec<SwarmAction> {
        let SwarmAction::Init { name, address_pool, subnet_size, task_history, .. } = made else {
            return Vec::new();
        };
        if *self.membership.standing(node) == NodeStanding::Outside {
            return Vec::new();
        }
        let Some(roster) = self.roster(swarm) else {
            let message = format!(
                "{node} is not a member of the swarm that the run made, or no manager of that swarm answers"
            );
            self.problem(node, message, "look at `skep status`, then run the undo again".to_owned());
            return Vec::new();
        };
        let goes = |record: &SwarmNode| {
            record.id == node_id
                || self.settled.values().flatten().any(|action| match action {
                    SwarmAction::Leave { node_id, .. } | SwarmAction::Forget { node_id, .. } => {
                        *node_id == record.id
                    }
                    _ => false,
                })
        };
        let others: Vec<String> =
            roster.nodes.iter().filter(|record| !goes(record)).map(|record| self.shown_as(record)).collect();
        let refused = if !others.is_empty() {
            Some((
                format!("has members that stay: {}", others.join(", ")),
                "let them leave first: undo the runs in which they joined (`skep runs`), the newest first",
            ))
        } else if !self.holdings.is_empty() {
            Some((
                format!("holds {}", self.holdings),
                "remove them first if you do not need them: `docker service ls`, `docker secret ls`, \
                 `docker config ls` list them",
            ))
        } else {
            None
        };
        if let Some((why, help)) = refused {
            self.refusals.push(Finding::of(
                node,
                format!("the swarm {name}, which the run made, is not ended: it {why}"),
                help,
            ));
            return Vec::new();
        }
        self.managers = Managers { total: 0, reachable: 0 };
        self.leaving.insert(node.clone());
        vec![SwarmAction::Dissolve {
            swarm: swarm.to_owned(),
            name: name.clone(),
            address_pool: address_pool.clone(),
            subnet_size: *subnet_size,
            task_history: *task_history,
        }]
    }

    /// The name of a member, for messages.
    fn shown_as(&self, record: &SwarmNode) -> String {
        match self.membership.name_of(record) {
            Some(name) => name.to_string(),
            None => format!("{} ({})", record.id, record.hostname),
        }
    }
}
