//! Adapters for the nodes and the files of a service.

/// Finds services whose files stay behind when a task moves to another node.
pub mod local_files {

    use serde_json::Value;
    use skep_docker::Spec;
    use skep_stack::local_files as inner;
    pub use skep_stack::local_files::*;

    use crate::adapters::json::chosen_nodes;

    /// The nodes between which the tasks of a service may move.
    pub fn moves_between<'n>(spec: &Value, nodes: &'n [Value]) -> Vec<&'n Value> {
        chosen_nodes(nodes, |members| inner::moves_between(Spec::of(spec), members))
    }

    /// The volumes of a service whose files are on the node itself.
    pub fn local_volumes(spec: &Value) -> impl Iterator<Item = &str> {
        inner::local_volumes(Spec::of(spec))
    }

    /// The paths of the node that a service may write to.
    pub fn written_paths(spec: &Value) -> impl Iterator<Item = &str> {
        inner::written_paths(Spec::of(spec))
    }
}

/// The constraints that keep a service on the node with its volume.
pub mod pins {
    use std::collections::BTreeSet;

    use serde_json::Value;
    use skep_docker::Spec;
    use skep_plan::cluster::volume_labels::Place;
    use skep_stack::pins as inner;
    pub use skep_stack::pins::*;

    use crate::adapters::json::typed;

    /// The volumes that a service is pinned to.
    pub fn of(spec: &Value) -> BTreeSet<String> {
        inner::of(Spec::of(spec))
    }

    /// Pins a service to these volumes. Returns whether that has changed it.
    pub fn add(spec: &mut Value, volumes: &[String]) -> bool {
        inner::add(Spec::of_mut(spec), volumes)
    }

    /// The service as it would be if it were not pinned to these volumes.
    pub fn without(spec: &Value, volumes: &[String]) -> Value {
        inner::without(Spec::of(spec), volumes).json().clone()
    }

    /// What the label of a node says about a volume.
    pub fn place(node: &Value, volume: &str) -> Option<Place> {
        inner::place(&typed(node), volume)
    }
}

/// Finds the nodes that can run a service.
pub mod placement {

    use serde_json::Value;
    use skep_docker::Spec;
    use skep_stack::placement as inner;
    pub use skep_stack::placement::*;

    use crate::adapters::json::{all_typed, chosen_nodes};

    /// The nodes that meet the constraints of a specification and have a platform of its image.
    pub fn eligible<'n>(spec: &Value, nodes: &'n [Value]) -> Vec<&'n Value> {
        chosen_nodes(nodes, |members| inner::eligible(Spec::of(spec), members))
    }

    /// Why no node can run the service, and how to fix it. None if a node can.
    pub fn why_none(spec: &Value, nodes: &[Value]) -> Option<(String, String)> {
        inner::why_none(Spec::of(spec), &all_typed(nodes))
    }
}
