//! Restores volumes: first into a volume beside them, then by two renames. Replaced data stay in a third volume.
//!
//! Each job may be killed, and repeated. A volume has all its old data, all its new data, or no folder at all, and an
//! engine starts no container with such a volume.

use std::collections::BTreeMap;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::files::{check_room, count_files, entries, remove_all, rename, sync_disk};
use super::job::Worker;
use super::volume::{REPLACED, SHARE, STAGED};
use super::{Presence, Source, now};
use crate::host::Fault;

/// How long containers may take to stop.
const STOP_LIMIT: Duration = Duration::from_secs(600);
/// The folder that restic writes to.
const PART: &str = "part";
/// Its name once it is complete and on the disk.
const WHOLE: &str = "whole";

impl Worker<'_> {
    pub(super) fn prepare(&self, node: &str, bytes: u64) -> Result<(), Fault> {
        if !self.restic.exists(node)? {
            return Err(Fault::new(self.settings.repository(node), "this node finds no such repository")
                .help("`backup.to` must be the same place for all nodes"));
        }
        let probe = format!("probe{STAGED}");
        let room = check_room(&self.engine.create(&probe, &BTreeMap::new())?, bytes);
        self.engine.remove(&probe).and(room)
    }

    /// Restores a backup beside a volume or share.
    pub(super) fn fetch(&self, name: &str, source: &Source) -> Result<(), Fault> {
        self.report(&format!("restoring {name} from snapshot {}", source.id.get(..8).unwrap_or_default()));
        if name.starts_with(SHARE) {
            return self.stage(source, &self.share_staging(name)?);
        }
        let staged = format!("{name}{STAGED}");
        let fetched = self.stage(source, &self.engine.create(&staged, &BTreeMap::new())?);
        if fetched.is_err() {
            let _ = self.engine.remove(&staged);
        }
        fetched
    }

    fn stage(&self, source: &Source, staging: &Path) -> Result<(), Fault> {
        let (part, whole) = (staging.join(PART), staging.join(WHOLE));
        // What an earlier job has left may be from another backup. It must never be half removed under its name.
        remove_all(&part)?;
        if whole.exists() {
            rename(&whole, &part)?;
        }
        self.restore(source, &part, &[])?;
        sync_disk(&part)?;
        rename(&part, &whole)
    }

    /// Empties a folder, and lets restic write to it. Its older versions cannot restore over existing files.
    pub(super) fn restore(&self, source: &Source, folder: &Path, options: &[&str]) -> Result<(), Fault> {
        let Source { node, id, bytes } = source;
        remove_all(folder)?;
        std::fs::create_dir_all(folder).map_err(|error| Fault::new(folder.display(), error))?;
        let bytes = match bytes {
            Some(bytes) => *bytes,
            None => self.restic.json(node, &["stats", "--json", id])?["total_size"].as_u64().unwrap_or(0),
        };
        check_room(folder, bytes)?;
        self.restic
            .read(node, &[&["restore", id, "--target", &folder.to_string_lossy()], options].concat())
            .map(drop)
    }

    /// A task counts as ended while its container still stops, so only the engine can say this.
    pub(super) fn await_stop(&self, names: &[String]) -> Result<(), Fault> {
        let begun = Instant::now();
        loop {
            let volumes = self.engine.volumes()?;
            let used = volumes.iter().find(|one| names.contains(&one.name) && one.alive().next().is_some());
            match used {
                None => return Ok(()),
                Some(volume) if begun.elapsed() > STOP_LIMIT => return Err(in_use(&volume.name)),
                Some(_) => sleep(Duration::from_millis(200)),
            }
        }
    }

    /// Puts what [`Self::fetch`] has restored in its place.
    pub(super) fn swap(&mut self, name: &str, labels: &BTreeMap<String, String>) -> Result<(), Fault> {
        if name.starts_with(SHARE) { self.fill_share(name) } else { self.swap_volume(name, labels) }?;
        if let Some(entry) = self.state.volumes.get_mut(name) {
            let was_awaited = entry.presence == Presence::Awaited;
            entry.presence = if was_awaited { Presence::Restored } else { Presence::Here };
            entry.failure = None;
        }
        self.state.write(self.host)
    }

    fn swap_volume(&self, name: &str, labels: &BTreeMap<String, String>) -> Result<(), Fault> {
        let staged = format!("{name}{STAGED}");
        let restored = self.engine.volume(&staged)?.and_then(|staging| restored_in(&staging.path));
        let restored = restored.ok_or_else(|| not_fetched(name))?;
        let path = match self.engine.volume(name)? {
            Some(volume) if volume.alive().next().is_some() => return Err(in_use(name)),
            Some(volume) => volume.path,
            None => self.engine.create(name, labels)?,
        };
        if !entries(&path).is_empty() {
            let old = format!("{name}{REPLACED}{}", now());
            rename(&path, &self.engine.create(&old, &BTreeMap::new())?)?;
            self.report(&format!("the replaced data are in the volume {old}"));
        }
        rename(&restored, &path)?;
        self.engine.remove(&staged)
    }

    /// Restores what an earlier machine had. Files that this machine has are never replaced.
    pub(super) fn restore_awaited(&mut self, moved: &[String]) -> Result<(), Fault> {
        let volumes = self.volumes()?;
        for (name, entry) in self.state.volumes.clone() {
            let Some(last) = entry.backup.filter(|_| entry.presence == Presence::Awaited) else { continue };
            let own = volumes.iter().find(|volume| volume.name == name);
            if moved.contains(&name) || (name.starts_with(SHARE) && own.is_none()) {
                self.state.lose(&name);
            } else if own.is_some_and(|own| count_files(&own.path, 1) > 0) {
                self.report(&format!("{name} has files, and stays as it is"));
            } else {
                let source =
                    Source { node: self.settings.node.clone(), id: last.id, bytes: Some(last.bytes) };
                self.fetch(&name, &source)?;
                self.swap(&name, &entry.labels)?;
            }
        }
        self.state.write(self.host)
    }
}

/// The restored folder in a place for restores. None unless it is complete.
pub(super) fn restored_in(staging: &Path) -> Option<std::path::PathBuf> {
    entries(&staging.join(WHOLE)).pop()
}

pub(super) fn not_fetched(name: &str) -> Fault {
    Fault::new(name, "its restored copy is gone").help("run the same command again")
}

fn in_use(name: &str) -> Fault {
    Fault::new(name, "a container still uses it")
        .help(format!("`docker ps --filter volume={name}` on the node shows it"))
}
