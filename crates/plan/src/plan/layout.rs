//! What the gate needs to know of an inventory. `skep serve` has it in its settings, for updates without a commit.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use skep_agent::backup::folders::rule_for;
use skep_agent::host::failing::Failing;
use skep_docker::Spec;
use skep_inventory::backup::VolumeRule;
use skep_inventory::floating::Floating;
use skep_inventory::model::{Inventory, NodeName};

use crate::cluster::local_files::written_data;

/// Where addresses, disks and files are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Layout {
    /// The floating addresses.
    pub addresses: Vec<Address>,
    /// The mount points of `disks`.
    pub disks: Vec<(NodeName, PathBuf)>,
    /// The paths with the same files on all nodes: shares and placed files.
    pub shared: Vec<PathBuf>,
    /// Whether a volume or folder is a cache. None without backups.
    pub caches: Option<BTreeMap<String, bool>>,
    /// The boards that fail now, as far as they were read.
    #[serde(skip)]
    pub failing: BTreeMap<NodeName, Failing>,
}

/// A floating address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// The address, with the port of its service.
    pub socket: SocketAddrV4,
    /// `tcp` or `udp`.
    pub protocol: String,
    /// The nodes that may hold it.
    pub on: Vec<NodeName>,
}

impl Layout {
    /// That of an inventory.
    pub fn of(inventory: &Inventory) -> Self {
        let address = |it: &Floating| Address {
            socket: it.socket(),
            protocol: it.protocol().to_owned(),
            on: it.on.clone(),
        };
        let disks = inventory
            .hardware
            .iter()
            .flat_map(|(node, has)| has.disks.keys().map(|at| (node.clone(), at.clone())));
        let mounts = inventory.shares.iter().filter_map(|share| Some(share.mount.as_ref()?.at.clone()));
        let rules = inventory.backup.as_ref().map(|backup| backup.volumes.iter());
        Self {
            addresses: inventory.floating.iter().map(address).collect(),
            disks: disks.collect(),
            failing: BTreeMap::new(),
            shared: mounts.chain(inventory.files.iter().map(|placed| placed.to.clone())).collect(),
            caches: rules
                .map(|rules| rules.map(|(name, rule)| (name.clone(), *rule == VolumeRule::Cache)).collect()),
        }
    }

    /// Whether the inventory has `backup`.
    pub fn has_backups(&self) -> bool {
        self.caches.is_some()
    }

    /// Whether a service misses the files of a volume or folder on another node.
    pub fn stays_behind(&self, name: &str) -> bool {
        !self.shared.iter().any(|path| Path::new(name).starts_with(path))
            && self.caches.as_ref().and_then(|rules| rule_for(rules, name)) != Some(&true)
    }

    /// The volumes and folders that a service writes to, and that it would miss on another node.
    pub fn local_data(&self, spec: &Spec) -> BTreeSet<String> {
        // With a template in its name, each task has a volume of its own.
        written_data(spec).filter(|name| self.stays_behind(name) && !name.contains("{{")).collect()
    }

    /// The disk of another node on which a folder belongs. None if this node has such a disk too.
    pub fn missing_disk(&self, folder: &str, node: &str) -> Option<&(NodeName, PathBuf)> {
        let mut disks = self.disks.iter().filter(|(_, at)| Path::new(folder).starts_with(at));
        disks.clone().all(|(own, _)| own.0 != node).then(|| disks.next())?
    }
}
