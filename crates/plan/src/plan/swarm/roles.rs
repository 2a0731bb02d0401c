//! Promotions and demotions. A step is only planned if the managers keep their quorum.

use skep_agent::facts::SwarmNode;
use skep_docker::Availability;
use skep_inventory::model::{Node, NodeName, Role};

use crate::cluster::membership::{is_manager, is_reachable, is_ready, role, turn_to_go};
use crate::cluster::on_disk::ip;
use crate::cluster::quorum::Shift;
use crate::cluster::{ClusterView, Finding, restoring};
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::steps::Planner;

/// Why a worker joins again to become a manager.
pub(super) const LOST_ITS_MANAGER: &str = "the manager that it joined through is gone";

/// Whether the manager through which a worker joined is gone, or is a worker now. A promotion would then fail, because
/// the worker's engine asks only that node for it.
pub(super) fn lost_its_manager(view: &ClusterView<'_>, name: &NodeName) -> bool {
    let membership = view.membership();
    let through = view.hosts.get(name).and_then(|host| host.facts.swarm_files.joined_through.as_ref());
    through.is_some_and(|at| {
        !membership.records().any(|record| record.addr == ip(at) && membership.answers(record))
    })
}

/// A demoted leader has to find the next one. On engine 26.1, that sometimes took longer than the next leader waits.
pub(super) fn demoted_leader(name: &NodeName, record: &SwarmNode) -> Option<Finding> {
    let message = format!(
        "{name} is the leader: after its demotion, Docker may mark it as down for a moment, and move its tasks"
    );
    record.leader.then(|| Finding::of(name, message, "check the services a minute later with `skep status`"))
}

impl<'a> Planner<'a> {
    /// Removes dead records of hosts that were reinstalled. This happens before the hosts join again, because the record
    /// of a dead manager raises the quorum.
    pub(super) fn forget(&mut self) {
        for Node { name, .. } in self.view.chosen() {
            for ghost in self.membership.ghosts(name) {
                self.add(name, |planner| planner.forget_one(name, ghost));
            }
        }
    }

    fn forget_one(&mut self, name: &NodeName, ghost: &SwarmNode) -> Result<SwarmAction, Finding> {
        let manager = is_manager(ghost);
        if manager {
            self.managers.shift(Shift::Forget, "remove the old record of", name)?;
        }
        let had = ghost.availability;
        let is_paused_by_restore = had == Availability::Pause && restoring::backup_time(self.view).is_some();
        if had != Availability::Active && !is_paused_by_restore {
            let message = format!(
                "{name} had the availability {had} before it was reinstalled, and joins again as active"
            );
            let help =
                format!("to restore the availability, run `docker node update --availability {had}` for it");
            self.plan.warnings.push(Finding::of(name, message, help));
        }
        Ok(SwarmAction::Forget { node_id: ghost.id.clone(), manager })
    }

    /// Promotes workers that should be managers.
    pub(super) fn promote(&mut self) {
        for (node, record) in self.members_that_lack(Role::Manager) {
            self.add(&node.name, |planner| planner.promote_one(node, record));
        }
    }

    fn promote_one(&mut self, node: &Node, record: &SwarmNode) -> Result<SwarmAction, Finding> {
        let name = &node.name;
        if !is_ready(record) {
            let message = format!(
                "{name} is not ready, so it is not promoted: a manager that is off only raises the quorum"
            );
            let help = format!("look for the cause with `docker info` on {name}, then run `skep up` again");
            return Err(Finding::of(name, message, help));
        }
        self.check_disk(node)?;
        if lost_its_manager(self.view, name) {
            return self.rejoin(node, &record.id, LOST_ITS_MANAGER);
        }
        self.managers.shift(Shift::Gain, "promote", name)?;
        Ok(SwarmAction::Promote { node_id: record.id.clone() })
    }

    /// Demotes managers that should be workers, as long as the others keep a quorum.
    pub(super) fn demote(&mut self) {
        let mut demoted = self.members_that_lack(Role::Worker);
        demoted.sort_by_key(|(_, record)| turn_to_go(record));
        for (node, record) in demoted {
            self.add(&node.name, |planner| {
                planner.managers.shift(Shift::loss(is_reachable(record)), "demote", &node.name)?;
                planner.parity.lost = Some(node.name.clone());
                planner.plan.warnings.extend(demoted_leader(&node.name, record));
                Ok(SwarmAction::Demote { node_id: record.id.clone() })
            });
        }
    }

    /// Members that should have this role and have the other one, in the order of the inventory.
    fn members_that_lack(&self, wanted: Role) -> Vec<(&'a Node, &'a SwarmNode)> {
        let nodes =
            self.view.chosen().filter(|node| self.parity.role(node) == wanted && !self.role_differs(node));
        let members = nodes.filter_map(|node| Some((node, self.membership.record(&node.name)?)));
        members.filter(|(_, record)| role(record) != wanted).collect()
    }
}
