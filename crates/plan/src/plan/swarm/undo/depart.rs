//! Undoes joins: members leave, and the swarm ends with the last one.

use skep_agent::facts::SwarmNode;
use skep_inventory::model::NodeName;

use super::{LOOK_AND_REPEAT, SwarmUndo, Undone};
use crate::cluster::Finding;
use crate::cluster::membership::{NodeStanding, is_manager};
use crate::cluster::quorum::{Managers, Shift};
use crate::plan::swarm::{SwarmAction, SwarmReceipt};

impl SwarmUndo<'_> {
    /// Lets a node leave that joined in the run, or that made the swarm in it.
    pub(crate) fn leave(
        &mut self,
        node: &NodeName,
        done: &SwarmAction,
        receipt: Option<&SwarmReceipt>,
    ) -> Undone {
        let Some(SwarmReceipt::Member { swarm, node_id }) = receipt.cloned() else {
            let message = format!(
                "the run's journal does not say which member {node} became, so the node stays in the swarm"
            );
            let help = format!("if you still want to undo its join, run `skep swarm leave {node}`");
            return Err(Finding::of(node, message, help));
        };
        let is_ours = self.membership.ours.as_ref().is_some_and(|roster| roster.cluster.id == swarm);
        let (standing, record) =
            (self.membership.standing(node), self.membership.by_id(&node_id).filter(|_| is_ours));
        if let SwarmAction::Init { name, address_pool, subnet_size, task_history, .. } = done.clone() {
            if *standing == NodeStanding::Outside || !self.may_dissolve(node, &node_id, &name, is_ours)? {
                return Ok(Vec::new());
            }
            self.managers = Managers { total: 0, reachable: 0 };
            self.leaving.insert(node.clone());
            return Ok(vec![SwarmAction::Dissolve { swarm, name, address_pool, subnet_size, task_history }]);
        }
        let action = match (standing, record) {
            // The node has left, but a run was killed before it removed the record.
            (NodeStanding::Outside, Some(record)) => {
                SwarmAction::Forget { node_id, manager: is_manager(record) }
            }
            (NodeStanding::Outside, None) => return Ok(Vec::new()),
            (NodeStanding::Member { node_id: own, role, .. }, Some(_)) if *own == node_id => {
                SwarmAction::Leave { node_id, role: *role }
            }
            (NodeStanding::Member { .. } | NodeStanding::Foreign { .. }, _) => {
                let message = format!("{node} has joined again since that run, so it stays in the swarm");
                return Err(Finding::warning_of(node, message, "let it leave by hand if you want that"));
            }
            _ => {
                let message = format!("{node} cannot leave the swarm now, because no manager of it answers");
                return Err(Finding::of(node, message, LOOK_AND_REPEAT));
            }
        };
        if let Some(record) = record.filter(|record| is_manager(record)) {
            self.managers.shift(Shift::loss(self.membership.answers(record)), "remove", node)?;
        }
        self.leaving.insert(node.clone());
        Ok(vec![action])
    }

    /// Whether nothing is left in the swarm after the members that joined in the run have left. If not, adds a refusal.
    fn may_dissolve(
        &mut self,
        node: &NodeName,
        id: &str,
        name: &str,
        is_ours: bool,
    ) -> Result<bool, Finding> {
        if !is_ours {
            let message = format!(
                "{node} is not a member of the swarm that the run made, or no manager of that swarm answers"
            );
            return Err(Finding::of(node, message, LOOK_AND_REPEAT));
        }
        let leaving = self.settled.values().flatten().filter_map(|action| match action {
            SwarmAction::Leave { node_id, .. } | SwarmAction::Forget { node_id, .. } => Some(node_id),
            _ => None,
        });
        let stays = |record: &&SwarmNode| record.id != id && leaving.clone().all(|id| *id != record.id);
        let shown = |record: &SwarmNode| match self.membership.name_of(record) {
            Some(name) => name.to_string(),
            None => format!("{} ({})", record.id, record.hostname),
        };
        let others: Vec<String> = self.membership.records().filter(stays).map(shown).collect();
        let (why, help) = match (others.is_empty(), self.holdings.is_empty()) {
            (true, true) => return Ok(true),
            (false, _) => (
                format!("has members that stay: {}", others.join(", ")),
                "let them leave first: undo the runs in which they joined (`skep runs`), the newest first",
            ),
            (true, false) => (
                format!("holds {}", self.holdings),
                "remove them first if you do not need them: `docker service ls`, `docker secret ls`, \
                 `docker config ls` list them",
            ),
        };
        let message = format!("the swarm {name}, which the run made, is not ended: it {why}");
        self.refusals.push(Finding::of(node, message, help));
        Ok(false)
    }
}
