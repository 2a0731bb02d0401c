//! The state of a host's data disks and listed devices.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::inspection::nfs::declared::{self, Declared};
use super::read::mount_table;
use crate::devices::{self, LIST};
use crate::host::mounts::Row;
use crate::host::{Host, text};
use crate::resource::disk::OURS;

/// What is plugged into a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hardware {
    /// The disks that it mounts at boot, without those of the system.
    pub disks: Vec<DataDisk>,
    /// The listed devices that are not connected.
    pub missing: Vec<PathBuf>,
    /// Those that were connected again since a container got them.
    pub replugged: Vec<PathBuf>,
}

/// A disk that a host should mount.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataDisk {
    /// Its mount point.
    pub at: PathBuf,
    /// Whether skep has written its unit.
    pub is_own: bool,
    /// Its state.
    pub state: DiskState,
}

/// The state of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskState {
    /// It is mounted as it should be.
    Mounted,
    /// It should take writes and does not, or its file system has errors.
    ReadOnly,
    /// It is not mounted.
    Missing,
}

impl Hardware {
    pub(super) fn read(host: &Host) -> Self {
        let declared: Vec<_> = declared::read(host).into_iter().filter(is_data_disk).collect();
        let table = if declared.is_empty() { Vec::new() } else { mount_table(host, "self") };
        let disk = |declared: Declared| {
            let at = std::fs::canonicalize(host.path(&declared.at)).unwrap_or(declared.at.clone());
            let is_stopped = |option: &String| {
                ["emergency_ro", "shutdown"].contains(&option.as_str())
                    || option == "ro" && !declared.has("ro")
            };
            let state = match table.iter().rfind(|row| row.at == at || row.at == declared.at) {
                None => DiskState::Missing,
                Some(row) if row.info.options.iter().any(is_stopped) || has_errors(row, host) => {
                    DiskState::ReadOnly
                }
                Some(_) => DiskState::Mounted,
            };
            DataDisk { is_own: text(host, &declared.by).starts_with(OURS), at: declared.at, state }
        };
        Self {
            disks: declared.into_iter().map(disk).collect(),
            missing: text(host, LIST)
                .lines()
                .filter(|path| !host.path(path).exists())
                .map(PathBuf::from)
                .collect(),
            replugged: devices::stale(host).into_iter().map(|(_, path)| path).collect(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Many kernels stop all writes to ext4 after an error, and still list it as `rw`. A check of the file system resets the count.
fn has_errors(row: &Row, host: &Host) -> bool {
    let device = std::fs::read_link(host.path(format!("/sys/dev/block/{}", row.device))).unwrap_or_default();
    let count = text(
        host,
        &format!("/sys/fs/ext4/{}/errors_count", device.file_name().unwrap_or_default().display()),
    );
    count.trim().parse::<u64>().is_ok_and(|count| count > 0)
}

fn is_data_disk(declared: &Declared) -> bool {
    let is_disk = ["/dev/", "UUID=", "LABEL=", "PARTUUID=", "PARTLABEL="]
        .iter()
        .any(|start| declared.source.starts_with(start));
    let is_systems = declared.at.parent().is_none()
        || ["/boot", "/efi", "/media/boot"].iter().any(|top| declared.at.starts_with(top));
    is_disk && !is_systems && !declared.has("noauto") && !declared.has("x-systemd.automount")
}
