//! A file that cannot be read costs only that file. Its backup has the rest, and is marked as incomplete.

use std::collections::BTreeSet;

use super::owner::Tagged;
use super::restic::Restic;
use super::{Entry, Snapshot};
use crate::host::Fault;

/// This and the names of the files are a tag of an incomplete snapshot.
const TAG: &str = "lacks=";
/// The subject of the failure in the state. Its cause is the names.
const INCOMPLETE: &str = "unreadable";
const MOST_NAMED: usize = 5;

/// A new snapshot.
pub(super) struct Made {
    pub(super) snapshot: Snapshot,
    /// The files and folders that it lacks.
    pub(super) unreadable: BTreeSet<String>,
}

impl Made {
    /// What the state notes about it. None if it is whole.
    pub(super) fn failure(&self) -> Option<Fault> {
        let mut names = Vec::from_iter(self.unreadable.iter().take(MOST_NAMED).cloned());
        if self.unreadable.len() > MOST_NAMED {
            names.push(format!("and {} more", self.unreadable.len() - MOST_NAMED));
        }
        (!names.is_empty()).then(|| Fault::new(INCOMPLETE, names.join("; ")))
    }
}

/// The files that the newest backup of a volume lacks.
pub fn in_entry(entry: &Entry) -> Option<&str> {
    entry.failure.as_ref().filter(|fault| fault.what == INCOMPLETE).map(|fault| &*fault.cause)
}

/// The files that a snapshot lacks.
pub fn in_snapshot(snapshot: &Tagged) -> Option<String> {
    Some(snapshot.value(TAG)?.replace("%2C", ",").replace("%25", "%"))
}

/// Whether the snapshot with this ID lacks files.
pub(super) fn is_incomplete(id: &str, all: &[Tagged]) -> bool {
    all.iter().any(|one| one.id.starts_with(id) && one.value(TAG).is_some())
}

impl Restic<'_> {
    /// Gives an incomplete snapshot its tag, and so another ID.
    pub(super) fn mark(&self, made: &mut Made) -> Result<(), Fault> {
        let Some(Fault { cause: names, .. }) = made.failure() else { return Ok(()) };
        let tag = format!("--add={TAG}{}", names.replace('%', "%25").replace(',', "%2C"));
        self.run(&["tag", &tag, &made.snapshot.id])?;
        made.snapshot.id = self.made_from(&made.snapshot.id)?;
        Ok(())
    }
}
