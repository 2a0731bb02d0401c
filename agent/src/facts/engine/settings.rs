//! How an engine runs, according to itself. No plan depends on this, but an audit checks it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::answers::{list, string, texts};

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

/// The host itself. Every engine lists these networks as insecure registries.
const LOOPBACK: [&str; 2] = ["127.0.0.0/8", "::1/128"];

/// Reads the settings from the answer to `/info`.
pub(super) fn settings(info: &Value) -> Settings {
    Settings {
        root: string(info, "/DockerRootDir"),
        storage: list(&info["DriverStatus"])
            .filter_map(|pair| Some((pair[0].as_str()?.to_owned(), pair[1].as_str()?.to_owned())))
            .collect(),
        cgroup_driver: string(info, "/CgroupDriver"),
        log_driver: string(info, "/LoggingDriver"),
        security: texts(&info["SecurityOptions"]),
        warnings: texts(&info["Warnings"]),
        insecure_registries: insecure(&info["RegistryConfig"]),
    }
}

fn insecure(registries: &Value) -> Vec<String> {
    let networks = list(&registries["InsecureRegistryCIDRs"]).filter_map(Value::as_str);
    let networks = networks.filter(|network| !LOOPBACK.contains(network)).map(str::to_owned);
    let hosts = registries["IndexConfigs"].as_object().into_iter().flatten();
    let hosts = hosts.filter(|(_, registry)| registry["Secure"] == false).map(|(host, _)| host.clone());
    networks.chain(hosts).collect()
}
