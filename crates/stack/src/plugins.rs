//! Volume plugins that services need and nodes lack.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_docker::{Member, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::placement::eligible;

use super::image::Image;

use super::plan::ServiceChange;

/// A plugin to install before a deploy.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Plugin {
    /// Its name, which is also that of its image.
    pub name: String,
    /// The nodes that get it.
    pub nodes: Vec<NodeName>,
    /// The rights that it wants, as the engine lists them.
    pub rights: Value,
}

impl Plugin {
    /// A plugin whose rights skep has not read, and that no node gets yet.
    pub fn without_rights(name: &str) -> Self {
        Self { name: name.to_owned(), nodes: Vec::new(), rights: Value::Null }
    }

    /// Whether engines can install it. Others are programs, which run beside the engine.
    pub fn is_managed(name: &str) -> bool {
        name.contains('/')
    }
}

/// The volume plugins that changed services need, each with the nodes that may run them and do not have it.
pub fn missing(work: &[ServiceChange], nodes: &[Member]) -> BTreeMap<String, BTreeSet<NodeName>> {
    let mut missing: BTreeMap<String, BTreeSet<NodeName>> = BTreeMap::new();
    for work in work {
        for driver in drivers(&work.spec) {
            let without = eligible(&work.spec, nodes)
                .into_iter()
                .filter(|node| !node.is_down() && !is_among(driver, &node.volume_plugins()));
            let names = without.filter_map(Member::inventory_name);
            let names: BTreeSet<_> = names.map(NodeName::from).collect();
            if !names.is_empty() {
                missing.entry(driver.to_owned()).or_default().extend(names);
            }
        }
    }
    missing
}

pub(super) fn drivers(spec: &Spec) -> impl Iterator<Item = &str> {
    spec.mounts().filter_map(|mount| mount.plugin()).filter(|name| !name.contains("{{"))
}

/// Whether a driver is one of the plugins that a node reports. Engines add the tag `latest` to names without one.
pub(super) fn is_among(driver: &str, plugins: &[&str]) -> bool {
    plugins
        .iter()
        .any(|name| *name == driver || Image::read(name).familiar() == Image::read(driver).familiar())
}

/// Prints the files by which an engine finds plugins that are programs.
pub const SCRIPT: &str =
    "find /run/docker/plugins/ /etc/docker/plugins/ /usr/lib/docker/plugins/ -maxdepth 1 2>/dev/null || true";

/// The names of the plugins in the output of [`SCRIPT`].
pub fn programs(printed: &str) -> BTreeSet<String> {
    let files = printed.lines().filter(|line| line.starts_with('/'));
    files.filter_map(|file| Some(std::path::Path::new(file).file_stem()?.to_str()?.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_docker::NODE_LABEL;

    use super::*;

    #[test]
    fn nodes_without_a_plugin_are_found() {
        let node = |name: &str, plugin: &str| {
            json!({
                "Spec": {"Labels": {NODE_LABEL: name}},
                "Description": {"Engine": {"Plugins": [{"Type": "Volume", "Name": plugin}]}},
            })
        };
        let nodes = [node("n1", "local"), node("n2", "vieux/sshfs:latest"), node("n3", "netshare")];
        let work = |driver: &str| {
            let mount = json!({"Type": "volume", "VolumeOptions": {"DriverConfig": {"Name": driver}}});
            vec![ServiceChange {
                key: "web".into(),
                spec: json!({"TaskTemplate": {"ContainerSpec": {"Mounts": [mount]}}}).into(),
                ..ServiceChange::default()
            }]
        };
        let without = |driver: &str| {
            let missing = missing(&work(driver), &skep_docker::read_all(nodes.to_vec()))
                .remove(driver)
                .unwrap_or_default();
            missing.into_iter().map(|node| node.0).collect::<Vec<_>>()
        };
        assert_eq!(without("vieux/sshfs"), ["n1", "n3"]);
        assert_eq!(without("netshare"), ["n1", "n2"]);
        assert_eq!(without("local"), [""; 0]);
    }
}
