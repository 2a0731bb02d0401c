//! How much room a file system has.

use std::path::Path;

use nix::sys::statvfs::{FsFlags, statvfs};

use super::platform::NO_PROGRAMS;

/// What statvfs(3) reports, with sizes in bytes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Space {
    pub(crate) size: u64,
    /// Free for root.
    pub(crate) free: u64,
    /// Free for other users.
    pub(crate) available: u64,
    /// How many files fit in all. 0 if the file system does not count files.
    pub(crate) files: u64,
    pub(crate) free_files: u64,
    pub(crate) read_only: bool,
    pub(crate) noexec: bool,
}

impl Space {
    /// Reads the file system that a path is on.
    pub(crate) fn of(path: &Path) -> nix::Result<Self> {
        let stat = statvfs(path)?;
        let bytes = |blocks| wide(blocks).saturating_mul(stat.fragment_size());
        Ok(Self {
            size: bytes(stat.blocks()),
            free: bytes(stat.blocks_free()),
            available: bytes(stat.blocks_available()),
            files: wide(stat.files()),
            free_files: wide(stat.files_free()),
            read_only: stat.flags().contains(FsFlags::ST_RDONLY),
            noexec: stat.flags().intersects(NO_PROGRAMS),
        })
    }
}

/// The counts have 32 bits on macOS.
fn wide(count: impl Into<u64>) -> u64 {
    count.into()
}
