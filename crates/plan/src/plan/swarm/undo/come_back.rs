//! Undoes role changes, and lets members join again that left.

use std::collections::{BTreeMap, BTreeSet};

use skep_docker::Availability;
use skep_inventory::model::{NodeName, Role};

use super::{LOOK_AND_REPEAT, SwarmUndo, Undone};
use crate::cluster::membership::{NodeStanding, is_ready, role};
use crate::cluster::quorum::{Managers, Shift};
use crate::cluster::{Finding, disk, kept_labels, new_address};
use crate::plan::swarm::roles::{LOST_ITS_MANAGER, lost_its_manager};
use crate::plan::swarm::{SwarmAction, SwarmReceipt};

impl SwarmUndo<'_> {
    /// Gives a member its `old` role again, unless the receipt says that the step changed nothing.
    pub(crate) fn role(
        &mut self,
        node: &NodeName,
        id: &str,
        old: Role,
        receipt: Option<&SwarmReceipt>,
    ) -> Undone {
        let has_changed = !matches!(receipt, Some(SwarmReceipt::Role { before, .. }) if *before != old);
        let Some(record) = self.membership.record(node).filter(|_| has_changed) else {
            return Ok(Vec::new());
        };
        if record.id != id {
            let message = format!("{node} has joined again since the run changed its role");
            return Err(Finding::warning_of(node, message, "its role stays as it is"));
        }
        let node_id = id.to_owned();
        match old {
            _ if role(record) == old || self.leaving.contains(node) => Ok(Vec::new()),
            Role::Manager if !is_ready(record) => {
                let message = format!("{node} is not ready, so it is not promoted");
                Err(Finding::of(node, message, format!("look for the cause with `docker info` on {node}")))
            }
            Role::Manager => {
                disk::too_full_for_new_manager(self.view, node).map_or(Ok(()), Err)?;
                self.managers.shift(Shift::Gain, "promote", node)?;
                let advertised = self.view.hosts.get(node).and_then(new_address::advertised);
                let Some(advertise) =
                    advertised.or(record.addr.parse().ok()).filter(|_| lost_its_manager(self.view, node))
                else {
                    return Ok(vec![SwarmAction::Promote { node_id }]);
                };
                let message = format!("{node} leaves the swarm and joins again: {LOST_ITS_MANAGER}");
                self.findings.push(Finding::warning_of(node, message, "its labels and volumes stay"));
                Ok(vec![SwarmAction::Rejoin { node_id, role: old, advertise }])
            }
            Role::Worker => {
                self.managers.shift(Shift::loss(self.membership.answers(record)), "demote", node)?;
                Ok(vec![SwarmAction::Demote { node_id }])
            }
        }
    }

    /// Forgets the labels that were kept for a node, which gets them back with its join.
    pub(crate) fn kept_labels(&self, name: &NodeName, labels: &BTreeMap<String, String>) -> Vec<SwarmAction> {
        let is_kept = !labels.is_empty() && kept_labels::all(self.membership).get(name) == Some(labels);
        Vec::from_iter(
            is_kept.then(|| SwarmAction::KeepLabels { name: name.clone(), labels: BTreeMap::new() }),
        )
    }

    /// Lets a node join again that left because of an undo.
    pub(crate) fn come_back(
        &mut self,
        node: &NodeName,
        done: &SwarmAction,
        receipt: Option<&SwarmReceipt>,
    ) -> Undone {
        let is_outside = |standing: &NodeStanding| *standing == NodeStanding::Outside;
        let receipt = receipt.filter(|_| is_outside(self.membership.standing(node)));
        let Some(&SwarmReceipt::Left { role, advertise, ref labels, ref availability }) = receipt else {
            return Ok(Vec::new());
        };
        let Some(advertise) = advertise else {
            let message =
                format!("the address that {node} advertised is not recorded, so it does not join again");
            return Err(Finding::of(node, message, "run `skep up`, which chooses an address"));
        };
        let action = match done.clone() {
            _ if self.is_there => {
                if role == Role::Manager {
                    self.managers.shift(Shift::Gain, "add the manager", node)?;
                }
                SwarmAction::Join { role, advertise }
            }
            _ if !self.membership.standings.values().all(is_outside) => {
                let message = "the swarm is not made again: some nodes may still be in a swarm";
                return Err(Finding::of(node, message, LOOK_AND_REPEAT));
            }
            SwarmAction::Dissolve { name, address_pool, subnet_size, task_history, .. } => {
                (self.is_there, self.managers) = (true, Managers { total: 1, reachable: 1 });
                SwarmAction::Init { advertise, name, address_pool, subnet_size, task_history }
            }
            _ => {
                let message = format!("{node} does not join again: no manager of a swarm answers");
                return Err(Finding::of(node, message, LOOK_AND_REPEAT));
            }
        };
        if !matches!(availability, Availability::Active | Availability::Drain) {
            let message = format!("{node} had the availability {availability}, and joins again as active");
            let help = format!("run `docker node update --availability {availability}` to restore it");
            self.findings.push(Finding::warning_of(node, message, help));
        }
        let label = || SwarmAction::Label { node_id: None, labels: labels.clone(), remove: BTreeSet::new() };
        Ok([action].into_iter().chain((!labels.is_empty()).then(label)).collect())
    }
}
