//! What is kept between two runs, and its file.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use serde::{Deserialize, Serialize};
use skep_inventory::notify::Target;

use super::decide::Decider;
use super::message::Queue;

const VERSION: u32 = 1;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct State {
    version: u32,
    pub(super) decider: Decider,
    /// The targets of the last run, by [`outbox_name`].
    targets: Vec<String>,
    /// By [`outbox_name`]. Only targets for which something waits have one.
    pub(super) outboxes: BTreeMap<String, Outbox>,
    /// The time and the title of the last message that has arrived.
    pub(super) last_message: Option<(i64, String)>,
}

/// What one target has not got yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Outbox {
    pub(super) queue: Queue,
    /// Until when the server wants to be left alone.
    pub(super) not_before: Option<i64>,
}

impl Default for State {
    fn default() -> Self {
        Self {
            version: VERSION,
            decider: Decider::default(),
            targets: Vec::new(),
            outboxes: BTreeMap::new(),
            last_message: None,
        }
    }
}

impl State {
    /// If all targets are new, as after the correction of an address, they must get the open problems again.
    pub(super) fn use_targets(&mut self, targets: &[Target]) {
        let names: Vec<_> = targets.iter().map(outbox_name).collect();
        if !names.is_empty() && !names.iter().any(|name| self.targets.contains(name)) {
            self.decider.forget_told();
        }
        self.outboxes.retain(|name, _| names.contains(name));
        self.targets = names;
    }
}

/// Names a target without its secrets, wherever it stands in the list.
pub(super) fn outbox_name(target: &Target) -> String {
    skep_agent::resource::file::sha256(&serde_json::to_vec(target).unwrap_or_default())[..8].to_owned()
}

/// The file of a state, which no other process uses while this exists.
pub(super) struct StateFile {
    pub(super) path: PathBuf,
    /// Where a file that could not be read was moved to.
    pub(super) set_aside: Option<PathBuf>,
    pub(super) stored: State,
    _lock: Flock<File>,
}

impl StateFile {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        Self::lock_and_read(path)
            .map_err(|error| io::Error::new(error.kind(), format!("cannot use {}: {error}", path.display())))
    }

    fn lock_and_read(path: &Path) -> io::Result<Self> {
        let beside = |ending: &str| {
            let mut name = path.as_os_str().to_owned();
            name.push(ending);
            PathBuf::from(name)
        };
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        // The state itself is replaced at each write, so it cannot have the lock.
        let lock = File::options().create(true).append(true).open(beside(".lock"))?;
        let lock = Flock::lock(lock, FlockArg::LockExclusiveNonblock).map_err(|(_, error)| match error {
            Errno::EWOULDBLOCK => {
                io::Error::new(io::ErrorKind::WouldBlock, "another skep is sending the messages")
            }
            other => other.into(),
        })?;
        let stored = match fs::read(path) {
            Ok(json) => serde_json::from_slice(&json).ok().filter(|state: &State| state.version == VERSION),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Some(State::default()),
            Err(error) => return Err(error),
        };
        let set_aside = stored.is_none().then(|| beside(".damaged"));
        set_aside.iter().try_for_each(|aside| fs::rename(path, aside))?;
        Ok(Self { path: path.to_owned(), set_aside, stored: stored.unwrap_or_default(), _lock: lock })
    }

    /// Writes only what has changed, because memory cards wear out.
    pub(super) fn store(&mut self, state: &State) -> io::Result<()> {
        if *state != self.stored {
            skep_base::atomic::write(&self.path, serde_json::to_string_pretty(state)? + "\n", 0o600)?;
            self.stored = state.clone();
        }
        Ok(())
    }
}
