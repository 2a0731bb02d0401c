//! `skep-agent standby`: whether this node could take over the volumes with `every`, and how its own ones are copied.
//!
//! The limited login of `skep serve` may run it.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;

use serde::{Deserialize, Serialize};

use super::engine::LocalEngine;
use super::folders::is_folder;
use super::installed::is_local;
pub use super::pace::Pace;
use super::peers::Peer;
use super::places::SETTINGS;
use super::{Settings, State, stand_in};
use crate::host::failing::takes_writes;
use crate::host::space::Space;
use crate::host::{Fault, Host, engine_data, mounts, text};

/// The input is a list of the images and bound paths that services need, or nothing. The output is a [`Readiness`].
pub const COMMAND: &str = "standby";
/// The last such list, so that the status can do without a second question.
const WANTED: &str = "/var/lib/skep/backup/standby.json";

/// What a node reports if any volume has `every`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readiness {
    /// See [`Settings::every`].
    pub every: BTreeMap<String, u64>,
    /// Its own volumes with an interval.
    pub paces: Vec<Pace>,
    /// When it has booted or got its settings, in seconds since 1970. No copy was due before.
    pub since: u64,
    /// The node that has its copies. Empty unless the target is `nodes`.
    pub holder: String,
    /// The images and paths of the last list that it has now.
    pub has: Vec<String>,
    /// The free bytes for volumes.
    pub room: u64,
    /// Whether its system disk takes no files.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_failing: bool,
}

impl Readiness {
    pub(super) fn read(host: &Host, settings: &Settings, state: &State) -> Option<Self> {
        if settings.every.is_empty() {
            return None;
        }
        let mut paces = Vec::new();
        for (name, entry) in &state.volumes {
            if entry.presence.is_copied() && settings.interval(name).is_some() {
                let mut pace = Pace::read(host, name);
                pace.current = state.stored_backup(host, name).map_or(0, |last| last.time.max(pace.current));
                pace.bytes = entry.backup.as_ref().and_then(|last| last.disk).unwrap_or(0);
                paces.push(pace);
            }
        }
        let wanted: Vec<String> =
            serde_json::from_slice(text(host, &host.note(WANTED)).as_bytes()).unwrap_or_default();
        let mut has = LocalEngine(host).images_among(wanted.iter().filter(|name| !is_folder(name)));
        let table = mounts::table(host);
        let exists = |path: &str| !is_local(&table, path) || host.path(path).exists();
        has.extend(wanted.into_iter().filter(|name| is_folder(name) && exists(name)));
        let changed = |path: &str| host.path(path).metadata().map_or(0, |file| file.mtime().unsigned_abs());
        let usual_holder = || Some(Peer::holder_of(&settings.peers, &settings.node)?.name.clone());
        Some(Self {
            every: settings.every.clone(),
            paces,
            since: changed("/run/systemd/system").max(changed(SETTINGS)),
            holder: stand_in::current(host).or_else(usual_holder).unwrap_or_default(),
            is_failing: !takes_writes(host),
            has,
            room: Space::of(&host.path(engine_data::root(host))).map_or(0, |disk| disk.available),
        })
    }
}

pub(super) fn print(host: &Host) -> Result<(), Fault> {
    let wanted = std::io::read_to_string(std::io::stdin()).unwrap_or_default();
    let settings = Settings::read(host, SETTINGS)?;
    if !wanted.is_empty() && wanted != text(host, &host.note(WANTED)) {
        host.write_note(WANTED, wanted.as_bytes())?;
    }
    let readiness = Readiness::read(host, &settings, &State::required(host, 0)?);
    println!("{}", serde_json::to_string(&readiness).unwrap_or_default());
    Ok(())
}
