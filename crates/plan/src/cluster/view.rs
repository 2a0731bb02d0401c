//! Everything a plan is made from.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::OnceLock;

use jiff::Timestamp;
use skep_agent::host::Fault;
use skep_inventory::model::{Inventory, Node, NodeName};

use super::membership::Membership;
use super::open_hosts::PasswordLogin;
use super::{Finding, Host, Obstacles};
use crate::cluster::revisions::FileState;

/// Everything a plan is made from: the inventory, the state of the hosts, and what the user allowed for this run.
#[derive(Debug, Clone)]
pub struct ClusterView<'a> {
    /// What the user wants.
    pub inventory: &'a Inventory,
    /// The state of each node that answered.
    pub hosts: &'a BTreeMap<NodeName, Host>,
    /// Nodes that refuse the login like freshly flashed ones, and may get a first login.
    pub fresh: &'a BTreeSet<NodeName>,
    /// Nodes that may still have the password of their image, because this run could not replace it, with the reason.
    pub owed: &'a BTreeMap<NodeName, Fault>,
    /// Members of the swarm that did not answer at first, and may have been booting.
    pub missed_members: &'a BTreeSet<NodeName>,
    /// What this computer knows of earlier runs.
    pub history: &'a LocalHistory,
    /// What the user said on the command line.
    pub choices: Choices,
    /// The run's ID, which hooks can read.
    pub run: &'a str,
    /// The obstacles of the nodes that are not in `hosts`.
    pub obstacles: &'a Obstacles,
    /// The nodes that a password has opened, and not a key.
    pub password_logins: &'a BTreeMap<NodeName, PasswordLogin>,
    /// Empty at first; see [`ClusterView::membership`].
    pub membership: OnceLock<Membership>,
}

impl<'a> ClusterView<'a> {
    /// Which swarm is ours, and how each node relates to it. It is computed once.
    pub fn membership(&self) -> &Membership {
        self.membership.get_or_init(|| Membership::of(self))
    }

    /// The manager that answers for our swarm.
    pub fn manager(&self) -> Option<NodeName> {
        self.membership().ours.as_ref().map(|swarm| swarm.via.clone())
    }

    /// Nodes that may be changed, in the order of the inventory.
    pub fn chosen(&self) -> impl Iterator<Item = &'a Node> {
        self.inventory.nodes.iter().filter(|node| self.choices.includes(&node.name))
    }

    /// Nodes that answered, in the order of the inventory.
    pub fn seen(&self) -> impl Iterator<Item = (&'a Node, &'a Host)> {
        self.inventory.nodes.iter().filter_map(|node| Some((node, self.hosts.get(&node.name)?)))
    }
}

/// What this computer knows of the inventory file and of earlier runs. Each part is only read if a plan depends on it.
#[derive(Debug, Clone, Default)]
pub struct LocalHistory {
    /// The state of the inventory file. None if it is not a plain file.
    pub file: Option<FileState>,
    /// The nodes that this file had in earlier runs.
    pub nodes: BTreeSet<NodeName>,
    /// The names that this file gave the swarm in earlier runs.
    pub names: BTreeSet<String>,
    /// The labels of the members that earlier runs removed, by node ID.
    pub removed: BTreeMap<String, BTreeMap<String, String>>,
    /// The time and the file of the newest backup.
    pub backup: Option<(Timestamp, PathBuf)>,
}

/// What the user said on the command line that a plan depends on.
#[derive(Debug, Clone, Default)]
pub struct Choices {
    /// The nodes to change. None means all.
    pub limit: Option<BTreeSet<NodeName>>,
    /// The ID of a swarm that skep did not make, but should take over.
    pub adopt: Option<String>,
    /// Nodes that are not in a swarm, according to the user. skep cannot check this.
    pub assume_new: BTreeSet<NodeName>,
    /// Whether an engine may be replaced by one of another source, or by an older one.
    pub replace_engine: bool,
    /// Whether skep may reboot hosts that need it.
    pub reboot: bool,
    /// Whether hosts that were copied from one card get new IDs and names.
    pub repair_clones: bool,
    /// Whether the inventory counts even if it looks like an old copy.
    pub trust_inventory: bool,
    /// Whether a new machine does without the volumes of the one that it replaces.
    pub no_restore: bool,
    /// Whether only the hosts are set up, because a backup of the swarm is restored on them afterwards.
    pub hosts_only: bool,
    /// The blank disks that may be formatted, each as `NODE:MOUNT-POINT`.
    pub format: BTreeSet<String>,
    /// Whether a service of the stacks may still write when the swarm starts its successor. None if they were not read.
    pub has_slow_writer: Option<bool>,
}

impl Choices {
    /// Whether a finding is about the whole swarm, or about a node that may be changed.
    pub fn concerns(&self, finding: &Finding) -> bool {
        finding.nodes.is_empty() || finding.nodes.iter().any(|node| self.includes(node))
    }

    /// Whether a node may be changed.
    pub fn includes(&self, node: &NodeName) -> bool {
        self.limit.as_ref().is_none_or(|limit| limit.contains(node))
    }
}
