//! The files of the cache. A file gets its name only when it is whole, so several runs can share the folder.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::sync::{Arc, Once};
use std::time::{Duration, SystemTime};

use nix::sys::statvfs::{Statvfs, statvfs};
use skep_base::words::size;
use tempfile::{NamedTempFile, TempPath};

use crate::download::content::Content;

const DAY: Duration = Duration::from_hours(24);

/// Files that were not used for this long are removed.
const MOST_AGE: Duration = DAY.saturating_mul(30);

/// Beyond this size, or a tenth of the disk, the files that were not used for longest are removed.
const MOST_BYTES: u64 = 10 << 30;

/// What a download must leave free on the disk.
const RESERVE: u64 = 512 << 20;

/// How the names of files begin that are not whole.
const PARTIAL: &str = "partial-";

pub(in crate::download) struct Folder {
    path: PathBuf,
    trimmed: Once,
}

impl Folder {
    pub(super) fn at(path: PathBuf) -> Self {
        Self { path, trimmed: Once::new() }
    }

    /// None if the cache lacks the file.
    pub(in crate::download) fn open(&self, name: &str) -> Option<Content> {
        let file = File::open(self.path.join(name)).ok()?;
        let _ = file.set_modified(SystemTime::now());
        let length = file.metadata().ok()?.len();
        Some(Content::part(Arc::new(file), 0, length))
    }

    pub(in crate::download) fn remove(&self, name: &str) {
        let _ = fs::remove_file(self.path.join(name));
    }

    /// A new file for `length` bytes. Only the user can read it, because images may be private.
    pub(in crate::download) fn create(&self, length: u64) -> io::Result<NamedTempFile> {
        let create = || {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.path)?;
            let most = MOST_BYTES.min(self.space(Statvfs::blocks)? / 10);
            self.trimmed.call_once(|| self.trim(most));
            match self.space(Statvfs::blocks_available)? {
                free if free < length.saturating_add(RESERVE) => {
                    Err(io::Error::new(io::ErrorKind::StorageFull, format!("only {} are free", size(free))))
                }
                _ => tempfile::Builder::new().prefix(PARTIAL).tempfile_in(&self.path),
            }
        };
        create().map_err(|error| {
            let folder = self.path.display();
            io::Error::new(
                error.kind(),
                format!("cannot write to {folder}: {error}; XDG_CACHE_HOME names another folder"),
            )
        })
    }

    /// These blocks of the folder's disk, in bytes. Their count has 32 bits on macOS.
    fn space<Count: Into<u64>>(&self, blocks: fn(&Statvfs) -> Count) -> nix::Result<u64> {
        statvfs(&self.path).map(|disk| blocks(&disk).into().saturating_mul(disk.fragment_size()))
    }

    /// Gives a whole file its name.
    pub(in crate::download) fn keep(&self, file: &File, path: TempPath, name: &str) -> io::Result<()> {
        file.sync_data()?;
        Ok(path.persist(self.path.join(name))?)
    }

    fn trim(&self, most: u64) {
        let entry = |entry: fs::DirEntry| {
            let metadata = entry.metadata().ok()?;
            let age = metadata.modified().ok()?.elapsed().unwrap_or_default();
            Some((age, entry.file_name().into_string().ok()?, metadata.len()))
        };
        let files = fs::read_dir(&self.path).into_iter().flatten().flatten().filter_map(entry).collect();
        surplus(files, most).iter().for_each(|name| self.remove(name));
    }
}

/// The files to remove, of those with these ages, names and lengths. A file of the last day stays: a run may need it.
fn surplus(mut files: Vec<(Duration, String, u64)>, most: u64) -> Vec<String> {
    files.sort();
    let mut total = 0;
    let is_surplus = |(age, name, length): &(Duration, String, u64)| {
        total += length;
        *age > DAY && (*age > MOST_AGE || total > most || name.starts_with(PARTIAL))
    };
    files.into_iter().filter(is_surplus).map(|(_, name, _)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_files_go_first_and_those_of_today_stay() {
        let files = [
            (0, "new", 60),
            (0, "partial-a", 1),
            (2, "used", 30),
            (3, "partial-b", 1),
            (4, "large", 20),
            (31, "old", 0),
        ];
        let files = files.map(|(days, name, length)| (DAY * days, name.to_owned(), length)).to_vec();
        assert_eq!(surplus(files.clone(), 1000), ["partial-b", "old"]);
        assert_eq!(surplus(files.clone(), 100), ["partial-b", "large", "old"]);
        assert_eq!(surplus(files, 0), ["used", "partial-b", "large", "old"]);
    }
}
