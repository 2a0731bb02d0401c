//! What this computer notes about backups: the newest one of each swarm, and which files it has written.
//!
//! It is not an error if the notes cannot be written. Then skep gives less advice, and keeps more files.

use std::fs;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use skep_agent::resource::file::sha256;
use skep_base::atomic;
use skep_inventory::model::Inventory;

use crate::apply::{former_names, state_dir};

/// A file with at most one line.
fn note(kind: &str, subject: &str) -> PathBuf {
    state_dir().join("backups").join(format!("{kind}-{}", subject.replace('/', "_")))
}

fn write(path: &Path, text: &str) {
    let _ = path.parent().map(fs::create_dir_all);
    let _ = atomic::write(path, text, 0o600);
}

/// Notes on this computer where the newest backup of a swarm is.
pub fn saved(swarm: &str, backup: &Path) {
    if let Ok(backup) = fs::canonicalize(backup) {
        write(&note("newest", swarm), &backup.to_string_lossy());
    }
}

/// Notes that this computer has written a backup with this content.
pub fn add_own(content: &[u8]) {
    write(&note("own", &sha256(content)), "");
}

/// Whether this computer has written a backup with this content.
pub fn is_own(content: &[u8]) -> bool {
    note("own", &sha256(content)).exists()
}

/// The name of a backup if the user gives none.
pub fn default_name(swarm: &str) -> PathBuf {
    PathBuf::from(format!("swarm-{swarm}-{}.age", jiff::ZonedDateTime::now().date()))
}

fn has_default_name(path: &Path, swarm: &str) -> bool {
    let date = path
        .file_name()
        .and_then(|name| name.to_str()?.strip_prefix(&format!("swarm-{swarm}-"))?.strip_suffix(".age"));
    date.is_some_and(|date| date.parse::<jiff::civil::Date>().is_ok())
}

/// The newest backup that still exists: the noted one, or one with the default name here or beside the inventory.
pub fn newest(inventory: &Inventory) -> Option<(Timestamp, PathBuf)> {
    let names = former_names(&state_dir(), &inventory.name);
    let noted =
        names.iter().filter_map(|name| fs::read_to_string(note("newest", name)).ok()).map(PathBuf::from);
    let folders = inventory.path.parent().into_iter().chain([Path::new(".")]);
    let files = folders.flat_map(fs::read_dir).flatten().flatten().map(|entry| entry.path());
    let found = files.filter(|path| names.iter().any(|name| has_default_name(path, name)));
    noted
        .chain(found)
        .filter_map(|path| Some((fs::metadata(&path).ok()?.modified().ok()?.try_into().ok()?, path)))
        .max()
}
