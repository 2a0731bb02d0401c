//! How an engine runs, according to itself.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_docker::Info;

/// How an engine runs, from `GET /info`. What the engine does not report is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// Its data directory.
    pub root: String,
    /// What its storage driver reports: `Backing Filesystem` is `extfs`, `Supports d_type` is `true`.
    pub storage: BTreeMap<String, String>,
    /// What limits its containers: `systemd`, `cgroupfs` or `none`.
    pub cgroup_driver: String,
    /// The default log driver of its containers: `json-file`.
    pub log_driver: String,
    /// Its security options: `name=seccomp,profile=default`.
    pub security: Vec<String>,
    /// Its own warnings.
    pub warnings: Vec<String>,
    /// Registries and networks that it uses without verified TLS, except those of the host itself.
    pub insecure_registries: Vec<String>,
}

impl Settings {
    /// Whether it keeps its images in containerd.
    pub fn has_containerd_store(&self) -> bool {
        self.storage.values().any(|value| Info::names_containerd_store(value))
    }
}

/// The host itself. Every engine lists these networks as insecure registries.
const LOOPBACK: [&str; 2] = ["127.0.0.0/8", "::1/128"];

/// Reads the settings from the answer to `/info`.
pub(super) fn settings(info: Info<'_>) -> Settings {
    let insecure = info.insecure_registries().filter(|network| !LOOPBACK.contains(network));
    Settings {
        root: info.root().to_owned(),
        storage: info.storage().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        cgroup_driver: info.cgroup_driver().to_owned(),
        log_driver: info.log_driver().to_owned(),
        security: info.security().map(str::to_owned).collect(),
        warnings: info.warnings().map(str::to_owned).collect(),
        insecure_registries: insecure.map(str::to_owned).collect(),
    }
}
