//! Backups that no command can read, because their holder is down.
//!
//! A take-over prefers the holder of the lost node. Until its first own backup, that node has both the data and their
//! only copy.

use skep_agent::backup::Snapshot;
use skep_docker::Member;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;

use super::vanished::repository;
use super::{Catalog, Repositories};

/// A holder that is down, and that a restore of a volume may need.
pub(super) struct MissingHolder<'c> {
    pub(super) node: &'c NodeName,
    evidence: Evidence,
}

/// How well skep knows that a restore needs that holder.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    /// It has the newest backup.
    Certain,
    /// A restore refuses, because a repository of that holder may have the newest backup.
    Unread,
    /// The status reads no repository, so a restore may still find the newest backup elsewhere.
    Guessed,
}

impl Catalog {
    pub(super) fn missing_holder(&self, volume: &str) -> Option<MissingHolder<'_>> {
        let home = self.home(volume);
        let unread = self.holders_of_unread(volume);
        // Whatever else is known may be from before the data came to their present node.
        if let Some((_, node)) = unread.iter().find(|(of, _)| home.as_ref() == Some(*of)) {
            return Some(MissingHolder { node, evidence: Evidence::Unread });
        }
        let was_asked = self.repositories != Repositories::NotAsked;
        let doubt = if was_asked { Evidence::Unread } else { Evidence::Guessed };
        if let Some((of, backup)) = self.newest_known(volume) {
            let is_last = self.is_end_of_history(volume, of, backup);
            if let Some(node) = self.holder_if_down(&repository(of, backup).into()) {
                let has_no_rival = was_asked && unread.iter().all(|(_, holder)| *holder == node);
                let evidence = if is_last || has_no_rival { Evidence::Certain } else { doubt };
                return Some(MissingHolder { node, evidence });
            }
            if is_last {
                return None;
            }
        }
        unread.first().map(|(_, node)| MissingHolder { node, evidence: doubt })
    }

    /// The repositories of which nothing is known, each with its holder that is down.
    fn holders_of_unread(&self, volume: &str) -> Vec<(&NodeName, &NodeName)> {
        if !self.may_have_other_backups(volume) {
            return Vec::new();
        }
        let unread = self.holder_of.keys().filter(|of| !self.states.contains_key(of));
        unread.filter_map(|of| Some((of, self.holder_if_down(of)?))).collect()
    }

    /// The same, unless it is only a guess.
    pub(super) fn known_missing_holder(&self, volume: &str) -> Option<MissingHolder<'_>> {
        self.missing_holder(volume).filter(|holder| holder.evidence != Evidence::Guessed)
    }

    /// Fails if the repository of a node cannot be used.
    pub(super) fn check_holder(&self, of: &NodeName) -> Result<(), Finding> {
        let Some(holder) = self.holder_if_down(of) else { return Ok(()) };
        let help = format!("switch {holder} on; if it is lost, {}", give_up(holder));
        Err(Finding::of(holder, format!("{holder} keeps the backups of {of}, and is down"), help))
    }

    /// The same for a new backup, which another holder can take.
    pub(super) fn check_any_holder(&self, of: &NodeName) -> Result<(), Finding> {
        let can_stand_in =
            |other: &NodeName| other != of && self.ready.contains(other) && self.failing(other).is_none();
        if self.holder_of.values().chain(&self.spare_holders).any(can_stand_in) {
            Ok(())
        } else {
            self.check_holder(of)
        }
    }

    /// The notes of the holders count too, if the repositories were not read.
    fn newest_known(&self, volume: &str) -> Option<(&NodeName, &Snapshot)> {
        let unread = self.on_holders.keys().filter(|of| !self.states.contains_key(of));
        let noted = unread.filter_map(|of| Some((of, self.newest_copy(of, volume)?)));
        let known = self.newest_backup(volume).into_iter().chain(noted);
        known.max_by_key(|(_, backup)| (backup.generation, backup.time))
    }

    /// A holder whose engine is down may still serve its repositories.
    fn holder_if_down(&self, repository: &NodeName) -> Option<&NodeName> {
        if self.on_holders.contains_key(repository) {
            return None;
        }
        self.holder_of.get(repository).filter(|holder| self.member(holder).is_some_and(Member::is_down))
    }
}

impl MissingHolder<'_> {
    /// The end of a sentence about the holder.
    pub(super) fn keeps(&self, volume: &str) -> String {
        let verb = if self.evidence == Evidence::Certain { "keeps" } else { "may keep" };
        format!("{verb} the newest backup of {volume}")
    }

    /// The help for a user who has not been asked about this node yet.
    pub(super) fn help(&self, volume: &str) -> String {
        let node = self.node;
        format!("switch {node} on, which {}; if {node} is lost, {}", self.keeps(volume), give_up(node))
    }

    /// The help after "if it is lost", if this node also has the data.
    pub(super) fn help_without_it(&self, volume: &str) -> String {
        let verb = if self.evidence == Evidence::Certain { "takes" } else { "may take" };
        format!("it {verb} the newest backup of {volume} with it; {}", give_up(self.node))
    }
}

fn give_up(node: &NodeName) -> String {
    format!(
        "run `skep node rm {node}` or `skep node replace {node} HOST`, and `skep status` then names what is left"
    )
}
