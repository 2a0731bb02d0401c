//! A host with what was read from it.

use crate::cluster::Host;
use crate::facts::{Facts, Inspection};
use crate::inventory::model::{Inventory, Node, Role, Share};
use crate::inventory::sharing;

/// One node that answered.
#[derive(Debug, Clone, Copy)]
pub struct InspectedHost<'a> {
    /// What the user wants of all nodes.
    pub inventory: &'a Inventory,
    /// What the inventory says about this node.
    pub node: &'a Node,
    /// What was read from the host.
    pub host: &'a Host,
    /// What only an audit reads.
    pub inspection: &'a Inspection,
}

impl<'a> InspectedHost<'a> {
    /// The facts of the host.
    pub fn facts(&self) -> &'a Facts {
        &self.host.facts
    }

    /// Whether the inventory makes the node a manager.
    pub fn is_manager(&self) -> bool {
        self.node.role == Role::Manager
    }

    /// The shares that this node serves.
    pub fn serves(&self) -> impl Iterator<Item = &'a Share> {
        sharing::served(self.inventory, &self.node.name)
    }

    /// The shares that this node mounts.
    pub fn mounts(&self) -> impl Iterator<Item = &'a Share> {
        let name = &self.node.name;
        self.inventory
            .shares
            .iter()
            .filter(move |share| share.mount.as_ref().is_some_and(|mount| mount.on.contains(name)))
    }
}
