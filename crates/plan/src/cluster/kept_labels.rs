//! The labels of a node that has left the swarm and is still in the inventory. The swarm keeps them for its next join.

use std::collections::BTreeMap;

use skep_agent::backup::folders::labelled_volume;
use skep_inventory::model::NodeName;

use super::ClusterView;
use super::membership::Membership;

/// This and the name of a node are a label of the swarm. Its value is a JSON object.
pub const PREFIX: &str = "skep.left.";

/// The labels of one node.
pub type Labels = BTreeMap<String, String>;

/// The kept labels, by node.
pub fn all(membership: &Membership) -> BTreeMap<NodeName, Labels> {
    let labels = membership.ours.iter().flat_map(|roster| &roster.cluster.labels);
    labels
        .filter_map(|(key, value)| {
            Some((key.strip_prefix(PREFIX)?.into(), serde_json::from_str(value).ok()?))
        })
        .collect()
}

/// The volumes among them, each with its node.
pub fn volumes(view: &ClusterView<'_>) -> BTreeMap<String, NodeName> {
    let own = |(node, labels): (NodeName, Labels)| {
        labels.into_keys().filter_map(move |key| Some((labelled_volume(&key)?, node.clone())))
    };
    all(view.membership())
        .into_iter()
        .filter(|(node, _)| view.inventory.node(node).is_some())
        .flat_map(own)
        .collect()
}
