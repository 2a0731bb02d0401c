//! Compares the root file system with the disk that it is on.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::host::space::Space;
use crate::host::{Host, mounts};

/// The unit of sizes below `/sys/block`, whatever the disk has.
const SECTOR: u64 = 512;

const GIB: u64 = 1 << 30;

/// A larger file system does not come from an image, so somebody has chosen its size.
const LARGEST_IMAGE: u64 = 16 * GIB;

/// With one of these files, the owner of an Armbian image has asked for a smaller file system.
const OWNERS_CHOICES: [&str; 2] = ["/root/.no_rootfs_resize", "/root/.rootfs_resize"];

/// A root file system that still has the size of its image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmallRoot {
    /// The kernel's name of its device: `mmcblk0p1`.
    pub device: String,
    /// The kernel's name of the disk and the number of the partition. None if the device is not a partition.
    pub partition: Option<(String, u64)>,
    /// Its size in bytes.
    pub size: u64,
    /// The size that it can reach without moving another partition, in bytes.
    pub room: u64,
}

impl SmallRoot {
    /// Returns None if the file system fills its room, or is not on a disk.
    pub(crate) fn read(host: &Host) -> Option<Self> {
        if OWNERS_CHOICES.iter().any(|path| host.path(path).exists()) {
            return None;
        }
        Self::on(&root_device(host)?, Space::of(&host.path("/")).ok()?.size)
    }

    /// `device` is its folder below `/sys/devices`.
    fn on(device: &Path, size: u64) -> Option<Self> {
        let name = |path: &Path| Some(path.file_name()?.to_string_lossy().into_owned());
        let (partition, sectors) = match number(device, "partition") {
            Some(partition) => (Some((name(device.parent()?)?, partition)), sectors_until_next(device)?),
            None => (None, number(device, "size")?),
        };
        let room = sectors * SECTOR;
        let is_small = size < LARGEST_IMAGE && size < room / 4 * 3 && room - size > GIB;
        is_small.then_some(Self { device: name(device)?, partition, size, room })
    }
}

/// The folder below `/sys/devices` of the device that the root file system is on.
fn root_device(host: &Host) -> Option<PathBuf> {
    let table = mounts::table(host);
    let row = mounts::covering(&table, Path::new("/"))?;
    // The number of btrfs is not that of a disk, and the source may be `/dev/root`.
    let name = Path::new(&row.info.source).file_name()?.to_string_lossy();
    let paths = [format!("/sys/dev/block/{}", row.device), format!("/sys/class/block/{name}")];
    paths.iter().find_map(|path| fs::canonicalize(host.path(path)).ok())
}

/// The sectors from the start of a partition to the next one, or to the end of the disk.
fn sectors_until_next(partition: &Path) -> Option<u64> {
    let disk = partition.parent()?;
    let start = number(partition, "start")?;
    let starts = fs::read_dir(disk).ok()?.flatten().filter_map(|entry| number(&entry.path(), "start"));
    let end = starts.filter(|other| *other > start).min().or_else(|| number(disk, "size"))?;
    end.checked_sub(start)
}

fn number(folder: &Path, file: &str) -> Option<u64> {
    fs::read_to_string(folder.join(file)).ok()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::host;

    #[test]
    fn the_device_is_found_by_its_number_or_its_name() {
        for (mount, device) in [
            ("179:2 / / rw - ext4 /dev/root rw", Some("sys/dev/block/179:2")),
            ("0:25 /@ / rw - btrfs /dev/sda2 rw", Some("sys/class/block/sda2")),
            ("0:40 / / rw - overlay overlay rw", None),
        ] {
            let (root, host) = host(&[
                ("proc/self/mountinfo", &format!("21 1 {mount}\n")),
                ("sys/dev/block/179:2/size", ""),
                ("sys/class/block/sda2/size", ""),
            ]);
            assert_eq!(root_device(&host), device.map(|path| root.path().join(path)), "{mount}");
        }
    }

    #[test]
    fn only_an_image_with_much_room_behind_it_is_small() {
        let sectors = |gib: u64| (gib * GIB / SECTOR).to_string();
        for (size, disk, next, room) in [
            (2, 33, None, Some(32)),
            (31, 33, None, None),
            (2, 4, None, None),
            (100, 1001, None, None),
            (8, 65, Some(9), None),
            (2, 65, Some(9), Some(8)),
        ] {
            let (_root, host) = host(&[
                ("mmcblk0/size", &sectors(disk)),
                ("mmcblk0/mmcblk0p1/start", "0"),
                ("mmcblk0/mmcblk0p2/start", &sectors(1)),
                ("mmcblk0/mmcblk0p2/partition", "2\n"),
                ("mmcblk0/mmcblk0p3/start", &next.map(sectors).unwrap_or_default()),
            ]);
            let expected = room.map(|room| SmallRoot {
                device: "mmcblk0p2".to_owned(),
                partition: Some(("mmcblk0".to_owned(), 2)),
                size: size * GIB,
                room: room * GIB,
            });
            assert_eq!(
                SmallRoot::on(&host.path("/mmcblk0/mmcblk0p2"), size * GIB),
                expected,
                "{size} of {disk}"
            );
        }
    }
}
