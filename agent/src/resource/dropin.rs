//! Drop-ins of systemd units.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::Effect;
use super::daemon::engine;
use crate::host::{Fault, Host, processes, systemd};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

/// A drop-in that a unit should have: `/etc/systemd/system/UNIT.d/NAME`. It takes effect when the unit starts next.
/// Only the engine is restarted, if it has to read the drop-in at once.
pub enum Dropin {}

/// Identifies a drop-in.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Key {
    /// The unit: `docker.service`.
    pub unit: String,
    /// The drop-in's file name: `10-skep-mounts.conf`.
    pub name: String,
}

/// A drop-in as it should be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// The unit: `docker.service`.
    pub unit: String,
    /// The drop-in's file name: `10-skep-mounts.conf`.
    pub name: String,
    /// Its whole text. Empty if there should be no such drop-in.
    pub text: String,
    /// Whether the unit is restarted if it runs and has not read the file. The unit must be the engine's.
    #[serde(default)]
    pub restart: bool,
}

/// The observed state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The file's text. None if the file does not exist.
    pub text: Option<String>,
    /// Whether systemd has not read the file yet, for example because a run was killed before that.
    pub reload_pending: bool,
    /// Whether the unit is the engine's and runs.
    #[serde(default)]
    pub running: bool,
    /// Whether the file was written after the engine started, so the engine has not read it.
    #[serde(default)]
    pub stale: bool,
}

/// A drop-in that is written or, by undo, removed. systemd then reads its files again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The unit.
    pub unit: String,
    /// The change of the file. None if the file is right, but was not read yet.
    pub file: Option<TextChange>,
    /// Whether the running engine is restarted.
    #[serde(default)]
    pub restart: bool,
}

impl Kind for Dropin {
    type Key = Key;
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(desired: &Desired) -> Key {
        Key { unit: desired.unit.clone(), name: desired.name.clone() }
    }

    fn observe(keys: &[Key], host: &Host) -> Result<Vec<Observed>, Fault> {
        let units: Vec<&str> = keys.iter().map(|key| key.unit.as_str()).collect();
        let states = systemd::show(host, &units, "NeedDaemonReload")?;
        let engine = processes::find(host);
        keys.iter()
            .zip(states)
            .map(|(key, state)| {
                let path = path(&key.unit, &key.name);
                let reload_pending = state.get("NeedDaemonReload").is_some_and(|value| value == "yes");
                let engine = engine.as_ref().filter(|_| key.unit == engine::UNIT);
                let stale = engine.map_or(Ok(false), |engine| engine::is_stale(host, &path, engine))?;
                Ok(Observed { text: host.read_text(path)?, reload_pending, running: engine.is_some(), stale })
            })
            .collect()
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        let path = path(&desired.unit, &desired.name);
        let text = Some(desired.text.as_str()).filter(|text| !text.is_empty());
        let file = TextChange::between(path, observed.text.as_deref(), text);
        let unknown_to_engine = file.is_some() || (text.is_some() && observed.stale);
        let restart = desired.restart && observed.running && unknown_to_engine;
        let wanted = file.is_some() || observed.reload_pending || restart;
        Ok(wanted.then(|| Change { unit: desired.unit.clone(), file, restart }))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        if let Some(file) = &change.file {
            file.make(host)?;
        }
        systemd::daemon_reload(host)?;
        if change.restart {
            progress(Progress::text("restarting docker"));
            engine::restart(host)?;
        }
        Ok(change.clone())
    }

    fn undo(receipt: &Change) -> Option<Change> {
        let file = receipt.file.as_ref()?.reversed();
        Some(Change { unit: receipt.unit.clone(), file: Some(file), restart: receipt.restart })
    }

    fn key_of(change: &Change) -> Option<Key> {
        let name = change.file.as_ref()?.path.file_name()?.to_string_lossy().into_owned();
        Some(Key { unit: change.unit.clone(), name })
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let mut foreign = Vec::new();
        let file = change.file.as_ref().and_then(|file| file.rest(observed.text.as_deref(), &mut foreign));
        // The file was written, but the run ended before systemd had read it, or before the engine had restarted.
        let unknown = observed.reload_pending || (change.restart && observed.running && observed.stale);
        let needed = file.is_some() || (foreign.is_empty() && unknown);
        Remainder { change: needed.then(|| Change { file, ..change.clone() }), foreign }
    }

    fn describe(change: &Change) -> Description {
        let title = match &change.file {
            None if change.restart => format!("restart {}, which runs without its drop-ins", change.unit),
            None => format!("make systemd read the drop-ins of {} again", change.unit),
            Some(file) => format!("{} {}, for {}", file.verb(), file.path.display(), change.unit),
        };
        Description { title, text: change.file.clone(), effect: Effect::restart_if(change.restart) }
    }
}

fn path(unit: &str, name: &str) -> PathBuf {
    PathBuf::from(format!("{}/{unit}.d/{name}", systemd::UNITS))
}
