//! Engines that systemd is starting. They are not stopped, and a second start does not help.

use skep_base::words::list;
use skep_inventory::model::NodeName;

use super::{ClusterView, Finding};

/// What the engine of a node does, such as `is starting`. None if it runs, is stopped, or has another cause.
pub(super) fn state(view: &ClusterView<'_>, node: &NodeName) -> Option<String> {
    let host = view.hosts.get(node)?;
    let is_starting = host.engine().is_none() && host.unit("docker.service")?.active == "activating";
    if !is_starting || view.membership().causes.contains_key(node) {
        return None;
    }
    let missing = host.facts.own_mounts.units.iter().filter(|mount| !mount.mounted);
    let points = Vec::from_iter(missing.map(|mount| mount.at.display()));
    Some(if points.is_empty() {
        "is starting".to_owned()
    } else {
        format!("waits for the share at {}", list(&points))
    })
}

pub(super) fn finding(view: &ClusterView<'_>, node: &NodeName) -> Option<Finding> {
    let help = format!("wait two minutes; on {node}, `systemctl list-jobs` shows what it waits for");
    Some(Finding::of(node, format!("the engine of {node} {}", state(view, node)?), help))
}
