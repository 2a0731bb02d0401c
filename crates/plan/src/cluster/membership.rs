//! Finds out which swarm is ours, and how each node relates to it.
//!
//! Only swarm IDs and node IDs decide this. Hostnames do not count, because boards share them, and neither does a
//! command that failed. A node that skep knows nothing about is [`NodeStanding::Unknown`]. skep makes no swarm while there
//! is such a node.

mod stale_members;
mod standing;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use skep_agent::facts::SwarmNode;
use skep_agent::facts::engine::Cluster;
use skep_agent::facts::unmounted::Unmounted;
use skep_docker::{Availability, MemberRole, MemberState, Reachability};
use skep_inventory::model::{Inventory, NodeName, Role};
use standing::{
    addresses, cut_off, has_other_root, hidden, is_made_of, managed, others, split, standing, without_leader,
};

use super::quorum::Managers;
use crate::cluster::on_disk::OnDisk;
use crate::cluster::{
    AVAILABILITY_LABEL, ClusterView, Finding, Host, Obstacles, SWARM_LABEL, labelled_name, leaderless,
};

/// Which swarm is ours, and how each node of the inventory relates to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Membership {
    /// Our swarm. None if none of its managers answers for it.
    pub ours: Option<OurSwarm>,
    /// Other swarms that hosts of the inventory manage.
    pub others: Vec<Other>,
    /// How each node of the inventory relates to our swarm.
    pub standings: BTreeMap<NodeName, NodeStanding>,
    /// What the files of a host say, for hosts that are neither outside nor working members.
    pub(crate) on_disk: BTreeMap<NodeName, OnDisk>,
    /// Managers that answer for a swarm with the ID of ours, but name another leader.
    pub(crate) split: Vec<NodeName>,
    /// The IP addresses of each host that answered. They distinguish it from other hosts.
    pub(crate) addresses: BTreeMap<NodeName, Vec<String>>,
    /// The hostname of each host that answered. Hosts may share one.
    pub(crate) hostnames: BTreeMap<NodeName, String>,
    /// The obstacles of the hosts that are [`Unknown::Unreachable`].
    pub(crate) obstacles: Obstacles,
    /// The managers of the inventory that have an obstacle.
    pub(crate) blocked_managers: Vec<NodeName>,
    /// What is wrong on hosts themselves. It explains all else that is wrong with them.
    pub(crate) causes: BTreeMap<NodeName, Finding>,
}

/// Our swarm as one of its managers knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OurSwarm {
    /// The manager that reported this. skep asks it to change the swarm.
    pub via: NodeName,
    /// The swarm and its options.
    pub cluster: Cluster,
    /// Its members.
    pub nodes: Vec<SwarmNode>,
    /// Whether skep is about to take it over: it has no [`SWARM_LABEL`] yet, and the user named its ID.
    pub adopted: bool,
}

impl OurSwarm {
    /// The name that the swarm has, if the inventory gives it another one.
    pub fn old_name(&self, inventory: &Inventory) -> Option<&String> {
        self.cluster.labels.get(SWARM_LABEL).filter(|name| **name != inventory.name)
    }
}

/// A swarm that is not ours.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Other {
    /// Its ID.
    pub id: String,
    /// The inventory that it belongs to, if skep made or adopted it.
    pub label: Option<String>,
}

/// How a node relates to our swarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeStanding {
    /// It is in no swarm.
    Outside,
    /// It is a member of our swarm.
    Member {
        /// Its node ID.
        node_id: String,
        /// Its real role: whether it takes part in the managers' decisions. The role on record may differ.
        role: Role,
        /// Whether the managers see it as ready.
        ready: bool,
    },
    /// It is joining a swarm in the background.
    Pending,
    /// It was a member of our swarm. It has to leave and join again.
    CutOff {
        /// Its old node ID.
        node_id: String,
        /// Why our swarm does not accept it.
        why: CutOff,
    },
    /// It is a member of another swarm, or our swarm has removed it.
    Foreign {
        /// The ID of that swarm, if it is known. Only managers know it.
        cluster: Option<String>,
        /// Its node ID there.
        node_id: String,
        /// Addresses (`IP:port`) of that swarm's managers.
        managers: Vec<String>,
    },
    /// It is a member of a swarm, but no manager answers, so it is not known which swarm.
    Unplaced {
        /// Its node ID there.
        node_id: String,
        /// The error message of the engine. May be empty.
        cause: String,
        /// Addresses (`IP:port`) of that swarm's managers.
        managers: Vec<String>,
    },
    /// It is a member of a swarm, but swarm mode does not work on it, for example because its certificate has expired.
    Error {
        /// The error message of the engine.
        cause: String,
    },
    /// It is a manager that waits for its unlock key.
    Locked,
    /// It is not known whether it is in a swarm.
    Unknown(Unknown),
}

/// Why our swarm does not accept one of its members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CutOff {
    /// Its record was removed.
    Removed,
    /// Its certificate has expired.
    Expired,
    /// Swarm mode does not work on it, although the swarm has a leader. This happens after an interrupted join.
    Broken {
        /// The error message of the engine.
        cause: String,
    },
}

/// Why it is not known whether a node is in a swarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unknown {
    /// The host was not reached, or has an [`Obstacle`](crate::cluster::Obstacle).
    Unreachable,
    /// It has no engine, but the files of a swarm on its disk.
    Absent,
    /// Its engine does not run, but has the files of a swarm on its disk.
    Stopped,
    /// Its engine runs, but does not answer.
    Silent {
        /// The reason.
        cause: String,
    },
    /// The disk with its engine's data is not mounted.
    Unmounted(Unmounted),
    /// Its engine is in no swarm, but this folder outside the engine's data has the files of one.
    LeftBehind(PathBuf),
}

/// The ID of our swarm. None if none of its managers answers for it. skep changes no other swarm.
pub fn ours(view: &ClusterView<'_>) -> Option<String> {
    view.membership().ours.as_ref().map(|roster| roster.cluster.id.clone())
}

/// The nodes of the inventory that are managers of our swarm.
pub fn managers(view: &ClusterView<'_>) -> BTreeSet<NodeName> {
    let standings = view.membership().standings.iter();
    let managers = standings
        .filter(|(_, standing)| matches!(standing, NodeStanding::Member { role: Role::Manager, .. }));
    managers.map(|(name, _)| name.clone()).collect()
}

impl Membership {
    /// Derives the membership from the facts of the hosts that answered. The swarm that the user wants to take over
    /// counts as ours, although it has no label yet.
    pub(super) fn of(view: &ClusterView<'_>) -> Self {
        let inventory = view.inventory;
        let managed = managed(view);
        let is_ours = |cluster: &Cluster| {
            cluster.labels.get(SWARM_LABEL) == Some(&inventory.name)
                || view.choices.adopt.as_ref() == Some(&cluster.id)
        };
        // The name is only a label. If the user has changed it, the members still show which swarm is meant.
        let renamed = managed.iter().filter(|(_, cluster)| is_made_of(view, cluster));
        let ours = managed.iter().filter(|(_, cluster)| is_ours(cluster)).chain(renamed).find_map(
            |(via, cluster)| {
                let nodes = cluster.nodes.clone().ok()?;
                let adopted = !cluster.labels.contains_key(SWARM_LABEL);
                Some(OurSwarm { via: (*via).clone(), cluster: (*cluster).clone(), nodes, adopted })
            },
        );
        let others = others(&managed, ours.as_ref());
        let mut on_disk = BTreeMap::new();
        let mut standings = BTreeMap::new();
        for name in inventory.nodes.iter().map(|node| &node.name) {
            let Some(host) = view.hosts.get(name) else {
                standings.insert(name.clone(), NodeStanding::Unknown(Unknown::Unreachable));
                continue;
            };
            let mut standing = standing(&host.facts.engine, &managed, ours.as_ref());
            if standing == NodeStanding::Outside {
                // The user may know that the files are not needed in the other folder.
                let unwanted = |unknown: &Unknown| {
                    matches!(unknown, Unknown::LeftBehind(_)) && view.choices.assume_new.contains(name)
                };
                let hidden = hidden(&host.facts).filter(|unknown| !unwanted(unknown));
                standing = hidden.map_or(standing, NodeStanding::Unknown);
            }
            if let (NodeStanding::Member { node_id, role, ready }, Some(roster)) = (&standing, &ours)
                && let Some(cause) = why_broken(view, host, roster, *role, *ready)
            {
                let why = CutOff::Broken { cause: cause.to_owned() };
                standing = NodeStanding::CutOff { node_id: node_id.clone(), why };
            }
            if !matches!(standing, NodeStanding::Outside | NodeStanding::Member { .. })
                && let Some(files) = OnDisk::read(host)
            {
                standing = cut_off(&files, standing, ours.as_ref());
                // A manager that has started without a quorum is `Pending` too, because it looks for the others.
                if standing == NodeStanding::Pending && files.manager && ours.is_none() {
                    standing = without_leader(&host.facts.engine, &files);
                }
                // It has joined another swarm in the past, and looks for the managers of that one.
                if standing == NodeStanding::Pending
                    && ours.as_ref().is_some_and(|it| it.cluster.id != files.swarm)
                {
                    let managers = host.facts.swarm_files.managers.values().cloned().collect();
                    standing = NodeStanding::Foreign {
                        cluster: Some(files.swarm.clone()),
                        node_id: files.node_id.clone(),
                        managers,
                    };
                }
                on_disk.insert(name.clone(), files);
            }
            // Without a certificate, the node has never been a member of any swarm.
            if let NodeStanding::Error { cause } = &standing
                && ours.is_some()
                && !on_disk.contains_key(name)
            {
                let why = CutOff::Broken { cause: cause.clone() };
                standing = NodeStanding::CutOff { node_id: String::new(), why };
            }
            standings.insert(name.clone(), standing);
        }
        let split = split(&managed, ours.as_ref());
        let addresses = view.hosts.iter().map(|(name, host)| (name.clone(), addresses(host))).collect();
        let hostnames = view
            .hosts
            .iter()
            .map(|(name, host)| (name.clone(), host.facts.system.hostname.clone()))
            .collect();
        let obstacles = view.obstacles.clone();
        let managers = inventory.managers().map(|node| node.name.clone());
        let blocked_managers = managers.filter(|name| obstacles.contains_key(name)).collect();
        let causes = BTreeMap::new();
        let all = Self {
            ours,
            others,
            standings,
            on_disk,
            split,
            addresses,
            hostnames,
            obstacles,
            blocked_managers,
            causes,
        };
        Self { causes: all.find_causes(view), ..all }
    }

    /// The members of our swarm. Empty if no manager answers.
    pub fn records(&self) -> std::slice::Iter<'_, SwarmNode> {
        self.ours.as_ref().map(|swarm| swarm.nodes.iter()).unwrap_or_default()
    }

    /// How many managers our swarm has, and how many of them answer.
    pub fn managers(&self) -> Managers {
        let count =
            |which: &dyn Fn(&SwarmNode) -> bool| self.records().filter(|record| which(record)).count();
        Managers { total: count(&is_manager), reachable: count(&|record| self.answers(record)) }
    }

    /// How a node of the inventory relates to our swarm.
    pub fn standing(&self, name: &NodeName) -> &NodeStanding {
        const UNREACHABLE: NodeStanding = NodeStanding::Unknown(Unknown::Unreachable);
        self.standings.get(name).unwrap_or(&UNREACHABLE)
    }

    /// The inventory name of a member. The node ID that a host reports decides this, else the label of the member.
    pub fn name_of(&self, member: &SwarmNode) -> Option<&NodeName> {
        let by_id = self.standings.iter().find(
            |(_, standing)| matches!(standing, NodeStanding::Member { node_id, .. } if *node_id == member.id),
        );
        // A host that cannot work for a cause of its own still has the certificate of its membership.
        let by_files = || {
            self.causes.keys().find(|name| self.on_disk.get(*name).is_some_and(|it| it.node_id == member.id))
        };
        by_id.map(|(name, _)| name).or_else(by_files).or_else(|| {
            let label = labelled_name(member)?;
            let (name, standing) = self.standings.iter().find(|(name, _)| name.0 == *label)?;
            // The label counts only if the host or its engine is off. A host that answers reports its own node ID.
            matches!(standing, NodeStanding::Unknown(_)).then_some(name)
        })
    }

    /// Whether a member is a manager that answers. The other managers must reach it. If it is a host that skep reached,
    /// its engine must have answered skep too, because the other managers take a while to notice that an engine is
    /// gone.
    pub fn answers(&self, record: &SwarmNode) -> bool {
        let is_mute = |name| matches!(self.standing(name), NodeStanding::Unknown(unknown) if *unknown != Unknown::Unreachable);
        can_vote(record, self.records().as_slice())
            && !self.is_ghost(record)
            && !self.name_of(record).is_some_and(is_mute)
    }

    /// Nodes whose engine is in a swarm, but whose managers do not see them as working, or have no leader. This passes
    /// if a manager has just joined, left or become the leader. It lasts if the nodes cannot reach each other.
    pub fn unsettled_nodes(&self) -> Vec<NodeName> {
        let at_rest = |standing: &NodeStanding| match standing {
            NodeStanding::Member { node_id, ready, .. } => {
                let settled = |record: &SwarmNode| {
                    !role_differs(record) && (!is_manager(record) || is_reachable(record))
                };
                *ready && self.by_id(node_id).is_none_or(settled)
            }
            NodeStanding::Pending
            | NodeStanding::Unplaced { .. }
            | NodeStanding::Unknown(Unknown::Silent { .. })
            | NodeStanding::CutOff { why: CutOff::Broken { .. }, .. } => false,
            _ => true,
        };
        let unsettled_nodes =
            self.standings.iter().filter(|(name, standing)| !at_rest(standing) || self.split.contains(name));
        unsettled_nodes.map(|(name, _)| name.clone()).collect()
    }

    /// Whether a member has a problem that may pass: its role is just changing, or its engine tries again. If the
    /// problem lasts, the member has to join again, or its engine has to be restarted.
    pub fn is_unsettled(&self) -> bool {
        let tries = |standing: &NodeStanding| {
            matches!(
                standing,
                NodeStanding::CutOff { why: CutOff::Broken { .. }, .. }
                    | NodeStanding::Unplaced { .. }
                    | NodeStanding::Member { ready: false, .. }
            )
        };
        self.records().any(role_differs) || self.standings.values().any(tries)
    }

    /// Whether skep has drained a member and has yet to make it available again, as after a shutdown.
    pub fn has_drained_members(&self) -> bool {
        self.records().any(|record| record.labels.contains_key(AVAILABILITY_LABEL))
    }

    /// The record of a node of the inventory. None if the node is not a member.
    pub fn record(&self, name: &NodeName) -> Option<&SwarmNode> {
        let NodeStanding::Member { node_id, .. } = self.standing(name) else { return None };
        self.by_id(node_id)
    }

    /// The record of a node of the inventory, also if the node is off or its engine does not run.
    pub(crate) fn named(&self, name: &NodeName) -> Option<&SwarmNode> {
        self.records().find(|record| self.name_of(record) == Some(name))
    }

    /// The record with this node ID.
    pub(crate) fn by_id(&self, node_id: &str) -> Option<&SwarmNode> {
        self.records().find(|record| record.id == node_id)
    }
}

/// Why a member does not work, although its engine and the managers' records agree.
fn why_broken(
    view: &ClusterView<'_>,
    host: &Host,
    roster: &OurSwarm,
    role: Role,
    ready: bool,
) -> Option<&'static str> {
    if !ready && has_other_root(view, host, roster) {
        return Some("it trusts another root certificate than the managers");
    }
    let is_mute = role == Role::Manager && leaderless::takes_no_part(host, view.hosts.get(&roster.via));
    is_mute.then_some("it lost power while it became a manager, and takes no part since")
}

/// Whether a member takes part in the managers' decisions and counts for their quorum. The role on record only says
/// what it should be. The two differ after a demotion or a join has failed.
pub fn is_manager(node: &SwarmNode) -> bool {
    node.reachability.is_some()
}

/// The role that a member really has; see [`is_manager`].
pub fn role(node: &SwarmNode) -> Role {
    if is_manager(node) { Role::Manager } else { Role::Worker }
}

/// Whether a member's role on record differs from its real role. While a role changes, this passes within seconds. If
/// it lasts, only a new join helps. After a promotion, a node without a raft log would take part in decisions, and then
/// engines panic.
pub fn role_differs(node: &SwarmNode) -> bool {
    (node.role == MemberRole::Manager) != is_manager(node)
}

/// The labels and the availability that a member keeps when it joins again. While skep drains a member, a label stores
/// its availability.
pub fn kept(node: &SwarmNode) -> (BTreeMap<String, String>, Availability) {
    let mut labels = node.labels.clone();
    let availability =
        labels.remove(AVAILABILITY_LABEL).map_or(node.availability, |word| Availability::read(&word));
    (labels, availability)
}

/// Whether a manager answers, as the other managers see it.
pub fn is_reachable(node: &SwarmNode) -> bool {
    node.reachability == Some(Reachability::Reachable)
}

/// Whether a member votes, according to the records alone. Docker calls the old record of a manager reachable if the host has
/// joined again, because the new manager answers at its address (moby/moby#34722).
pub fn can_vote(node: &SwarmNode, records: &[SwarmNode]) -> bool {
    let is_successor = |other: &SwarmNode| is_manager(other) && is_ready(other) && other.addr == node.addr;
    is_reachable(node) && (is_ready(node) || !records.iter().any(is_successor))
}

/// Sorts members that give up their role or leave: workers, then managers that do not answer, because they only raise the
/// quorum, and the leader last. Otherwise the next one may lead and step down too, before the workers have found it. The
/// swarm then takes them for down, and moves their tasks.
pub(crate) fn turn_to_go(node: &SwarmNode) -> impl Ord + use<> {
    (is_manager(node), is_reachable(node), node.leader)
}

/// Whether a member works.
pub fn is_ready(node: &SwarmNode) -> bool {
    node.state == MemberState::Ready
}

#[cfg(test)]
mod tests;
