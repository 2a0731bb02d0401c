//! Finds the inventory if the user names none.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use super::DEFAULT_PATH;

/// The inventory of this folder, or else of the nearest folder above it.
///
/// An inventory can run hooks on this computer. So one above counts only if it belongs to the user or to root.
pub fn nearest() -> PathBuf {
    let here = PathBuf::from(DEFAULT_PATH);
    if here.exists() {
        return here;
    }
    let owners = [0, nix::unistd::geteuid().as_raw()];
    let is_own = |path: &PathBuf| path.metadata().is_ok_and(|file| owners.contains(&file.uid()));
    let depth = std::env::current_dir().map_or(0, |folder| folder.ancestors().count());
    (1..depth).map(|up| PathBuf::from("../".repeat(up) + DEFAULT_PATH)).find(is_own).unwrap_or(here)
}
