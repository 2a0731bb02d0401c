//! What backups and restores do with folders.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use super::volume::{REPLACED, STAGED};
use crate::host::platform::sync_file_system;
use crate::host::space::Space;
use crate::host::{Fault, entries};

/// What a restore leaves free, so that the engine and the swarm keep working.
const RESERVE: u64 = 200 << 20;

/// Whether a restore has made this path, for data that are not in use.
pub(super) fn is_set_aside(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.ends_with(STAGED) || name.contains(REPLACED)
}

/// The regular files below a folder, or the file itself. Only the path itself may be a link.
pub(crate) fn files_below(path: &Path) -> impl Iterator<Item = (PathBuf, Metadata)> {
    files_outside(path, &[])
}

/// The same without some paths, which are relative to the folder.
pub(super) fn files_outside(
    path: &Path,
    left_out: &[PathBuf],
) -> impl Iterator<Item = (PathBuf, Metadata)> + use<> {
    let mut open = Vec::from_iter(path.canonicalize());
    let left_out: Vec<_> =
        open.iter().flat_map(|real| left_out.iter().map(|inner| real.join(inner))).collect();
    std::iter::from_fn(move || {
        loop {
            let path = open.pop()?;
            match path.symlink_metadata() {
                Ok(file) if file.is_file() => return Some((path, file)),
                Ok(file) if file.is_dir() => open.extend(
                    entries(&path).into_iter().filter(|one| !is_set_aside(one) && !left_out.contains(one)),
                ),
                _ => {}
            }
        }
    })
}

/// Whether a folder has a regular file outside of these relative paths.
pub(super) fn has_files_outside(folder: &Path, left_out: &[PathBuf]) -> bool {
    files_outside(folder, left_out).next().is_some()
}

/// Counts the regular files below a folder, until it has found `enough`.
pub(super) fn count_files(folder: &Path, enough: u64) -> u64 {
    files_below(folder).zip(0..enough).count() as u64
}

/// The room that the files below a folder need. Holes do not count, and hard links count once.
pub(super) fn disk_use(folder: &Path, left_out: &[PathBuf]) -> u64 {
    let mut linked = BTreeSet::new();
    let files =
        files_outside(folder, left_out).filter(|(_, file)| file.nlink() == 1 || linked.insert(file.ino()));
    files.map(|(_, file)| file.len().min(file.blocks() * 512)).sum()
}

/// Whether a path is gone, or was made or changed since this second.
pub(super) fn has_changed_since(path: &Path, time: u64) -> bool {
    path.symlink_metadata()
        .map_or_else(|error| error.kind() == ErrorKind::NotFound, |file| file.ctime().unsigned_abs() >= time)
}

/// Whether that holds for a folder or for anything in it, outside of these relative paths.
pub(super) fn has_changes_since(folder: &Path, left_out: &[PathBuf], time: u64) -> bool {
    let Ok(real) = folder.canonicalize() else { return true };
    let left_out: Vec<_> = left_out.iter().map(|inner| real.join(inner)).collect();
    let mut open = vec![real];
    while let Some(path) = open.pop() {
        let Ok(file) = path.symlink_metadata() else { return true };
        if file.ctime().unsigned_abs() >= time {
            return true;
        }
        if file.is_dir() {
            open.extend(
                entries(&path).into_iter().filter(|one| !is_set_aside(one) && !left_out.contains(one)),
            );
        }
    }
    false
}

/// Makes a folder and those above it, so that containers can enter them. Jobs have the mask 077.
pub(super) fn make_folders(folder: &Path) -> Result<(), Fault> {
    let missing: Vec<_> = folder.ancestors().take_while(|one| !one.exists()).collect();
    let make = |one: &&Path| {
        fs::create_dir(one).and_then(|()| fs::set_permissions(one, Permissions::from_mode(0o755)))
    };
    missing.iter().rev().try_for_each(make).map_err(|error| Fault::new(folder.display(), error))
}

/// Fails unless the disk of a folder has room for so many bytes.
pub(super) fn check_room(folder: &Path, bytes: u64) -> Result<(), Fault> {
    let disk = Space::of(folder).map_err(|error| Fault::new(folder.display(), error))?;
    let (free, needed) = (disk.available, bytes + RESERVE);
    if free >= needed {
        return Ok(());
    }
    let cause = format!("{} MiB are free, but {} MiB are needed", free >> 20, needed >> 20);
    Err(Fault::new(format!("the disk of {}", folder.display()), cause)
        .help("make room; `skep volume rm --old` offers old copies"))
}

/// Removes a folder with all that is in it. Does nothing if there is none.
pub(super) fn remove_all(folder: &Path) -> Result<(), Fault> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(Fault::new(folder.display(), error)),
        _ => Ok(()),
    }
}

/// Renames a file or folder, so that it lasts through a power cut. A folder replaces an empty one.
pub(super) fn rename(from: &Path, to: &Path) -> Result<(), Fault> {
    let sync = |path: &Path| File::open(path.parent().unwrap_or(path))?.sync_all();
    let renamed =
        || -> io::Result<()> { fs::rename(from, to).and_then(|()| sync(to)).and_then(|()| sync(from)) };
    renamed().map_err(|error| Fault::new(to.display(), error))
}

/// Writes all that waits in memory to the disk of a folder.
pub(super) fn sync_disk(folder: &Path) -> Result<(), Fault> {
    let synced = File::open(folder).and_then(sync_file_system);
    synced.map_err(|error| Fault::new(folder.display(), error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_that_does_not_fit_is_refused_and_only_files_count() {
        let folder = tempfile::tempdir().unwrap();
        assert!(check_room(folder.path(), 1 << 60).unwrap_err().cause.contains("MiB are needed"));
        fs::create_dir_all(folder.path().join("a/b")).unwrap();
        std::os::unix::fs::symlink("/etc", folder.path().join("link")).unwrap();
        assert_eq!(count_files(folder.path(), 1), 0);
        fs::write(folder.path().join("a/b/c"), "").unwrap();
        assert_eq!(count_files(folder.path(), u64::MAX), 1);
    }

    #[test]
    fn holes_and_hard_links_need_no_room() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("a"), [1; 8192]).unwrap();
        fs::hard_link(folder.path().join("a"), folder.path().join("b")).unwrap();
        File::create(folder.path().join("holes")).unwrap().set_len(1 << 30).unwrap();
        assert_eq!(disk_use(folder.path(), &[]), 8192);
    }
}
