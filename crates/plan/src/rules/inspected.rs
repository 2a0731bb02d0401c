//! A host with what was read from it.

use std::net::IpAddr;

use skep_agent::facts::{Facts, Inspection, Interface};
use skep_agent::resource::Key;
use skep_inventory::model::{Inventory, Node, Role, Share, ShareMount};
use skep_inventory::sharing;

use crate::cluster::{Finding, Host};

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

    /// The interface that has an address.
    pub fn interface_with(&self, address: IpAddr) -> Option<&'a Interface> {
        self.facts().network.iter().find(|interface| interface.has(address))
    }

    /// Whether the inventory makes the node a manager.
    pub fn is_manager(&self) -> bool {
        self.node.role == Role::Manager
    }

    /// The shares that this node serves.
    pub fn serves(&self) -> impl Iterator<Item = &'a Share> {
        sharing::served(self.inventory, &self.node.name)
    }

    /// Why the state of a resource is not known.
    pub fn unread(&self, key: &Key) -> Option<Finding> {
        self.host.observed.get(key)?.as_ref().err().map(Finding::unread)
    }

    /// The time in milliseconds since 1970 by this computer's clock, because the host's own clock may be wrong.
    pub fn now_ms(&self) -> i64 {
        self.facts().clock.unix_ms - self.host.clock_offset_ms
    }

    /// The shares that this node mounts.
    pub fn mounts(&self) -> impl Iterator<Item = (&'a Share, &'a ShareMount)> {
        sharing::mounts(self.inventory, &self.node.name)
    }
}
