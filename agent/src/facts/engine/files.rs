//! Reads an engine's membership in a swarm from its files, even if the engine is stopped.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_docker::member_file::known_managers;

use super::log::{self, LogEnd};
use crate::facts::engine::{Engine, SwarmState};
use crate::host::space::Space;
use crate::host::{Host, engine_data, text};
use crate::resource::file::sha256;

/// The storage drivers of the classic image store.
pub const CLASSIC_DRIVERS: [&str; 5] = ["overlay2", "fuse-overlayfs", "btrfs", "zfs", "vfs"];
const ROOT_CERTIFICATE: &str = "certificates/swarm-root-ca.crt";

/// What an engine's files say about its membership in a swarm.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SwarmFiles {
    /// The engine's data directory, or the one that it will use when it starts. None if its options do not show it.
    pub root: Option<PathBuf>,
    /// Free bytes for the engine on the disk with its data. None if that is not known.
    pub free: Option<u64>,
    /// SHA-256 of the root certificate that the node trusts. None outside a swarm.
    pub trusts: Option<String>,
    /// The node's certificate as PEM. It names the swarm, the node and the node's role.
    pub certificate: String,
    /// `IP:port` that the node advertises.
    pub address: String,
    /// `IP:port` of the manager through which the node joined. None if the engine has been restarted since.
    pub joined_through: Option<String>,
    /// Whether a manager needs its unlock key at each start.
    pub locked: bool,
    /// The end of a manager's log.
    pub log: Option<LogEnd>,
    /// The state of a swarm in a directory that the engine does not use.
    pub left_behind: Option<PathBuf>,
    /// Whether the data directory has files of a classic storage driver. They make engine 29 choose the classic store.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_classic_store: bool,
    /// Whether containerd has layers of images. Its store can be in use beside old files of the classic one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_containerd_images: bool,
    /// `IP:port` of the managers that the node knows, by their node IDs.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub managers: BTreeMap<String, String>,
}

impl SwarmFiles {
    /// The engine's data directory, or the usual one if it is not known.
    pub fn data_directory(&self) -> &Path {
        self.root.as_deref().unwrap_or(engine_data::DEFAULT_DATA_ROOT.as_ref())
    }

    /// Reads the files. A running engine reports where its data are.
    pub(in crate::facts) fn read(host: &Host, engine: &Engine) -> Self {
        let places = engine_data::states(host);
        let running = match engine {
            Engine::Running(running) => Some(running),
            _ => None,
        };
        let root = match running {
            Some(running) if !running.settings.root.is_empty() => Some(running.settings.root.clone().into()),
            _ => engine_data::roots(host).and_then(|roots| roots.last().cloned()),
        };
        let data = root.as_deref().unwrap_or(engine_data::DEFAULT_DATA_ROOT.as_ref());
        let has_files = |driver| {
            std::fs::read_dir(host.path(data.join(driver))).is_ok_and(|mut all| all.next().is_some())
        };
        // The engine does not count the files of vfs.
        let has_classic_store = CLASSIC_DRIVERS.into_iter().filter(|driver| *driver != "vfs").any(has_files);
        let has_containerd_images = has_containerd_images(host);
        let free = free(host, data);
        let own = root.iter().map(|root| root.join("swarm")).find(|place| places.contains(place));
        let is_out = running.is_some_and(|running| running.swarm.state == SwarmState::Inactive);
        let left_behind =
            (own.is_none() || is_out).then(|| places.into_iter().find(|place| Some(place) != own.as_ref()));
        let left_behind = left_behind.flatten();
        let of_any_engine =
            Self { root, free, has_classic_store, has_containerd_images, left_behind, ..Self::default() };
        let Some(state) = own.filter(|_| !is_out) else { return of_any_engine };
        let key = text(host, &inside(&state, "certificates/swarm-node.key"));
        let own: Value =
            serde_json::from_str(&text(host, &inside(&state, "docker-state.json"))).unwrap_or_default();
        let address = |name: &str| own[name].as_str().unwrap_or_default().to_owned();
        let has_joined_since =
            running.is_some_and(|running| joined_since(host, &state, running.started_unix_ms));
        Self {
            trusts: host
                .read(state.join(ROOT_CERTIFICATE))
                .ok()
                .flatten()
                .map(|pem| sha256(pem.trim_ascii())),
            address: address("AdvertiseAddr"),
            certificate: text(host, &inside(&state, "certificates/swarm-node.crt")),
            joined_through: has_joined_since
                .then(|| address("RemoteAddr"))
                .filter(|address| !address.is_empty()),
            locked: is_encrypted(&key),
            managers: known_managers(&text(host, &inside(&state, "state.json"))),
            log: log::end(&host.path(state.join("raft/wal-v3-encrypted"))),
            ..of_any_engine
        }
    }
}

/// Each snapshotter has a folder of its own, and the classic store uses none of them.
fn has_containerd_images(host: &Host) -> bool {
    let entries = |folder: PathBuf| std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries(host.path(engine_data::containerd_root(host)))
        .filter(|entry| entry.file_name().to_string_lossy().starts_with("io.containerd.snapshotter."))
        .any(|snapshotter| entries(snapshotter.path().join("snapshots")).next().is_some())
}

/// Free bytes for root on the disk that has, or will have, the state of the swarm.
fn free(host: &Host, root: &Path) -> Option<u64> {
    let disk = root.join("swarm").ancestors().find_map(|path| Space::of(&host.path(path)).ok())?;
    Some(disk.free)
}

fn inside(state: &Path, file: &str) -> String {
    state.join(file).to_string_lossy().into_owned()
}

/// Whether the node joined after its engine started. Until the next start, the engine keeps the address that was used
/// for the join, and also uses it for a promotion.
fn joined_since(host: &Host, state: &Path, started_unix_ms: i64) -> bool {
    let joined = host.metadata(state.join(ROOT_CERTIFICATE)).ok().flatten();
    joined.is_some_and(|joined| started_unix_ms <= MetadataExt::mtime(&joined) * 1000)
}

/// Whether a PEM text contains an encrypted key, in either of the two formats.
fn is_encrypted(key: &str) -> bool {
    key.lines()
        .any(|line| line.contains("BEGIN ENCRYPTED PRIVATE KEY") || line.contains("Proc-Type: 4,ENCRYPTED"))
}
