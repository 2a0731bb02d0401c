//! What one node copies, and where to.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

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
}

impl Settings {
    pub(super) fn read(host: &Host, folder: &str) -> Result<Self, Fault> {
        let path = format!("{folder}/settings.json");
        let bytes = host.read(&path)?.unwrap_or_default();
        serde_json::from_slice(&bytes).map_err(|error| Fault::new(path, error).help("run `skep up`"))
    }

    /// How this volume is copied.
    pub fn mode(&self, volume: &str) -> &Mode {
        self.volumes.get(volume).unwrap_or(&Mode::Freeze)
    }

    /// The repository of a node.
    pub fn repository(&self, node: &str) -> String {
        format!("{}/{node}", self.target)
    }
}
