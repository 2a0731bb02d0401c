//! The journal of a run: the events that reporters read, one per line. It is synced to the disk after each step.
//!
//! Journals are for `skep runs` and `skep undo`. No other run depends on them. They are in `$XDG_STATE_HOME/skep/runs`,
//! and only their owner can read them, because receipts contain the previous contents of files.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use nix::fcntl::{Flock, FlockArg};
use skep_agent::mask::masked;
use skep_event::Event;

use super::history::{SUFFIX, list};

/// The extension of the debug log beside a journal.
pub const LOG: &str = "log";

/// The journal of one run.
#[derive(Debug)]
pub struct Journal {
    path: PathBuf,
    file: Mutex<Flock<File>>,
}

/// The journal cannot be created.
#[derive(Debug, thiserror::Error)]
#[error("cannot create the journal {}: {cause}; set XDG_STATE_HOME to a writable folder", .path.display())]
pub struct JournalError {
    path: PathBuf,
    cause: std::io::Error,
}

impl Journal {
    /// Creates the journal of a run below `state`. This is [`state_dir`], except in tests.
    ///
    /// # Errors
    /// Fails if the file cannot be created.
    pub fn begin(state: &Path, run: &str) -> Result<Self, JournalError> {
        let folder = state.join("runs");
        let path = folder.join(format!("{run}{SUFFIX}"));
        let open = || {
            DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
            let file = OpenOptions::new().create_new(true).append(true).mode(0o600).open(&path)?;
            // The lock is held until the run ends. It distinguishes a live run from one that was killed.
            Flock::lock(file, FlockArg::LockExclusiveNonblock).map_err(|(_, error)| error.into())
        };
        match open() {
            Ok(file) => {
                let state = state.to_owned();
                // The run does not wait for this. If it ends first, the next run removes the rest.
                std::thread::spawn(move || prune(&state, KEPT));
                Ok(Self { path, file: Mutex::new(file) })
            }
            Err(cause) => Err(JournalError { path, cause }),
        }
    }

    /// The file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Records an event. Errors are ignored, because a full disk on this computer must not stop work on the hosts. The
    /// journal then lacks its end.
    pub fn record(&self, event: &Event) {
        // Progress is only shown. The journal needs what began, ended and failed.
        if matches!(event, Event::StepProgress { .. } | Event::Pushing { .. } | Event::ImageProgress { .. }) {
            return;
        }
        let Ok(text) = serde_json::to_string(event) else { return };
        // An undo needs the exact text of a receipt, so secrets are masked in all other events only.
        let line = if matches!(event, Event::StepDone { .. }) { text } else { masked(&text) } + "\n";
        let mut file = super::locked(&self.file);
        let written = file.write_all(line.as_bytes());
        let lasting =
            matches!(event, Event::StepDone { .. } | Event::StepFailed { .. } | Event::Finished { .. });
        if written.is_ok() && lasting {
            let _ = file.sync_data();
        }
    }
}

/// How many journals of runs that changed something are kept. As many of runs that changed nothing are kept too.
const KEPT: usize = 100;

/// Removes the oldest journals. Runs that changed nothing are counted separately, so they never push out a journal that
/// an undo can use.
fn prune(state: &Path, kept: usize) {
    let (mut changed, mut idle) = (0, 0);
    let ids = list(state).unwrap_or_default();
    // Neither kind can have too many.
    if ids.len() <= kept {
        return;
    }
    for id in ids {
        let path = state.join("runs").join(id + SUFFIX);
        let text = std::fs::read(&path).unwrap_or_default();
        let did = text.windows(DONE.len()).any(|window| window == DONE);
        let count = if did { &mut changed } else { &mut idle };
        *count += 1;
        if *count > kept {
            let _ = std::fs::remove_file(path.with_extension(LOG));
            // If this fails, the next run tries again.
            let _ = std::fs::remove_file(path);
        }
    }
}

/// Only journals of runs that changed something contain this.
const DONE: &[u8] = br#""event":"step_done""#;

/// Where skep keeps its history: `$XDG_STATE_HOME/skep`, or `~/.local/state/skep`.
pub fn state_dir() -> PathBuf {
    crate::fleet::this_computer::folder("XDG_STATE_HOME", ".local/state")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use skep_agent::resource::Progress;

    use super::*;

    #[test]
    fn events_are_kept_for_the_owner_alone_and_progress_is_not() {
        let state = tempfile::tempdir().unwrap();
        let journal = Journal::begin(state.path(), "r1").unwrap();
        let events = [
            Event::Connecting { node: "n1".into() },
            Event::StepProgress {
                node: "n1".into(),
                progress: Progress { text: "unpacking".to_owned(), done: 1, total: 2 },
            },
            Event::Stopping,
        ];
        events.iter().for_each(|event| journal.record(event));
        let text = std::fs::read_to_string(journal.path()).unwrap();
        let kept: Vec<Event> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(kept, [events[0].clone(), events[2].clone()]);
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(journal.path()), mode(&state.path().join("runs"))), (0o600, 0o700));
    }

    #[test]
    fn old_journals_go_and_those_that_changed_something_last() {
        let state = tempfile::tempdir().unwrap();
        let runs = state.path().join("runs");
        std::fs::create_dir(&runs).unwrap();
        let done = Event::StepDone {
            node: "n1".into(),
            phase: skep_plan::plan::PhaseName::Swarm,
            step: 0,
            ms: 1,
            receipt: None,
            swarm: None,
        };
        let done = serde_json::to_string(&done).unwrap();
        for (id, text) in
            [("r1", &done), ("r2", &done), ("r3", &String::new()), ("r4", &done), ("r5", &String::new())]
        {
            std::fs::write(runs.join(format!("{id}.jsonl")), text).unwrap();
        }
        prune(state.path(), 2);
        assert_eq!(list(state.path()).unwrap(), ["r5", "r4", "r3", "r2"]);
        prune(state.path(), 1);
        assert_eq!(list(state.path()).unwrap(), ["r5", "r4"]);
    }

    #[test]
    fn a_run_never_writes_over_another() {
        let state = tempfile::tempdir().unwrap();
        Journal::begin(state.path(), "r1").unwrap();
        let error = Journal::begin(state.path(), "r1").unwrap_err().to_string();
        assert!(error.contains("r1.jsonl") && error.contains("XDG_STATE_HOME"), "{error}");
    }
}
