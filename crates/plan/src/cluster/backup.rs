//! What a backup of a swarm says about itself.

use serde::{Deserialize, Serialize};
use skep_inventory::model::NodeName;

use crate::cluster::Holdings;

/// Version of [`Manifest`]. Raise it if an old skep could not restore the backup.
pub const VERSION: u32 = 1;

/// Where a backup comes from. The state of the swarm itself is beside it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// Version of the backup.
    pub version: u32,
    /// The name of the swarm.
    pub name: String,
    /// The ID of the swarm.
    pub swarm: String,
    /// The manager whose state this is.
    pub node: NodeName,
    /// The address that it advertises. The swarm only works again on a host with this address.
    pub address: String,
    /// The version of its engine. An older engine may be unable to read the state.
    pub engine: String,
    /// When the backup was made, as RFC 3339.
    pub made: String,
    /// What the swarm held.
    pub holds: Holdings,
}
