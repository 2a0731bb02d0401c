//! What backups and restores do with folders.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::host::Fault;
use crate::host::platform::sync_file_system;
use crate::host::space::Space;

/// What a restore leaves free, so that the engine and the swarm keep working.
const RESERVE: u64 = 200 << 20;

/// The paths in a folder. Empty if it cannot be read.
pub(super) fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

/// Counts the regular files below a folder, until it has found `enough`.
pub(super) fn count_files(folder: &Path, enough: u64) -> u64 {
    let (mut folders, mut count) = (vec![folder.to_owned()], 0);
    while let Some(folder) = folders.pop().filter(|_| count < enough) {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => folders.push(entry.path()),
                Ok(kind) if kind.is_file() => count += 1,
                _ => {}
            }
        }
    }
    count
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
        .help("make room; `skep volume ls` lists old copies"))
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
}
