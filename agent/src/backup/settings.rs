//! What one node copies, and where to.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::folders::{interval_for, is_folder, rule_for};
use super::peers::Peer;
use super::places::repository_parts;
use crate::host::{Fault, Host};

/// The file `settings.json`. It is written together with the program that reads it, so it has no version.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The node's name in the inventory.
    pub node: String,
    /// The folder with the repositories of all nodes, as restic writes it.
    pub target: String,
    /// For SFTP: the arguments of `ssh` that name the server.
    pub server: String,
    /// Whether a timer starts the backups.
    pub is_scheduled: bool,
    /// The arguments of `restic forget` that say what stays.
    pub keep: Vec<String>,
    /// How long containers may be frozen, in seconds.
    pub longest_freeze: u64,
    /// The volumes that are not copied as usual.
    pub volumes: BTreeMap<String, Mode>,
    /// The folders that the node shares, by their names among the volumes.
    pub shares: BTreeMap<String, PathBuf>,
    /// A slow hash of the password and the credentials.
    pub secrets: String,
    /// The targets after the first one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further: Vec<Target>,
    /// The service in which the `before` command of a volume runs, if the inventory names one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub dumping: BTreeMap<String, String>,
    /// The paths of `files` in chosen folders. skep places them before a new machine gets its backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub placed: Vec<PathBuf>,
    /// All nodes, if a target is `nodes`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<Peer>,
    /// The seconds between two copies for each rule, or 0 for once a night. Empty if no rule has `every`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub every: BTreeMap<String, u64>,
}

/// A place with repositories.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// Its folder, as restic writes it.
    pub folder: String,
    /// For SFTP: the arguments of `ssh` that name the server.
    pub server: String,
}

/// How a volume is copied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// Its containers are frozen for the last pass.
    Freeze,
    /// Its containers keep running.
    Live,
    /// It is not copied.
    Skip,
    /// This command runs first, in a container that uses the volume. The containers keep running.
    Before(String),
    /// It is not copied, and its loss does not matter.
    Cache,
}

impl Mode {
    pub(super) fn is_skipped(&self) -> bool {
        matches!(self, Self::Skip | Self::Cache)
    }
}

impl Settings {
    pub(super) fn read(host: &Host, folder: &str) -> Result<Self, Fault> {
        let path = format!("{folder}/settings.json");
        let bytes = host.read(&path)?.unwrap_or_default();
        serde_json::from_slice(&bytes).map_err(|error| Fault::new(path, error).help("run `skep up`"))
    }

    /// How this volume is copied. A folder may be huge, so it is only copied if it has a rule.
    pub fn mode(&self, volume: &str) -> &Mode {
        rule_for(&self.volumes, volume).unwrap_or(if is_folder(volume) { &Mode::Skip } else { &Mode::Freeze })
    }

    pub(super) fn interval(&self, volume: &str) -> Option<u64> {
        interval_for(&self.every, volume)
    }

    /// Whether further targets get their snapshots from the first one. Such copies share no data with snapshots that were made
    /// directly, so a home without `every` and `nodes` is spared a second upload. restic has only one login for two buckets.
    pub(super) fn copies_onward(&self) -> bool {
        (!self.every.is_empty() || !self.peers.is_empty()) && !self.target.starts_with("s3:")
    }

    /// All targets, in the order of the inventory.
    pub(super) fn targets(&self) -> Vec<Target> {
        [vec![Target { folder: self.target.clone(), server: self.server.clone() }], self.further.clone()]
            .concat()
    }

    /// The address of a repository, by its [name](super::places::repository_name).
    pub fn repository(&self, name: &str) -> String {
        let (node, target) = repository_parts(name);
        format!("{}/{node}", self.targets().get(target).map_or("", |target| &target.folder))
    }
}
