//! What skep needs to know about services when it drains a node.

use std::collections::BTreeMap;

/// A service of the swarm.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Service {
    /// Its name.
    pub name: String,
    /// How many of its tasks run, by node ID.
    pub running: BTreeMap<String, usize>,
    /// Whether it is a global service. Each node has its own task of it, which does not move.
    pub global: bool,
    /// Whether its tasks cannot move, because no other node may run them.
    pub pinned: bool,
    /// Volumes that exist on one node only.
    pub volumes: Vec<String>,
}
