//! The journal of `skep serve`: JSON lines that are on the disk before a sender gets its answer.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use skep_agent::host::locked;
use skep_base::atomic;

use super::senders::Webhook;

/// Version of a line. Lines of other versions are skipped.
const VERSION: u32 = 1;
/// At this size in bytes, the older half is dropped.
const LARGEST: u64 = 2 << 20;
pub(super) const FILE: &str = "journal.jsonl";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JournalLine {
    version: u32,
    pub(crate) at: Timestamp,
    #[serde(flatten)]
    pub(crate) event: ServeEvent,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub(crate) enum ServeEvent {
    Accepted {
        hint: Webhook,
    },
    /// A request did not lead to a look.
    Ignored {
        why: String,
    },
    PassedOn {
        hint: Webhook,
    },
    /// What a look has printed.
    Looked {
        went_well: bool,
        text: String,
    },
}

impl JournalLine {
    pub(super) fn now(event: ServeEvent) -> Self {
        Self { version: VERSION, at: Timestamp::now(), event }
    }
}

impl ServeEvent {
    /// False only for a look that has failed.
    pub(crate) fn went_well(&self) -> bool {
        !matches!(self, Self::Looked { went_well: false, .. })
    }
}

impl std::fmt::Display for ServeEvent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Accepted { hint } => write!(f, "{hint}"),
            Self::Ignored { why } => write!(f, "ignored: {why}"),
            Self::PassedOn { hint } => write!(f, "passed on: {hint}"),
            Self::Looked { text, .. } if text.is_empty() => f.write_str("nothing is new"),
            Self::Looked { text, .. } => f.write_str(text),
        }
    }
}

/// The whole lines of a journal.
pub(crate) fn lines(bytes: &[u8]) -> impl Iterator<Item = JournalLine> {
    let lines = bytes
        .split(|byte| *byte == b'\n')
        .filter_map(|line| serde_json::from_slice::<JournalLine>(line).ok());
    lines.filter(|line| line.version == VERSION)
}

pub(super) struct Journal {
    path: PathBuf,
    /// How many lines were written. Its lock keeps writers apart.
    written: Mutex<u64>,
    syncing: Mutex<()>,
    synced: AtomicU64,
}

impl Journal {
    pub(super) fn open(folder: &Path) -> io::Result<Arc<Self>> {
        fs::create_dir_all(folder)?;
        let (written, syncing, synced) = Default::default();
        let journal = Self { path: folder.join(FILE), written, syncing, synced };
        journal.file()?;
        File::open(folder)?.sync_all()?;
        Ok(Arc::new(journal))
    }

    pub(super) fn read(&self) -> Vec<JournalLine> {
        lines(&fs::read(&self.path).unwrap_or_default()).collect()
    }

    /// Prints an event, and returns when it is on the disk.
    pub(super) async fn record(self: &Arc<Self>, event: ServeEvent) -> io::Result<()> {
        self.record_as_of(Timestamp::now(), event).await
    }

    /// The same for an event that began earlier.
    pub(super) async fn record_as_of(self: &Arc<Self>, at: Timestamp, event: ServeEvent) -> io::Result<()> {
        let _ = writeln!(io::stdout(), "{event}");
        let (journal, line) = (Arc::clone(self), JournalLine { at, ..JournalLine::now(event) });
        tokio::task::spawn_blocking(move || journal.sync(journal.append(&line)?)).await?
    }

    fn file(&self) -> io::Result<File> {
        OpenOptions::new().create(true).append(true).open(&self.path)
    }

    /// Each line begins with a line end, so that it never continues one that a power cut or a full disk has torn.
    fn append(&self, line: &JournalLine) -> io::Result<u64> {
        let mut written = locked(&self.written);
        if self.file()?.metadata()?.len() > LARGEST {
            let bytes = fs::read(&self.path)?;
            let newer = bytes[bytes.len() / 2..].splitn(2, |byte| *byte == b'\n').last().unwrap_or_default();
            atomic::write(&self.path, newer, 0o600)?;
        }
        self.file()?.write_all(format!("\n{}", serde_json::to_string(line)?).as_bytes())?;
        *written += 1;
        Ok(*written)
    }

    /// One sync serves all lines that wait, because a memory card needs up to half a second for it.
    fn sync(&self, line: u64) -> io::Result<()> {
        let _syncing = locked(&self.syncing);
        if self.synced.load(Ordering::SeqCst) < line {
            let written = *locked(&self.written);
            self.file()?.sync_data()?;
            self.synced.store(written, Ordering::SeqCst);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ignored(why: String) -> JournalLine {
        JournalLine::now(ServeEvent::Ignored { why })
    }

    #[test]
    fn a_journal_of_version_1_goes_on_after_its_torn_line() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(FILE), include_str!("../../tests/fixtures/serve/journal-v1.jsonl"))
            .unwrap();
        let journal = Journal::open(folder.path()).unwrap();
        journal.append(&ignored("new".into())).unwrap();
        let said: Vec<_> = journal.read().iter().map(|line| line.event.to_string()).collect();
        let push = "GitHub reports a push to refs/heads/main of home/stacks";
        assert_eq!(said, [push, &format!("passed on: {push}"), "nothing is new", "ignored: new"]);
    }

    #[test]
    fn a_long_journal_keeps_its_newer_half() {
        let folder = tempfile::tempdir().unwrap();
        let journal = Journal::open(folder.path()).unwrap();
        for number in 0..50 {
            journal.append(&ignored(format!("{number}{}", " ".repeat(100_000)))).unwrap();
        }
        let lines = journal.read();
        assert!((10..=22).contains(&lines.len()), "{}", lines.len());
        assert_eq!(lines.last().unwrap().event.to_string().trim_end(), "ignored: 49");
    }
}
