//! The health of the swarm: its leader, its members, and how many managers it can lose.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_agent::facts::SwarmNode;
use skep_base::words::{count, needed};
use skep_docker::{Availability, MemberState, Reachability};
use skep_inventory::model::{Inventory, Node, NodeName, Role};

use crate::cluster::membership::{CutOff, Membership, NodeStanding, Unknown, role};
use crate::cluster::quorum::{Managers, quorum, tolerance};
use crate::cluster::remedy::{other_name, remedy_like};
use crate::cluster::twins::rival;
use crate::cluster::{ClusterView, Finding, NextCommand, disk, failing};

/// The health of the swarm.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// The swarm's name, as in the inventory.
    pub name: String,
    /// The swarm's ID. None if no manager answers for the swarm.
    pub cluster: Option<String>,
    /// The manager that leads.
    pub leader: Option<NodeRef>,
    /// How many managers it has, and how many of them answer.
    pub managers: Managers,
    /// How many managers must agree.
    pub quorum: usize,
    /// How many more managers the swarm can lose.
    pub tolerance: usize,
    /// Its members: first those of the inventory in its order, then the others.
    pub nodes: Vec<NodeHealth>,
    /// Nodes of the inventory that are not members, in the order of the inventory.
    pub missing: Vec<Missing>,
}

/// The kind of a difference between the swarm and the inventory. Logic asks this, and never reads the message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FindingKind {
    /// No manager answers for the swarm.
    NoLeader,
    /// The loss of one more manager would cost the quorum.
    NoSpareManager,
    /// A member is down, or the other managers do not reach it.
    MemberDown,
    /// The log of a manager cannot grow.
    ManagerDiskFull,
    /// Anything else.
    Other,
}

/// The names and IDs of a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRef {
    /// Its name in the inventory. None if the inventory does not have it.
    pub name: Option<NodeName>,
    /// Its node ID.
    pub node_id: String,
    /// Its hostname.
    pub hostname: String,
}

/// A member as the managers have it on record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeHealth {
    /// Its name in the inventory. None if the inventory does not have it.
    pub name: Option<NodeName>,
    /// Its node ID.
    pub node_id: String,
    /// Its hostname. Several members may have the same one.
    pub hostname: String,
    /// Its role.
    pub role: Role,
    /// `active`, `pause` or `drain`.
    pub availability: Availability,
    /// `ready`, `down`, `unknown` or `disconnected`.
    pub state: MemberState,
    /// Its IP address as the managers see it.
    pub addr: String,
    /// Whether it is the leader.
    pub leader: bool,
    /// `reachable`, `unreachable` or `unknown`. None for workers.
    pub reachability: Option<Reachability>,
    /// Node labels.
    pub labels: BTreeMap<String, String>,
    /// Engine version.
    pub engine_version: String,
    /// `uname -m` of the node.
    pub architecture: String,
}

/// A node of the inventory that is not a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Missing {
    /// Its name.
    pub name: NodeName,
    /// Its state, such as `in no swarm` or `not reached`.
    pub why: String,
}

impl NodeHealth {
    /// Whether it is ready, and as a manager takes part in the raft store.
    pub fn is_up(&self) -> bool {
        self.state == MemberState::Ready
            && (self.role == Role::Worker || self.reachability == Some(Reachability::Reachable))
    }
}

impl Health {
    /// The member with this name in the inventory.
    pub fn member(&self, name: &NodeName) -> Option<&NodeHealth> {
        self.nodes.iter().find(|member| member.name.as_ref() == Some(name))
    }

    /// The swarm's health, as seen by the hosts that answered.
    pub fn of(view: &ClusterView<'_>) -> Self {
        let (inventory, membership) = (view.inventory, view.membership());
        let managers = Managers::on_record(membership.records().as_slice());
        let place = |name: Option<&NodeName>| {
            let place = name.and_then(|name| inventory.nodes.iter().position(|node| node.name == *name));
            place.unwrap_or(usize::MAX)
        };
        let mut records: Vec<_> =
            membership.records().map(|record| (membership.name_of(record), record)).collect();
        records.sort_by_key(|(name, record)| (place(*name), record.hostname.clone(), record.id.clone()));
        let nodes: Vec<NodeHealth> =
            records.into_iter().map(|(name, record)| node_health(name, record)).collect();

        let leader = nodes.iter().find(|node| node.leader);
        let is_member = |name: &NodeName| nodes.iter().any(|node| node.name.as_ref() == Some(name));
        let missing = inventory.nodes.iter().filter(|node| !is_member(&node.name));
        let with_reason = |node: &Node| match super::starting::state(view, &node.name) {
            Some(state) => {
                Missing { name: node.name.clone(), why: format!("reachable, but its engine {state}") }
            }
            None => missing_node(node, membership),
        };
        Self {
            name: inventory.name.clone(),
            cluster: membership.ours.as_ref().map(|roster| roster.cluster.id.clone()),
            leader: leader.map(|node| NodeRef {
                name: node.name.clone(),
                node_id: node.node_id.clone(),
                hostname: node.hostname.clone(),
            }),
            managers,
            quorum: if managers.total == 0 { 0 } else { quorum(managers.total) },
            tolerance: managers.spare(),
            missing: missing.map(with_reason).collect(),
            nodes,
        }
    }

    /// What differs from the inventory. Empty if all is well.
    pub fn findings(&self, view: &ClusterView<'_>) -> Vec<Finding> {
        self.differences(view).into_iter().map(|(_, finding)| finding).collect()
    }

    /// The same, each with its kind.
    pub fn differences(&self, view: &ClusterView<'_>) -> Vec<(FindingKind, Finding)> {
        let (inventory, membership) = (view.inventory, view.membership());
        let mut causes = membership.causes.clone();
        causes.extend(
            view.hosts.keys().filter_map(|node| Some((node.clone(), super::starting::finding(view, node)?))),
        );
        for (node, cause) in causes.iter_mut().filter(|(node, _)| failing::stops_writes(&view.hosts[*node])) {
            *cause = failing::finding(view, node).unwrap_or(cause.clone());
        }
        let Some(roster) = &membership.ours else {
            let lost = membership.lost_state(view).or_else(|| membership.unused_backup(view));
            let general = || lost.unwrap_or_else(|| self.without_swarm(inventory, membership));
            let is_explained = inventory.managers().any(|node| causes.contains_key(&node.name));
            let all = causes.into_values().chain((!is_explained).then(general));
            return Vec::from_iter(all.reduce(both).map(|finding| (FindingKind::NoLeader, finding)));
        };
        let of_managers = match self.tolerance {
            _ if self.leader.is_none() || !self.managers.decide() => FindingKind::NoLeader,
            0 => FindingKind::NoSpareManager,
            _ => FindingKind::Other,
        };
        let down = causes.values().map(|cause| (FindingKind::MemberDown, cause.clone()));
        let mut findings =
            Vec::from_iter(down.chain(self.leadership(inventory).map(|finding| (of_managers, finding))));
        findings.extend(roster.old_name(inventory).map(|name| {
            let message = format!("the swarm is called {name}, but the inventory calls it {}", self.name);
            (FindingKind::Other, Finding::new(&[], message, other_name(name, &roster.cluster.id)))
        }));
        for node in inventory.nodes.iter().filter(|node| !causes.contains_key(&node.name)) {
            let member = self.member(&node.name);
            let is_down = member.is_some_and(|member| !member.is_up());
            // The full disk is why `skep up` does not promote it.
            let is_held_back =
                !is_down && member.is_some_and(|it| it.role == Role::Worker) && node.role == Role::Manager;
            let held_back = disk::too_full_for_new_manager(view, &node.name).filter(|_| is_held_back);
            let kind = if is_down { FindingKind::MemberDown } else { FindingKind::Other };
            // `skep up` refuses while another machine has the name, so no advice that names it would help.
            let rival = membership.rivals(&node.name).first().map(|record| rival(&node.name, record));
            let finding = rival.or(held_back).or_else(|| self.node_finding(node, membership));
            findings.extend(finding.map(|finding| (kind, finding)));
        }
        let managers = self.nodes.iter().filter(|member| member.role == Role::Manager);
        // A disk that is wholly full has an error of its own.
        let names = managers
            .filter_map(|member| member.name.as_ref())
            .filter(|name| !view.hosts.get(name).is_some_and(failing::stops_writes));
        let full = names.filter_map(|name| disk::too_full_for_manager(view, name));
        findings.extend(full.map(|finding| (FindingKind::ManagerDiskFull, finding)));
        findings
    }

    fn without_swarm(&self, inventory: &Inventory, membership: &Membership) -> Finding {
        let why: Vec<String> =
            self.missing.iter().map(|node| format!("{} is {}", node.name, node.why)).collect();
        let lack = if membership.others.is_empty() { "no manager answers for" } else { "no host manages" };
        Finding::new(
            &[],
            format!("{lack} the swarm {}: {}", self.name, why.join(", ")),
            remedies(inventory, membership),
        )
    }

    /// Returns a finding if the swarm has no leader, or if it can lose fewer managers than planned.
    pub fn leadership(&self, inventory: &Inventory) -> Option<Finding> {
        let Managers { total, reachable } = self.managers;
        let (needed, spare, planned) =
            (needed(self.quorum), self.tolerance, tolerance(inventory.managers().count()));
        if self.leader.is_none() || reachable < self.quorum {
            let message =
                format!("the swarm has no leader: {reachable} of {total} managers answer, {needed}");
            return Some(Finding::new(&[], message, "bring back the managers that are off"));
        }
        let risk = match spare {
            0 => "stops if another manager fails".to_owned(),
            spare => format!("can lose only {}", count(spare, "more manager")),
        };
        let desired = inventory.managers().count();
        let of_inventory =
            if desired == total { String::new() } else { format!("; the inventory has {desired}") };
        let message = format!("the swarm {risk}: {reachable} of {total} answer, {needed}{of_inventory}");
        let help = if reachable < total {
            "bring back the managers that are off, or run `skep up`"
        } else {
            "run `skep up`"
        };
        (spare < planned).then(|| Finding::new(&[], message, help))
    }

    /// What differs from the inventory for one node. None if the node is as planned.
    pub fn node_finding(&self, node: &Node, membership: &Membership) -> Option<Finding> {
        let name = &node.name;
        if let Some(cause) = membership.causes.get(name) {
            return Some(cause.clone());
        }
        let (statement, help) = match self.member(name) {
            None => {
                (format!("is {}", missing_node(node, membership).why), remedy_like(name, &name.0, membership))
            }
            Some(member) if member.state != MemberState::Ready => (
                match member.state.as_str() {
                    "unknown" => "is not ready: the leader has not heard from it yet".to_owned(),
                    state => format!("is {state}, not ready"),
                },
                match membership.obstacles.contains_key(name) {
                    true => remedy_like(name, &name.0, membership),
                    false if matches!(membership.standing(name), NodeStanding::Member { .. }) => {
                        "its engine runs; if it stays down for a minute, `skep up` restarts the engine"
                            .to_owned()
                    }
                    false => format!(
                        "check that {name} is on and its engine runs: `systemctl status docker` there"
                    ),
                },
            ),
            Some(member) if member.role != node.role => {
                let statement = format!("is a {}, not a {}", member.role, node.role);
                return Some(
                    Finding::that(name, statement)
                        .remedy("run `skep up`")
                        .cured_by(NextCommand::up("changes its role")),
                );
            }
            Some(NodeHealth { reachability: Some(seen), .. }) if *seen != Reachability::Reachable => {
                let help = format!("check that they and {name} reach each other on 2377/tcp");
                return Some(Finding::of(name, format!("the other managers see {name} as {seen}"), help));
            }
            Some(_) => return None,
        };
        Some(Finding::that(name, statement).remedy(help))
    }
}

/// A swarm without a leader has one finding, which names all causes.
fn both(mut first: Finding, next: Finding) -> Finding {
    first.message = format!("{}; {}", first.message, next.message);
    first.nodes.extend(next.nodes);
    let new: Vec<_> = next.remedy.into_iter().filter(|help| !first.remedy.contains(help)).collect();
    first.remedy.extend(new);
    first
}

fn node_health(name: Option<&NodeName>, record: &SwarmNode) -> NodeHealth {
    NodeHealth {
        name: name.cloned(),
        node_id: record.id.clone(),
        hostname: record.hostname.clone(),
        role: role(record),
        availability: record.availability,
        state: record.state,
        addr: record.addr.clone(),
        leader: record.leader,
        reachability: record.reachability,
        labels: record.labels.clone(),
        engine_version: record.engine_version.clone(),
        architecture: record.architecture.clone(),
    }
}

fn missing_node(node: &Node, membership: &Membership) -> Missing {
    let why = match membership.standing(&node.name) {
        NodeStanding::Outside => "in no swarm".to_owned(),
        // A member is missing only if two hosts have the same node ID.
        NodeStanding::Member { node_id, .. } => format!("a clone of the member {node_id}"),
        NodeStanding::Pending => "still joining".to_owned(),
        NodeStanding::CutOff { why: CutOff::Broken { cause }, .. } | NodeStanding::Error { cause } => {
            format!("in a swarm but cannot work ({cause})")
        }
        NodeStanding::CutOff { why: CutOff::Removed, .. } => {
            "not in the swarm: it was removed and does not know it".to_owned()
        }
        NodeStanding::CutOff { why: CutOff::Expired, .. } => {
            "in a swarm whose managers refuse it: its certificate has expired".to_owned()
        }
        NodeStanding::Foreign { .. } => "in another swarm".to_owned(),
        NodeStanding::Unplaced { cause, .. } if cause.is_empty() => {
            "in a swarm whose managers do not answer".to_owned()
        }
        NodeStanding::Unplaced { cause, .. } => format!("in a swarm whose managers do not answer ({cause})"),

        NodeStanding::Locked => "locked: it waits for its unlock key".to_owned(),
        NodeStanding::Unknown(Unknown::Unreachable) => {
            membership.obstacles.get(&node.name).map_or("not reached", |obstacle| obstacle.state()).to_owned()
        }
        NodeStanding::Unknown(Unknown::Absent) => {
            "reachable, but has no engine, only the files of a swarm on its disk".to_owned()
        }
        NodeStanding::Unknown(Unknown::Stopped) => "reachable, but its engine is stopped".to_owned(),
        NodeStanding::Unknown(Unknown::Silent { cause }) => {
            format!("reachable, but its engine does not answer ({cause})")
        }
        NodeStanding::Unknown(Unknown::Unmounted(unmounted)) => {
            format!("reachable, but its engine's data disk is not mounted at {}", unmounted.at.display())
        }
        NodeStanding::Unknown(Unknown::LeftBehind(folder)) => {
            format!("in no swarm, but the files of one are in {}", folder.display())
        }
    };
    Missing { name: node.name.clone(), why }
}

/// What to do about the nodes if no manager answers for the swarm. Nodes with the same problem share one sentence.
fn remedies(inventory: &Inventory, membership: &Membership) -> String {
    let mut alike: Vec<(&NodeName, Vec<&str>)> = Vec::new();
    let kind = |node: &NodeName| remedy_like(node, "", membership);
    for node in &inventory.nodes {
        match alike.iter_mut().find(|(other, _)| kind(other) == kind(&node.name)) {
            Some((_, names)) => names.push(&node.name.0),
            None => alike.push((&node.name, vec![&node.name.0])),
        }
    }
    if alike.len() > 1 {
        // Nodes outside a swarm need no help: `skep up` lets them join when the other nodes work again.
        alike.retain(|(node, _)| *membership.standing(node) != NodeStanding::Outside);
    }
    let remedies = alike.iter().map(|(node, names)| remedy_like(node, &names.join(", "), membership));
    remedies.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests;
