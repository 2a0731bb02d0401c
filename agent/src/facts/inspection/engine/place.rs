//! Finds the file system that a directory is on. It only uses the mount table, so it never waits for a dead file
//! server.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::super::path;
use crate::host::Host;
use crate::host::mounts::{Row, covering};

/// The file system that a directory is on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DataDirectory {
    /// The directory as the options name it.
    pub directory: PathBuf,
    /// The mount point of its file system.
    pub point: PathBuf,
    /// The type of its file system: `ext4`. Empty if it is not known.
    pub fstype: String,
    /// The device: `/dev/mmcblk0p1`.
    pub source: String,
}

impl DataDirectory {
    /// Looks up the directory in the mount table. The directory need not exist yet.
    pub(super) fn of(host: &Host, table: &[Row], directory: PathBuf) -> Self {
        let (real, _) = path::follow(host, table, &directory);
        match covering(table, &real).cloned() {
            Some(Row { at, info, .. }) => {
                Self { directory, point: at, fstype: info.fstype, source: info.source }
            }
            None => Self { directory, ..Self::default() },
        }
    }
}

/// Whether a file system is on another machine, or depends on a process.
pub fn is_remote(fstype: &str) -> bool {
    path::is_remote(fstype) || fstype.starts_with("fuse")
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;
    use std::path::Path;

    use super::*;
    use crate::host::mounts::rows;

    const TABLE: &str = "\
22 1 179:2 / / rw - ext4 /dev/mmcblk0p2 rw\n\
30 22 8:1 / /mnt/ssd rw - xfs /dev/sda1 rw\n\
31 22 0:50 / /mnt/nas rw - nfs4 192.168.2.9:/volume rw\n";

    fn on(host: &Host, directory: &str) -> String {
        let place = DataDirectory::of(host, &rows(TABLE).collect::<Vec<_>>(), directory.into());
        assert_eq!(place.directory, Path::new(directory));
        format!("{} {} {}", place.point.display(), place.fstype, place.source)
    }

    #[test]
    fn a_directory_lies_where_its_links_lead() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let host = Host::at(root.path());
        fs::create_dir_all(host.path("/var/lib")).expect("a directory");
        fs::create_dir_all(host.path("/mnt/ssd/docker")).expect("a directory");
        for (link, target) in [
            ("/var/lib/docker", "/mnt/ssd/docker"),
            ("/relative", "var/../mnt/ssd"),
            ("/far", "/mnt/nas/docker"),
            ("/circle", "circle"),
        ] {
            symlink(target, host.path(link)).expect("a link");
        }
        for (directory, expected) in [
            ("/var/lib/containerd", "/ ext4 /dev/mmcblk0p2"),
            ("/var/lib/docker", "/mnt/ssd xfs /dev/sda1"),
            ("/var/lib/docker/swarm", "/mnt/ssd xfs /dev/sda1"),
            ("/relative/x", "/mnt/ssd xfs /dev/sda1"),
            ("/far", "/mnt/nas nfs4 192.168.2.9:/volume"),
            ("/circle", "/ ext4 /dev/mmcblk0p2"),
        ] {
            assert_eq!(on(&host, directory), expected, "{directory}");
        }
        let nothing = DataDirectory::of(&host, &[], "/var/lib/docker".into());
        assert_eq!((nothing.fstype.as_str(), nothing.source.as_str()), ("", ""));
    }

    #[test]
    fn what_is_remote() {
        for (fstype, remote) in
            [("ext4", false), ("nfs4", true), ("fuse.sshfs", true), ("fuseblk", true), ("tmpfs", false)]
        {
            assert_eq!(is_remote(fstype), remote, "{fstype}");
        }
    }
}
