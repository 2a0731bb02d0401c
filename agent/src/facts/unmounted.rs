//! Finds file systems that the host should mount but has not mounted. Their files are missing now, and files that are
//! written to the mount point end up on another disk.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::inspection::nfs::declared::{self, Declared};
use crate::facts::read::mount_table;
use crate::host::Host;
use crate::host::mounts::Row;

/// A mount point whose file system is not mounted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unmounted {
    /// The mount point.
    pub at: PathBuf,
    /// What should be mounted: `UUID=…`.
    pub source: String,
    /// The place that says so: `/etc/fstab:4`.
    pub by: String,
}

impl Unmounted {
    /// The command that mounts it, and what to do if its disk is gone for good.
    pub fn advice(&self) -> (String, String) {
        let (at, by) = (self.at.display(), &self.by);
        match by.rsplit_once('/').filter(|_| by.ends_with(".mount")) {
            Some((_, unit)) => (
                format!("systemctl start '{unit}'"),
                format!("remove {by} and its entry in `disks`, and run `chattr -i {at}`"),
            ),
            None => (format!("mount {at}"), format!("remove its line from {by}")),
        }
    }
}

/// Compares `/etc/fstab` and the administrator's mount units with what is mounted.
pub(super) fn read(host: &Host) -> Vec<Unmounted> {
    let declared = declared::read(host);
    if declared.is_empty() {
        return Vec::new();
    }
    let table = mount_table(host, "self");
    let missing = declared.into_iter().filter(|declared| is_missing(host, declared, &table));
    missing.map(|Declared { at, source, by, .. }| Unmounted { at, source, by }).collect()
}

fn is_missing(host: &Host, declared: &Declared, table: &[Row]) -> bool {
    let is_mounted = |at: &Path| table.iter().any(|row| row.at == at);
    // An automount point has a mount unit of its own, and mounts its file system on first use.
    let counts = !matches!(declared.fstype.as_str(), "autofs" | "swap");
    let by_link = || std::fs::canonicalize(host.path(&declared.at)).is_ok_and(|real| is_mounted(&real));
    counts && !table.is_empty() && !is_mounted(&declared.at) && !by_link()
}

/// The mount point above `path` whose file system is not mounted.
pub fn above<'u>(unmounted: &'u [Unmounted], path: &Path) -> Option<&'u Unmounted> {
    unmounted.iter().find(|unmounted| path.starts_with(&unmounted.at))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_declared_and_not_mounted_is_found() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let host = Host::at(root.path());
        assert_eq!(read(&host), []);
        let fstab = "UUID=1 / ext4 defaults 0 1\nUUID=2 /srv/ssd ext4 nofail 0 2\nUUID=3 none swap sw 0 0\n\
                     UUID=4 /mnt/here ext4 nofail 0 2\n";
        let mounts = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n23 22 8:2 / /mnt/here rw - ext4 /dev/sdb1 rw\n";
        for (path, text) in [("etc/fstab", fstab), ("proc/self/mountinfo", mounts)] {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            std::fs::write(path, text).expect("a file");
        }
        let unmounted = read(&host);
        let [ssd] = &unmounted[..] else { panic!("{unmounted:?}") };
        assert_eq!((ssd.at.as_path(), ssd.by.as_str()), (Path::new("/srv/ssd"), "/etc/fstab:2"));
        assert_eq!(above(&unmounted, Path::new("/srv/ssd/docker")), Some(ssd));
        assert_eq!(above(&unmounted, Path::new("/srv/ssd2")), None);
    }
}
