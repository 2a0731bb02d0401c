//! What is plugged into a node: its keys `disks` and `devices`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::located_value::Spot;

/// The node label that says that a node lists a device. See [`label`].
pub const LABEL: &str = "skep.device.";

/// A data disk.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Disk")]
pub struct DiskKeys {
    /// Its name in `/dev/disk/by-id`, or `UUID=…`. `skep node hardware` lists them.
    #[schemars(required)]
    pub id: Option<Spot<String>>,
    /// The file system that it gets if it is blank, after a question. Default: it must have one.
    pub format: Option<Format>,
}

/// A file system that skep can make.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// The usual one.
    Ext4,
    /// skep installs xfsprogs for it.
    Xfs,
    /// skep installs btrfs-progs for it.
    Btrfs,
}

impl Format {
    /// The package with its mkfs.
    pub fn package(self) -> &'static str {
        match self {
            Self::Ext4 => "e2fsprogs",
            Self::Xfs => "xfsprogs",
            Self::Btrfs => "btrfs-progs",
        }
    }

    /// Its name for mkfs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ext4 => "ext4",
            Self::Xfs => "xfs",
            Self::Btrfs => "btrfs",
        }
    }
}

/// The disks and devices of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Hardware {
    /// Disks by their mount points.
    pub disks: BTreeMap<PathBuf, Disk>,
    /// The paths of devices, or of folders of them, by their names.
    pub devices: BTreeMap<String, PathBuf>,
}

/// A data disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Disk {
    /// Its name in `/dev/disk/by-id`, a path, or `UUID=…`.
    pub id: String,
    /// The file system that it may get.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<Format>,
}

/// The label of the nodes that list this path. It does not have the device's name, so another name stops no task.
pub fn label(path: &Path) -> String {
    let below = path.trim_prefix("/dev").to_string_lossy();
    LABEL.to_owned() + &below.replace(|c: char| !c.is_ascii_alphanumeric() && !"_.".contains(c), "-")
}

/// Whether only one program can use a device: it is a serial line.
pub fn is_exclusive(path: &Path) -> bool {
    path.starts_with("/dev/serial") || path.to_string_lossy().starts_with("/dev/tty")
}
