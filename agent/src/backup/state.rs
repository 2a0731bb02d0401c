//! What a node knows about its backups. Its repository has a copy, so that others can read it if the node is lost.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::places::{STATE_FILE, state_file};
use crate::host::{Fault, Host};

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

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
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
    /// When it was made.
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
}

impl Snapshot {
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
        host.read(state_file(target))?.map(|text| Ok(Self { target, ..Self::parse(&text)? })).transpose()
    }

    pub(super) fn required(host: &Host, target: usize) -> Result<Self, Fault> {
        Self::read(host, target)?.ok_or_else(|| Fault::new("the state", "is missing").help("run `skep up`"))
    }

    pub(super) fn write(&self, host: &Host) -> Result<(), Fault> {
        let text = serde_json::to_vec(self).map_err(|error| Fault::new(STATE_FILE, error))?;
        host.write_private(Path::new(&state_file(self.target)), &text)
    }

    pub(super) fn entry(&mut self, volume: &str) -> &mut Entry {
        self.volumes.entry(volume.to_owned()).or_default()
    }

    /// Notes that the node no longer has a volume. Its backups stay.
    pub(super) fn lose(&mut self, volume: &str) {
        let entry = self.entry(volume);
        *entry = Entry {
            presence: Presence::Gone,
            backup: entry.backup.take(),
            labels: entry.labels.clone(),
            history: entry.history.clone(),
            ..Entry::default()
        };
        if entry.backup.is_none() {
            self.volumes.remove(volume);
        }
    }

    /// The state for a node that begins to use a repository with this state. `own` is what the node knew before.
    pub(super) fn taken_over(mut self, own: Option<&Self>) -> Self {
        let had = |name: &String| own.and_then(|own| own.volumes.get(name)).map(|entry| entry.presence);
        self.volumes.retain(|_, entry| entry.backup.is_some() || entry.presence == Presence::Skipped);
        for (name, entry) in &mut self.volumes {
            let otherwise = if entry.presence.is_copied() { Presence::Awaited } else { entry.presence };
            (entry.presence, entry.failure) = (had(name).unwrap_or(otherwise), None);
        }
        Self { failure: None, check_failure: None, night: None, ..self }
    }

    /// The state of a node that was called `old`, and is called `new` now.
    pub(super) fn renamed(mut self, old: &str, new: &str) -> Self {
        let backups =
            self.volumes.values_mut().flat_map(|entry| entry.backup.iter_mut().chain(&mut entry.history));
        for snapshot in backups.chain(&mut self.swarm) {
            snapshot.node = Some(snapshot.node.take().unwrap_or(old.to_owned())).filter(|node| node != new);
        }
        for real in self.real.values_mut().filter(|real| real.node == old) {
            *real = RealCopy { node: new.to_owned(), time: super::now() };
        }
        self.earlier.retain(|name| name != new);
        self.earlier.push(old.to_owned());
        Self { damage: None, check_failure: None, ..self }
    }

    /// Takes over what restores and the user have decided. They only change the state of the first target.
    pub(super) fn follow(&mut self, first: &Self) {
        self.real.clone_from(&first.real);
        for (name, decided) in &first.volumes {
            let entry = self.entry(name);
            (entry.presence, entry.is_held, entry.is_new) =
                (decided.presence, decided.is_held, decided.is_new);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Presence::*;
    use super::*;

    const SAMPLE: &str = include_str!("../../../tests/fixtures/volumes/state-v1.json");

    fn presences(state: &State) -> Vec<(&str, Presence)> {
        state.volumes.iter().map(|(name, entry)| (name.as_str(), entry.presence)).collect()
    }

    #[test]
    fn version_1_opens_whole_and_a_newer_one_is_refused() {
        let state = State::parse(SAMPLE.as_bytes()).unwrap();
        let sample: serde_json::Value = serde_json::from_str(SAMPLE).unwrap();
        assert_eq!(serde_json::to_value(state).unwrap(), sample);
        let newer = State::parse(SAMPLE.replace("\"version\": 1", "\"version\": 2").as_bytes());
        assert_eq!(newer.unwrap_err().cause, "a newer skep has written it");
    }

    #[test]
    fn a_new_machine_awaits_what_the_old_one_had() {
        let old = State::parse(SAMPLE.as_bytes()).unwrap();
        let new = old.clone().taken_over(None);
        assert_eq!(
            presences(&new),
            [("shares/media", Awaited), ("web_cache", Skipped), ("web_db", Awaited), ("web_old", Gone)]
        );
        let same = old.clone().taken_over(Some(&old));
        assert_eq!(
            presences(&same),
            [("shares/media", Here), ("web_cache", Skipped), ("web_db", Here), ("web_old", Gone)]
        );
    }

    #[test]
    fn a_renamed_node_knows_where_its_backups_are() {
        let place =
            |state: &State| (state.volumes["web_db"].backup.clone().unwrap().node, state.earlier.clone());
        let renamed = State::parse(SAMPLE.as_bytes()).unwrap().renamed("n2", "db");
        assert_eq!(place(&renamed), (Some("n2".to_owned()), vec!["n2".to_owned()]));
        assert_eq!(place(&renamed.renamed("db", "n2")), (None, vec!["db".to_owned()]));
    }
}
