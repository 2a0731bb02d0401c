//! Finds what has filled a disk.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use skep_docker::ContainerFile;

use crate::host::{Host, engine_data, entries, http, mounts};

/// The status waits for this. A larger folder is only counted in part.
const EACH: Duration = Duration::from_millis(300);
const ALL: Duration = Duration::from_secs(3);
/// Each entry of these folders counts by itself. The likeliest come first.
const FOLDERS: [&str; 8] =
    ["/var/log", "/var/backups", "/srv", "/home", "/var/cache", "/opt", "/var/lib", "/var"];
const MOST: usize = 3;

/// A file or folder that takes much room.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filler {
    /// Its path.
    pub path: PathBuf,
    /// The service or container, if it is the folder with its logs.
    pub log_of: Option<String>,
    /// It takes at least so many bytes.
    pub bytes: u64,
    /// It has at least so many files.
    pub files: u64,
}

/// The largest on the disk with this mount point, by some measure.
pub(super) fn find(host: &Host, at: &Path, amount: fn(&Filler) -> u64) -> Vec<Filler> {
    let table = mounts::table(host);
    let engine = engine_data::root(host);
    let mut folders = vec![engine.join("containers"), engine.join("volumes")];
    folders.extend(FOLDERS.map(PathBuf::from).into_iter().chain([engine, at.to_owned()]));
    let counts =
        |path: &Path| !folders.iter().any(|own| own == path) && table.iter().all(|row| row.at != path);
    let is_on_disk = |path: &&PathBuf| mounts::covering(&table, path).is_some_and(|row| row.at == at);
    let deadline = Instant::now() + ALL;
    let mut found: Vec<Filler> = Vec::new();
    for path in
        folders.iter().filter(is_on_disk).flat_map(|folder| entries(folder)).filter(|path| counts(path))
    {
        if found.iter().all(|known| known.path != path) {
            found.push(measure(path, &counts, deadline.min(Instant::now() + EACH)));
        }
    }
    found.sort_by_key(|one| std::cmp::Reverse(amount(one)));
    let least = found.first().map_or(0, amount) / 10;
    found.into_iter().filter(|one| amount(one) > least).take(MOST).collect()
}

fn measure(path: PathBuf, counts: &dyn Fn(&Path) -> bool, deadline: Instant) -> Filler {
    let mut open = vec![path.clone()];
    let mut found = Filler { log_of: container_in(&path), path, ..Filler::default() };
    while let Some(path) = open.pop() {
        let Ok(file) = path.symlink_metadata() else { continue };
        found.bytes += file.blocks() * 512;
        found.files += 1;
        if Instant::now() > deadline {
            break;
        }
        if file.is_dir() {
            open.extend(entries(&path).into_iter().filter(|path| counts(path)));
        }
    }
    found
}

fn container_in(folder: &Path) -> Option<String> {
    let file = http::json(&fs::read(folder.join("config.v2.json")).ok()?).ok()?;
    let container = ContainerFile(&file);
    Some(container.service().unwrap_or(container.name()).to_owned())
}
