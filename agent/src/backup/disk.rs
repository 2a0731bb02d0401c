//! Recognises the folder of a volume by its disk: after the disk was carried to a new machine, or while it is away.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::sys::statvfs::statvfs;
use nix::unistd::{AccessFlags, access};

use super::engine::LocalEngine;
use super::files::has_files_outside;
use super::folders::is_folder;
use super::{Entry, Presence, Settings, State};
use crate::host::Fault;

/// The path itself if it exists, else the nearest folder above it that does.
pub(super) fn nearest(path: &Path) -> &Path {
    path.ancestors().find(|one| one.exists()).unwrap_or(path)
}

/// What the file system of a path has in its own header, so that it is the same on each machine. musl has only 32 bits of it.
fn file_system(path: &Path) -> Option<String> {
    Some(format!("{:08x}", statvfs(nearest(path)).ok()?.filesystem_id() & 0xffff_ffff))
}

/// What identifies this very folder. A copy of it has another ID.
pub(super) fn copy_id(path: &Path) -> Option<String> {
    Some(format!("{}-{}", file_system(path)?, path.metadata().ok()?.ino()))
}

/// Whether a path leads to another file system than the one that had the folder with this ID.
pub(super) fn has_changed(path: &Path, copy: &str) -> bool {
    file_system(path).is_some_and(|now| !copy.starts_with(&now))
}

/// Where the files of a volume, folder or share belong, also if they are not there.
pub(super) fn place(engine: LocalEngine<'_>, settings: &Settings, name: &str) -> Result<PathBuf, Fault> {
    match settings.shares.get(name) {
        Some(path) => Ok(path.clone()),
        None if is_folder(name) => Ok(name.into()),
        None => Ok(engine.folder()?.join(name).join("_data")),
    }
}

/// Looks for the awaited volumes on the disks of this machine. Returns the names of those that it has.
pub(super) fn find_awaited(
    engine: LocalEngine<'_>,
    settings: &Settings,
    state: &State,
) -> Vec<(String, Option<String>)> {
    let awaited = state.volumes.iter().filter(|(_, entry)| entry.presence == Presence::Awaited);
    let found = |name: &String, entry: &Entry| {
        let left_out = entry.left_out.as_deref().unwrap_or_default();
        let path = place(engine, settings, name).ok().filter(|path| has_files_outside(path, left_out))?;
        Some((name.clone(), copy_id(&path)))
    };
    awaited.filter_map(|(name, entry)| found(name, entry)).collect()
}

/// Fails unless a restore could make this path. Returns the folder that is on its disk.
pub(super) fn check_writable(path: &Path) -> Result<&Path, Fault> {
    const HELP: &str = "connect and mount its disk; `skep status` shows disks that are missing";
    if let Some(link) = path.ancestors().skip(1).find(|one| one.is_symlink() && !one.exists()) {
        return Err(Fault::new(link.display(), "it is a link to a folder that does not exist").help(HELP));
    }
    let folder = nearest(path);
    match access(folder, AccessFlags::W_OK) {
        Ok(()) => Ok(folder),
        Err(_) => Err(Fault::new(folder.display(), "its disk is not mounted, or is read-only").help(HELP)),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_folder_keeps_its_id_under_another_name_and_a_copy_does_not() {
        let root = tempfile::tempdir().unwrap();
        let [first, second, third] = ["a", "b", "c"].map(|name| root.path().join(name));
        [&first, &second].iter().for_each(|path| fs::create_dir(path).unwrap());
        let id = copy_id(&first).unwrap();
        fs::rename(&first, &third).unwrap();
        assert_eq!(
            [&first, &second, &third].map(|path| copy_id(path) == Some(id.clone())),
            [false, false, true]
        );
        assert!(!has_changed(&first, &id) && has_changed(&first, "another-1"));
    }

    #[test]
    fn a_link_to_a_disk_that_is_away_is_named() {
        let root = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink(root.path().join("away"), root.path().join("link")).unwrap();
        assert!(check_writable(&root.path().join("link/db")).unwrap_err().cause.contains("is a link"));
        assert_eq!(check_writable(&root.path().join("new/db")), Ok(root.path()));
    }
}
