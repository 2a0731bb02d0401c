//! What a node knows about its backups. Its repository has a copy, so that others can read it if the node is lost.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::places::{STATE, STATE_FILE};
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

    /// The state on this node. None if it has none.
    pub(super) fn read(host: &Host) -> Result<Option<Self>, Fault> {
        host.read(Path::new(STATE).join(STATE_FILE))?.map(|text| Self::parse(&text)).transpose()
    }

    pub(super) fn write(&self, host: &Host) -> Result<(), Fault> {
        let text = serde_json::to_vec(self).map_err(|error| Fault::new(STATE_FILE, error))?;
        host.write_private(&Path::new(STATE).join(STATE_FILE), &text)
    }

    pub(super) fn entry(&mut self, volume: &str) -> &mut Entry {
        self.volumes.entry(volume.to_owned()).or_default()
    }

    /// Notes that the node no longer has a volume. Its backups stay.
    pub(super) fn lose(&mut self, volume: &str) {
        let entry = self.entry(volume);
        (entry.presence, entry.failure) = (Presence::Gone, None);
        if entry.backup.is_none() {
            self.volumes.remove(volume);
        }
    }

    /// The state for a node that begins to use a repository with this state. `own` is what the node knew before.
    pub(super) fn taken_over(mut self, own: Option<&Self>) -> Self {
        let had = |name: &String| own.and_then(|own| own.volumes.get(name)).map(|entry| entry.presence);
        self.volumes.retain(|_, entry| entry.backup.is_some());
        for (name, entry) in &mut self.volumes {
            let otherwise = if entry.presence.is_copied() { Presence::Awaited } else { entry.presence };
            (entry.presence, entry.failure) = (had(name).unwrap_or(otherwise), None);
        }
        Self { failure: None, check_failure: None, ..self }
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
        assert_eq!(presences(&new), [("shares/media", Awaited), ("web_db", Awaited), ("web_old", Gone)]);
        let same = old.clone().taken_over(Some(&old));
        assert_eq!(presences(&same), [("shares/media", Here), ("web_db", Here), ("web_old", Gone)]);
    }
}
