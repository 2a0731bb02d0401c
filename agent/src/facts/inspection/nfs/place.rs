//! Checks a directory that is exported or is a mount point, and the file system that it is on. File systems of other
//! computers are not touched.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::super::path::{End, follow};
use crate::host::Host;
use crate::host::mounts::{Row, covering};

/// A directory, and the file system that it is on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InspectedPath {
    /// The directory as it was asked for.
    pub path: PathBuf,
    /// Its real path, after all links.
    pub real: PathBuf,
    /// What is there.
    pub found: Found,
    /// The users and groups that own its entries. Only read for a directory that should be shared.
    pub owners: BTreeSet<(u32, u32)>,
    /// The mount that it is on. None if the mount table cannot be read.
    pub on: Option<Row>,
}

/// What is at a place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Found {
    /// Nothing.
    Absent,
    /// A directory.
    Directory {
        /// Permission bits.
        mode: u32,
        /// Owner.
        uid: u32,
        /// Group.
        gid: u32,
        /// Whether it has entries.
        filled: bool,
    },
    /// Something other than a directory.
    Other,
    /// On a file system that another computer or a program serves. It is not touched.
    Remote,
    /// It could not be read, for this reason.
    Failed(String),
}

/// Checks a place, unless that may mean to wait for another computer.
pub(super) fn look(host: &Host, path: &Path, table: &[Row]) -> InspectedPath {
    let (real, end) = follow(host, table, path);
    let found = match end {
        End::Directory => directory(host, &real),
        End::Other => Found::Other,
        End::Absent => Found::Absent,
        End::Remote => Found::Remote,
        End::Failed(why) => Found::Failed(why),
    };
    let on = covering(table, &real).cloned();
    InspectedPath { path: path.to_owned(), real, found, owners: BTreeSet::new(), on }
}

/// The users and groups that own the entries of a directory. If there are very many entries, the first are enough.
pub(super) fn owners(host: &Host, directory: &Path) -> BTreeSet<(u32, u32)> {
    const MAX_ENTRIES: usize = 1000;
    let entries = fs::read_dir(host.path(directory)).into_iter().flatten().flatten();
    // `lost+found` belongs to the file system itself.
    let entries = entries.filter(|entry| entry.file_name() != "lost+found").take(MAX_ENTRIES);
    entries.filter_map(|entry| entry.metadata().ok()).map(|there| (there.uid(), there.gid())).collect()
}

fn directory(host: &Host, path: &Path) -> Found {
    let path = host.path(path);
    let looked = fs::symlink_metadata(&path).and_then(|there| {
        let filled = fs::read_dir(&path)?.next().is_some();
        let mode = there.permissions().mode() & 0o7777;
        Ok(Found::Directory { mode, uid: there.uid(), gid: there.gid(), filled })
    });
    looked.unwrap_or_else(|error| Found::Failed(error.to_string()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::host::mounts::rows;

    fn table() -> Vec<Row> {
        rows(
            "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n\
             30 22 8:2 / /srv/disc rw - ext4 /dev/sdb1 rw\n\
             40 22 0:50 / /mnt/far rw - nfs4 10.0.0.1:/x rw\n\
             41 22 0:51 / /mnt/auto rw - autofs systemd-1 rw\n\
             42 22 0:52 / /mnt/key rw - fuse.sshfs desk: rw\n\
             43 22 8:3 / /mnt/stick rw - fuseblk /dev/sdc1 rw\n",
        )
        .collect()
    }

    #[test]
    fn only_what_is_this_computers_own_is_looked_at() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        for directory in ["srv/disc/full", "srv/empty", "mnt/far/deep", "mnt/auto", "mnt/key", "mnt/stick"] {
            fs::create_dir_all(root.path().join(directory)).unwrap();
        }
        fs::write(root.path().join("srv/disc/full/file"), "").unwrap();
        fs::write(root.path().join("srv/file"), "").unwrap();
        for (target, link) in [
            ("/mnt/far/deep", "srv/away"),
            ("disc/../disc/full", "srv/here"),
            ("loop", "srv/loop"),
            ("/nowhere", "srv/gone"),
        ] {
            symlink(target, root.path().join(link)).unwrap();
        }
        let kind = |found: &Found| match found {
            Found::Directory { filled: true, .. } => "filled",
            Found::Directory { .. } => "empty",
            Found::Absent => "absent",
            Found::Other => "other",
            Found::Remote => "remote",
            Found::Failed(_) => "failed",
        };
        for (path, real, found, on) in [
            ("/srv/disc/full", "/srv/disc/full", "filled", "/srv/disc"),
            ("/srv/here", "/srv/disc/full", "filled", "/srv/disc"),
            ("/srv/empty", "/srv/empty", "empty", "/"),
            ("/srv/file", "/srv/file", "other", "/"),
            ("/srv/none/deeper", "/srv/none/deeper", "absent", "/"),
            ("/srv/gone", "/nowhere", "absent", "/"),
            ("/srv/loop", "/srv/loop", "failed", "/"),
            ("/srv/away", "/mnt/far/deep", "remote", "/mnt/far"),
            ("/srv/away/more", "/mnt/far/deep/more", "remote", "/mnt/far"),
            ("/mnt/far", "/mnt/far", "remote", "/mnt/far"),
            ("/mnt/auto", "/mnt/auto", "remote", "/mnt/auto"),
            ("/mnt/key", "/mnt/key", "remote", "/mnt/key"),
            ("/mnt/stick", "/mnt/stick", "empty", "/mnt/stick"),
        ] {
            let place = look(&host, Path::new(path), &table());
            let on_point = place.on.as_ref().map(|row| row.at.display().to_string());
            assert_eq!(
                (place.real.display().to_string().as_str(), kind(&place.found), on_point.as_deref()),
                (real, found, Some(on)),
                "{path}"
            );
        }
    }
}
