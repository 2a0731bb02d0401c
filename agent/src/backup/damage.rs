//! Whoever finds damage in a repository notes that there, as a snapshot with a tag. Its node reads the note with its next job.

use super::cause::is_damage;
use super::owner::Tagged;
use super::places::{SETTINGS, repository_parts};
use super::restic::Restic;
use super::{State, restic_fault};
use crate::host::{Fault, Host};

/// The input is the name of a repository in which the controller has met damage.
pub const COMMAND: &str = "backup damaged";
/// This and the node that has found it are the tag.
const TAG: &str = "damaged=";

/// Whether these words of restic are about damage.
pub fn is_reported(words: &str) -> bool {
    is_damage(words)
}

pub(super) fn run(host: &Host) -> Result<(), Fault> {
    let repository = std::io::read_to_string(std::io::stdin()).unwrap_or_default();
    Restic::of(host, SETTINGS)?.note_damage(repository.trim())
}

impl Restic<'_> {
    pub(super) fn note_damage(&self, repository: &str) -> Result<(), Fault> {
        let (node, target) = repository_parts(repository);
        let there = self.as_node(node).at(target);
        there.try_holder()?;
        there.store_as(&State::default(), &format!("{TAG}{}", self.this_node))
    }

    pub(super) fn noted_damage(&self, repository: &str, snapshots: &[Tagged]) -> Option<Fault> {
        let finder = snapshots.iter().find_map(|one| one.value(TAG))?;
        Some(restic_fault(
            self.settings.repository(repository),
            &format!("{finder} has read invalid data there"),
        ))
    }

    /// Call this after all data were read and were whole.
    pub(super) fn forget_damage(&self) -> Result<(), Fault> {
        let notes = self.snapshots(&self.own())?.into_iter().filter(|one| one.value(TAG).is_some());
        self.forget(&Vec::from_iter(notes.map(|one| one.id)))
    }
}
