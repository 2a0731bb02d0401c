//! What nodes and tasks use, in the units that people read.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// What a node uses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeUsage {
    /// Its memory in bytes. Caches count as free.
    pub memory: Portion,
    /// Its local disks, the engine's first.
    pub disks: Vec<Disk>,
    /// The use of all its processors in percent, since the look before. None in a first look.
    pub processor: Option<u8>,
    /// Its hottest sensor, in degrees Celsius.
    pub heat: Option<u64>,
    /// Whether its supply is too weak.
    pub under_voltage: bool,
}

/// A part of a whole.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Portion {
    /// The part.
    pub used: u64,
    /// The whole.
    pub total: u64,
}

/// A local file system.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    /// Its mount point.
    pub path: PathBuf,
    /// Its bytes, without those that are reserved for root, as `df` counts.
    pub bytes: Portion,
    /// Its inodes. Some file systems have none.
    pub inodes: Portion,
}

impl Disk {
    /// How full it is, by its bytes or its inodes.
    pub fn percent(&self) -> u8 {
        self.bytes.percent().max(self.inodes.percent())
    }
}

impl Portion {
    /// The part in percent, rounded up as `df` does. 0 if there is no whole.
    pub fn percent(self) -> u8 {
        let percent = (u128::from(self.used) * 100).div_ceil(self.total.max(1).into());
        u8::try_from(percent.min(100)).unwrap_or(100)
    }
}
