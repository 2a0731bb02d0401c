//! How a board fails while it stays on: its system disk is read-only, full or damaged, or its engine hangs.

use std::fs::{self, File};
use std::io::{ErrorKind, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;
use serde::{Deserialize, Serialize};

use super::fillers::{self, Filler};
use crate::host::mounts::{self, Row};
use crate::host::space::Space;
use crate::host::{Host, engine_data, entries, text};

/// With fewer free bytes, even settings and the state of packages do not fit.
pub const LEAST: u64 = 16 << 20;
/// The same for free inodes.
pub const LEAST_FILES: u64 = 100;
/// skep, dpkg and containerd keep their state below this.
const SYSTEM: &str = "/var/lib";

/// What is wrong with a board. A disk is named by its mount point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Failing {
    /// The disk takes no writes.
    ReadOnly(PathBuf),
    /// It has no room. These are the largest things on it.
    Full(PathBuf, Vec<Filler>),
    /// It has no free inodes. These things have the most files.
    NoInodes(PathBuf, Vec<Filler>),
    /// The engine has a process, but gives no answer at all.
    HungEngine,
    /// The kernel has met errors on the disk.
    Errors(PathBuf),
}

impl Failing {
    /// Whether a disk takes no new files.
    pub fn stops_writes(&self) -> bool {
        matches!(self, Self::ReadOnly(_) | Self::Full(..) | Self::NoInodes(..))
    }
}

/// The worst fault of the system's disk and the engine's.
pub(crate) fn of_disks(host: &Host) -> Option<Failing> {
    let table = mounts::table(host);
    let disks = system_disks(host, &table);
    match disks.iter().find_map(|disk| against_writes(host, disk)) {
        Some(Failing::Full(at, _)) => {
            Some(Failing::Full(at.clone(), fillers::find(host, &at, |one| one.bytes)))
        }
        Some(Failing::NoInodes(at, _)) => {
            Some(Failing::NoInodes(at.clone(), fillers::find(host, &at, |one| one.files)))
        }
        Some(other) => Some(other),
        None => {
            let log = logged_errors(host);
            let is_damaged =
                |disk: &&&Row| has_errors(disk, host) || log.iter().any(|name| is_on(disk, name, host));
            disks.iter().find(is_damaged).map(|disk| Failing::Errors(disk.at.clone()))
        }
    }
}

/// Whether both disks take new files. If not, skep keeps its own in memory.
pub(crate) fn takes_writes(host: &Host) -> bool {
    system_disks(host, &mounts::table(host)).iter().all(|disk| against_writes(host, disk).is_none())
}

fn system_disks<'t>(host: &Host, table: &'t [Row]) -> Vec<&'t Row> {
    let disk = |path: &PathBuf| match fs::canonicalize(host.path(path)) {
        Ok(real) => mounts::covering(table, &real),
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        // A damaged folder must not hide its disk.
        Err(_) => mounts::covering(table, &host.path(path)),
    };
    [SYSTEM.into(), engine_data::root(host)].iter().filter_map(disk).collect()
}

fn against_writes(host: &Host, disk: &Row) -> Option<Failing> {
    let at = disk.at.clone();
    if is_read_only(disk, host) {
        return Some(Failing::ReadOnly(at));
    }
    // A sound disk always answers this.
    let Ok(space) = Space::of(&at) else { return Some(Failing::Errors(at)) };
    if space.size == 0 {
        return None;
    }
    // Most databases do not run as root, so they cannot use its reserve.
    if space.available < LEAST {
        return Some(Failing::Full(at, Vec::new()));
    }
    (space.files > 0 && space.free_files < LEAST_FILES).then_some(Failing::NoInodes(at, Vec::new()))
}

fn is_read_only(disk: &Row, host: &Host) -> bool {
    let has = |word: &str| disk.info.options.iter().any(|option| option == word);
    // The sandbox of `skep serve` has only read-only mounts, and is not root's.
    let is_mounted_so = has("ro") && (nix::unistd::geteuid().is_root() || !has("rw"));
    let refuses_a_file = || {
        tempfile::tempfile_in(&disk.at).is_err_and(|error| {
            error.kind() == ErrorKind::ReadOnlyFilesystem || error.raw_os_error() == Some(nix::libc::EIO)
        })
    };
    is_mounted_so
        || has("emergency_ro")
        || has("shutdown")
        || (!has("ro") && has_errors(disk, host) && refuses_a_file())
}

/// Many kernels stop all writes to ext4 after an error, and still list it as `rw`. A check of the file system resets the count.
pub(crate) fn has_errors(disk: &Row, host: &Host) -> bool {
    let file =
        format!("/sys/fs/ext4/{}/errors_count", device(disk, host).file_name().unwrap_or_default().display());
    text(host, &file).trim().parse::<u64>().is_ok_and(|count| count > 0)
}

/// Such as `…/block/mmcblk0/mmcblk0p1`.
fn device(disk: &Row, host: &Host) -> PathBuf {
    fs::read_link(host.path(format!("/sys/dev/block/{}", disk.device))).unwrap_or_default()
}

fn is_on(disk: &Row, name: &str, host: &Host) -> bool {
    let mut devices = btrfs_devices(disk, host);
    devices.push(host.path(format!("/sys/dev/block/{}", disk.device)));
    devices.iter().any(|device| is_made_of(device, name))
}

/// Whether a folder of sysfs is that of this device, of one of its partitions, or of LVM, LUKS or RAID on top of them.
fn is_made_of(device: &Path, name: &str) -> bool {
    let Ok(device) = fs::canonicalize(device) else { return false };
    device.ancestors().take(2).any(|path| path.ends_with(name))
        || entries(&device.join("slaves")).iter().any(|lower| is_made_of(lower, name))
}

/// The folders in sysfs of all devices of a btrfs. Its mounts have numbers that belong to no device.
fn btrfs_devices(disk: &Row, host: &Host) -> Vec<PathBuf> {
    let Ok(source) = fs::canonicalize(host.path(&disk.info.source)) else { return Vec::new() };
    let systems = entries(&host.path("/sys/fs/btrfs"));
    let mut of_each = systems.iter().map(|system| entries(&system.join("devices")));
    of_each
        .find(|devices| devices.iter().any(|device| device.file_name() == source.file_name()))
        .unwrap_or_default()
}

/// The devices that have failed to read or write since the boot.
fn logged_errors(host: &Host) -> Vec<String> {
    let log = File::options().read(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(host.path("/dev/kmsg"));
    log.map(failed_devices).unwrap_or_default()
}

/// Each read returns one record.
fn failed_devices(mut log: impl Read) -> Vec<String> {
    let mut devices = Vec::new();
    let mut record = [0; 8192];
    loop {
        match log.read(&mut record) {
            Ok(length @ 1..) => {
                devices.extend(failed_device(&String::from_utf8_lossy(&record[..length])).map(str::to_owned))
            }
            // The kernel has overwritten the next record, as it does in a flood of errors.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {}
            Ok(0) | Err(_) => break,
        }
    }
    devices.dedup();
    devices
}

/// Many sound disks refuse a discard.
fn failed_device(record: &str) -> Option<&str> {
    let signs = ["I/O error, dev ", "medium error, dev ", "device offline error, dev "];
    let (_, rest) = signs.into_iter().find_map(|sign| record.split_once(sign))?;
    let (device, request) = rest.split_once(',')?;
    (request.contains("(READ)") || request.contains("(WRITE)")).then_some(device)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_failed_reads_and_writes_count() {
        for (record, device) in [
            ("3,812,5,-;I/O error, dev mmcblk0, sector 8 op 0x0:(READ) flags 0x0", Some("mmcblk0")),
            (
                "3,812,5,-;blk_update_request: critical medium error, dev sda, sector 8 op 0x1:(WRITE) flags 0x0",
                Some("sda"),
            ),
            ("3,812,5,-;device offline error, dev sdb, sector 8 op 0x1:(WRITE) flags 0x0", Some("sdb")),
            ("3,812,5,-;I/O error, dev sda, sector 8 op 0x3:(DISCARD) flags 0x0", None),
            ("3,812,5,-;I/O error, dev sda, sector 8 op 0x9:(WRITE_ZEROES) flags 0x0", None),
        ] {
            assert_eq!(failed_device(record), device);
        }
    }

    #[test]
    fn a_gap_in_the_log_does_not_end_it() {
        struct Gap(Option<ErrorKind>);
        impl Read for Gap {
            fn read(&mut self, _: &mut [u8]) -> std::io::Result<usize> {
                self.0.take().map_or(Ok(0), |kind| Err(kind.into()))
            }
        }
        let log = Gap(Some(ErrorKind::BrokenPipe)).chain(&b"I/O error, dev sda, sector 8 op 0x0:(READ)"[..]);
        assert_eq!(failed_devices(log), ["sda"]);
    }

    #[test]
    fn each_way_of_a_kernel_to_stop_writes_is_known() {
        for (options, is_stopped) in [
            ("rw - ext4 a rw,errors=remount-ro", false),
            ("ro - ext4 a ro", true),
            ("rw - ext4 a rw,emergency_ro", true),
        ] {
            let disk = mounts::rows(&format!("1 0 0:0 / / {options}")).next().unwrap();
            assert_eq!(is_read_only(&disk, &Host::real()), is_stopped, "{options}");
        }
    }

    #[test]
    fn the_devices_below_lvm_and_btrfs_count() {
        let (_root, host) = crate::host::tests::host(&[("/dev/sdb1", "")]);
        for (link, target) in [
            ("/sys/dev/block/254:0", "/sys/devices/dm-0"),
            ("/sys/devices/dm-0/slaves/sda2", "/sys/devices/sda/sda2"),
            ("/sys/fs/btrfs/id/devices/sdb1", "/sys/devices/sdb/sdb1"),
            ("/sys/fs/btrfs/id/devices/sdc", "/sys/devices/sdc"),
        ] {
            fs::create_dir_all(host.path(link).parent().unwrap()).unwrap();
            fs::create_dir_all(host.path(target)).unwrap();
            std::os::unix::fs::symlink(host.path(target), host.path(link)).unwrap();
        }
        let below = |row: &str| {
            let disk = mounts::rows(row).next().unwrap();
            Vec::from_iter(["sda", "sdb", "sdc"].into_iter().filter(|name| is_on(&disk, name, &host)))
        };
        assert_eq!(below("1 0 254:0 / / rw - ext4 /dev/mapper/root rw"), ["sda"]);
        assert_eq!(below("1 0 0:31 / / rw - btrfs /dev/sdb1 rw"), ["sdb", "sdc"]);
    }
}
