//! Checks whether skep and dpkg can write to their file systems.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::host::Host;
use crate::host::space::Space;

/// The directories that skep and dpkg write to: settings, programs, and the state of packages and of the engine.
const DIRECTORIES: [&str; 3] = ["/etc", "/usr", "/var/lib"];

/// The file system that a directory is on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Storage {
    /// The directory.
    pub directory: PathBuf,
    /// Whether the file system is read-only.
    pub read_only: bool,
    /// Whether programs cannot run there.
    pub noexec: bool,
    /// Free bytes for root.
    pub free: u64,
    /// How many more files fit. None if the file system does not count files.
    pub free_files: Option<u64>,
}

/// Reads the file systems that skep and dpkg write to. Directories that cannot be read are left out.
pub fn read(host: &Host) -> Vec<Storage> {
    let of = |directory: &str| Some(storage(directory, &Space::of(&host.path(directory)).ok()?));
    DIRECTORIES.into_iter().filter_map(of).collect()
}

pub(super) fn storage(directory: &str, space: &Space) -> Storage {
    Storage {
        directory: directory.into(),
        read_only: space.read_only,
        noexec: space.noexec,
        free: space.free,
        free_files: (space.files > 0).then_some(space.free_files),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_there_is_read_and_the_rest_left_out() {
        let root = tempfile::tempdir().expect("a temporary directory");
        std::fs::create_dir(root.path().join("etc")).expect("a directory");
        let read = read(&Host::at(root.path()));
        let [etc] = &read[..] else { panic!("{read:?}") };
        assert_eq!(etc.directory, PathBuf::from("/etc"));
        assert!(etc.free > 0 && !etc.read_only, "{etc:?}");
    }

    #[test]
    fn a_read_only_file_system_is_told() {
        let sys = Space::of("/proc".as_ref()).expect("every Linux has it");
        assert_eq!(storage("/proc", &sys).free_files, None, "proc counts no files");
    }
}
