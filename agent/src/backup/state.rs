//! What a node knows about its backups. Its repository has a copy, so that others can read it if the node is lost.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::places::{STATE_FILE, state_file};
use crate::host::{Fault, Host};
use crate::is_default;

/// The state of a node's backups. Times are seconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// Version of this format, see [`State::VERSION`].
    pub version: u32,
    /// The repository that it is about.
    pub repository: String,
    /// Whether the last job found no repository there.
    pub is_lost: bool,
    /// When the last run for all volumes ended, or when the backups were set up.
    pub ran: u64,
    /// Why the last run has failed as a whole.
    pub failure: Option<Fault>,
    /// When the weekly test last passed. 0 if it never has.
    pub checked: u64,
    /// Why the last weekly test has failed.
    pub check_failure: Option<Fault>,
    /// The volumes and shares, by name.
    pub volumes: BTreeMap<String, Entry>,
    /// The newest backup of the swarm in this repository.
    pub swarm: Option<Snapshot>,
    /// Which node has the real copy of a volume, as far as this node has learnt it. Of all states, the newest counts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub real: BTreeMap<String, RealCopy>,
    /// The earlier names of the node. Their repositories have its older backups.
    #[serde(default, skip_serializing_if = "is_default")]
    pub earlier: Vec<String>,
    /// What was found damaged in the repository. It stays until a read of all data passes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub damage: Option<Fault>,
    /// How many weekly tests have passed. Each reads the next part of the repository.
    #[serde(default, skip_serializing_if = "is_default")]
    pub checks: u32,
    /// Whether the repository is on a disk of the node itself.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_on_node: bool,
    /// The night that is not finished.
    #[serde(default, skip_serializing_if = "is_default")]
    pub night: Option<Night>,
    /// The ID of the machine that has written it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub machine: String,
    /// Whether the last job found that the repository belongs to another machine, or that the node was removed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_replaced: bool,
    /// The number of its target, from 0.
    #[serde(skip)]
    pub target: usize,
}

/// The node with the real copy of a volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RealCopy {
    /// The node.
    pub node: String,
    /// When that was noted.
    pub time: u64,
}

/// A nightly run that has not succeeded yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Night {
    /// When it began.
    pub began: u64,
    /// How often it may still be tried.
    pub tries_left: u8,
}

/// What is known about one volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Whether the node has it.
    pub presence: Presence,
    /// Its newest good backup.
    pub backup: Option<Snapshot>,
    /// Why its last backup has failed.
    pub failure: Option<Fault>,
    /// Its labels. Only the engine's database has them, so a restore needs them from here.
    pub labels: BTreeMap<String, String>,
    /// The backups that the repository has. restic before 0.17 does not note their sizes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub history: Vec<Snapshot>,
    /// Its last backup before it shrank sharply. No backup is removed until the user has accepted that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub larger: Option<Snapshot>,
    /// Whether the user has started it empty, and it has not been copied since.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_new: bool,
    /// Whether it has a dump that the user may still have to load. Its `before` command would overwrite that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_held: bool,
    /// The files that its last restore could not bring back.
    #[serde(default, skip_serializing_if = "is_default")]
    pub missing: Option<String>,
    /// A move, a restore and a choice each begin a generation, whose number is larger than all before it. It is the time
    /// of the controller, unless that is too small. 0 for the first one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generation: u64,
    /// The ID of the folder that its newest backup was made of. None if its files were replaced since.
    #[serde(default, skip_serializing_if = "is_default")]
    pub copy: Option<String>,
    /// Whether the machine had files in its place when it began to await it. They may be newer than the backup.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_found: bool,
    /// For a chosen folder that no container binds: the relative paths that its newest backup has left out.
    #[serde(default, skip_serializing_if = "is_default")]
    pub left_out: Option<Vec<PathBuf>>,
}

/// Whether a node has a volume.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Presence {
    /// It has the volume.
    #[default]
    Here,
    /// It has the volume from an earlier machine's backup, and has not copied it since.
    Restored,
    /// It has the volume, but the inventory excludes it.
    Skipped,
    /// An earlier machine had the volume, and it is not restored yet.
    Awaited,
    /// The volume was removed, or has moved to another node.
    Gone,
}

/// A snapshot in a repository.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Its ID.
    pub id: String,
    /// When it was made. 0 if only its ID is known.
    pub time: u64,
    /// The size of its files.
    pub bytes: u64,
    /// The number of its regular files.
    pub files: u64,
    /// The room that its files took on the disk. Holes do not count, and hard links count once.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk: Option<u64>,
    /// The name that the node had then, if it has another one now.
    #[serde(default, skip_serializing_if = "is_default")]
    pub node: Option<String>,
    /// The [generation](Entry::generation) of its files.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generation: u64,
    /// It has all changes from before this time. 0 if that is not known.
    #[serde(default, skip_serializing_if = "is_default")]
    pub flushed: u64,
    /// How long containers were frozen for it, in milliseconds.
    #[serde(default, skip_serializing_if = "is_default")]
    pub frozen: u64,
    /// Whether `every` has caused it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_frequent: bool,
    /// The service whose update has caused it, and the image that this service had.
    #[serde(default, skip_serializing_if = "is_default")]
    pub before_update: Option<(String, String)>,
}

impl Snapshot {
    /// The image that a service had, if this was made before its update.
    pub fn image_before_update(&self, service: &str) -> Option<&str> {
        self.before_update.as_ref().filter(|(own, _)| own == service).map(|(_, image)| image.as_str())
    }

    /// Whether it has less than a third of the bytes or files of an earlier one. Small volumes vary more than that.
    pub fn has_shrunk_from(&self, earlier: &Self) -> bool {
        (earlier.bytes >= 100 << 10 && self.bytes < earlier.bytes / 3)
            || (earlier.files >= 10 && self.files < earlier.files / 3)
    }
}

impl Presence {
    /// Whether the node has the volume, and should copy it.
    pub fn is_copied(self) -> bool {
        matches!(self, Self::Here | Self::Restored)
    }
}

impl State {
    /// The version that this build writes.
    pub const VERSION: u32 = 1;

    /// Reads the text of a state.
    ///
    /// # Errors
    /// Fails if the text is damaged, or is from a newer skep.
    pub fn parse(text: &[u8]) -> Result<Self, Fault> {
        match serde_json::from_slice::<Self>(text) {
            Ok(state) if state.version <= Self::VERSION => Ok(state),
            Ok(_) => Err(Fault::new(STATE_FILE, "a newer skep has written it").help("use that skep")),
            Err(error) => Err(Fault::new(STATE_FILE, error)),
        }
    }

    /// The state on this node for a target. None if it has none.
    pub(super) fn read(host: &Host, target: usize) -> Result<Option<Self>, Fault> {
        host.read(host.note(state_file(target)))?
            .map(|text| Ok(Self { target, ..Self::parse(&text)? }))
            .transpose()
    }

    pub(super) fn required(host: &Host, target: usize) -> Result<Self, Fault> {
        Self::read(host, target)?.ok_or_else(|| Fault::new("the state", "is missing").help("run `skep up`"))
    }

    pub(super) fn write(&self, host: &Host) -> Result<(), Fault> {
        let text = serde_json::to_vec(self).map_err(|error| Fault::new(STATE_FILE, error))?;
        host.write_note(state_file(self.target), &text)
    }

    /// A restore after the node's loss reads the state in the repository. So a backup only counts once that has it.
    pub(super) fn note_as_stored(&self, host: &Host) -> Result<(), Fault> {
        let newest = self.volumes.values().flat_map(|entry| &entry.backup).map(|last| last.id.as_str());
        host.write_note(self.stored_file(), Vec::from_iter(newest).join("\n").as_bytes())
    }

    /// The newest backup of a volume that counts in that way.
    pub(super) fn stored_backup(&self, host: &Host, volume: &str) -> Option<&Snapshot> {
        let stored = crate::host::text(host, &host.note(self.stored_file()));
        self.volumes.get(volume)?.history.iter().rfind(|backup| stored.contains(&backup.id))
    }

    fn stored_file(&self) -> String {
        format!("{}.stored", state_file(self.target))
    }

    pub(super) fn entry(&mut self, volume: &str) -> &mut Entry {
        self.volumes.entry(volume.to_owned()).or_default()
    }

    /// Notes that the node no longer has a volume. Its backups stay.
    pub fn lose(&mut self, volume: &str) {
        let entry = self.entry(volume);
        *entry = Entry {
            presence: Presence::Gone,
            backup: entry.backup.take(),
            labels: entry.labels.clone(),
            history: entry.history.clone(),
            generation: entry.generation,
            copy: entry.copy.take(),
            left_out: entry.left_out.take(),
            larger: entry.larger.take(),
            ..Entry::default()
        };
        if entry.backup.is_none() {
            self.volumes.remove(volume);
        }
    }

    /// Notes that this node has the real copy of a volume from now on.
    pub fn begin(&mut self, volume: &str, generation: u64, node: &str) {
        let entry = self.entry(volume);
        if entry.is_found || matches!(entry.presence, Presence::Awaited | Presence::Gone) {
            (entry.presence, entry.copy, entry.is_found, entry.failure) = (Presence::Here, None, false, None);
        }
        entry.generation = generation.max(entry.generation + 1);
        // The new generation goes on from these very files, so their backup is its first one.
        for backup in entry.backup.iter_mut().filter(|_| entry.copy.is_some()) {
            backup.generation = entry.generation;
        }
        let real = RealCopy { node: node.to_owned(), time: entry.generation };
        self.real.insert(volume.to_owned(), real);
    }

    /// Notes that a volume has got the files of a backup.
    pub fn fill(&mut self, volume: &str) {
        let entry = self.entry(volume);
        entry.presence =
            if entry.presence == Presence::Awaited { Presence::Restored } else { Presence::Here };
        (entry.failure, entry.larger, entry.copy, entry.is_found) = (None, None, None, false);
    }

    /// Notes a new backup of the folder with this ID.
    pub fn add_backup(&mut self, volume: &str, snapshot: Snapshot, copy: Option<String>) {
        let entry = self.entry(volume);
        let snapshot = Snapshot { generation: entry.generation, ..snapshot };
        entry.history.push(snapshot.clone());
        (entry.presence, entry.backup, entry.copy) = (Presence::Here, Some(snapshot), copy);
        (entry.failure, entry.is_new, entry.is_found) = (None, false, false);
    }

    /// Takes over what restores and the user have decided. They only change the state of the first target.
    pub(super) fn follow(&mut self, first: &Self) {
        self.real.clone_from(&first.real);
        for (name, decided) in &first.volumes {
            let entry = self.entry(name);
            (entry.presence, entry.is_held, entry.is_new, entry.generation) =
                (decided.presence, decided.is_held, decided.is_new, decided.generation);
            entry.left_out.clone_from(&decided.left_out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &str = include_str!("../../../tests/fixtures/volumes/state-v1.json");

    #[test]
    fn version_1_opens_whole_and_a_newer_one_is_refused() {
        for text in [SAMPLE, include_str!("../../../tests/fixtures/volumes/state-v1-generations.json")] {
            let sample: serde_json::Value = serde_json::from_str(text).unwrap();
            assert_eq!(serde_json::to_value(State::parse(text.as_bytes()).unwrap()).unwrap(), sample);
        }
        let newer = State::parse(SAMPLE.replace("\"version\": 1", "\"version\": 2").as_bytes());
        assert_eq!(newer.unwrap_err().cause, "a newer skep has written it");
    }
}
