//! Whether the node that should have the data of a volume has them.

use skep_agent::backup::{Entry, Presence};
use skep_docker::Member;
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_labels::Place;

use super::Whereabouts::{self, Away, OnItsNode, OnOtherNode, Unsure};
use crate::Catalog;

/// What a rule decides.
pub(super) enum Ruling {
    Found(Whereabouts),
    /// The home does not have the data, so skep looks for them elsewhere.
    Lost,
}

/// Returns None if it does not apply.
pub(super) type Rule = fn(&Home<'_>) -> Option<Ruling>;

/// The first rule that applies decides. If none does, the node answers and has lost its files.
pub(super) const RULES: &[Rule] = &[
    has_left_the_inventory,
    // Without a label, the history of the volume may have gone on at another node.
    unread_backups_may_be_newer,
    has_files_of_unknown_age,
    has_an_older_generation,
    replaced_copy_was_saved_since,
    // The files cannot be seen.
    disk_is_not_mounted,
    does_not_answer,
    // The node answers.
    awaits_a_restore,
    has_files,
    folder_was_not_looked_for,
    is_rightly_empty,
];

/// A machine that the inventory no longer has does not come back. Its data must come from elsewhere.
fn has_left_the_inventory(home: &Home<'_>) -> Option<Ruling> {
    home.catalog.former.contains(home.node).then_some(Ruling::Lost)
}

/// The label may have gone with a node that had a later generation, which only its unread repository would show.
fn unread_backups_may_be_newer(home: &Home<'_>) -> Option<Ruling> {
    if home.is_labelled() || home.had_files_before_its_restore() {
        return None;
    }
    let applies = home.is_up() && home.has_files() && home.catalog.may_have_other_backups(home.volume);
    applies.then(|| Ruling::Found(Unsure(Vec::new())))
}

/// Another node has a later generation, but the backups do not know these files. They may be on the disk of a board that
/// died before its first backup, and so be newer.
fn has_files_of_unknown_age(home: &Home<'_>) -> Option<Ruling> {
    if home.is_labelled() || !home.is_outranked() {
        return None;
    }
    let backups_know_the_copy = home.entry.is_some_and(|entry| entry.presence != Presence::Gone);
    // The note of that board's generation may never have reached its repository. Its label has outlasted it.
    let may_be_newer = !backups_know_the_copy || home.place == Some(Place::Lost);
    (home.has_files() && may_be_newer).then(|| home.ask_the_user())
}

/// A move or a restore has given another node a later generation, so this copy is old.
fn has_an_older_generation(home: &Home<'_>) -> Option<Ruling> {
    if home.is_labelled() || home.had_files_before_its_restore() {
        return None;
    }
    home.is_outranked().then_some(Ruling::Lost)
}

/// A restore has begun a generation here, but has left no label and no backup. The copy that it was to replace has got a
/// backup since, which may have more data.
fn replaced_copy_was_saved_since(home: &Home<'_>) -> Option<Ruling> {
    let began = home.entry?.generation;
    let (of, backup) = home.catalog.newest_backup(home.volume)?;
    let was_saved_since = of != home.node && backup.generation < began && backup.time > began;
    (home.place.is_none() && home.has_files() && was_saved_since).then(|| home.ask_the_user())
}

/// An empty mount point says nothing about the files on the disk.
fn disk_is_not_mounted(home: &Home<'_>) -> Option<Ruling> {
    let disk = home.catalog.missing_disk(home.node, home.volume)?;
    Some(Ruling::Found(Away(home.node.clone(), Some(disk.clone()))))
}

/// A node that skep cannot read still has its data, unless something shows that it has none.
fn does_not_answer(home: &Home<'_>) -> Option<Ruling> {
    if home.catalog.answers(home.node) {
        return None;
    }
    if home.is_labelled() && home.is_up() {
        // Only skep cannot reach it. The swarm does, so its services can run.
        return Some(home.has_the_data());
    }
    // A labelled node may have got the volume after it last stored its state, so that state does not count for it.
    if !home.is_labelled() && (home.is_noted_as_without_data() || home.has_left_no_trace()) {
        return Some(Ruling::Lost);
    }
    Some(Ruling::Found(Away(home.node.clone(), None)))
}

/// A new machine has taken the name of the home, and has yet to get the data. If it had files in their place already, they
/// may be from the old machine's disk, and newer than the backup.
fn awaits_a_restore(home: &Home<'_>) -> Option<Ruling> {
    if home.had_files_before_its_restore() && home.has_files() {
        return Some(home.ask_the_user());
    }
    (home.presence() == Some(Presence::Awaited)).then_some(Ruling::Lost)
}

/// The usual case.
fn has_files(home: &Home<'_>) -> Option<Ruling> {
    home.has_files().then(|| home.has_the_data())
}

/// skep has not checked the folder, so the label decides: the node's own, or the one it had when it left the swarm.
fn folder_was_not_looked_for(home: &Home<'_>) -> Option<Ruling> {
    if !home.catalog.is_unseen_folder(home.volume) {
        return None;
    }
    Some(if home.is_labelled() || home.had_the_label() { home.has_the_data() } else { Ruling::Lost })
}

/// No files are missing if the volume has never had any, or the user has started it empty.
fn is_rightly_empty(home: &Home<'_>) -> Option<Ruling> {
    let was_started_empty = home.entry.is_some_and(|entry| entry.is_new);
    let has_the_volume = home.is_labelled() || home.catalog.volume(home.node, home.volume).is_some();
    (has_the_volume && (was_started_empty || !home.volume_has_had_files())).then(|| home.has_the_data())
}

/// What is known about a volume on the node that should have it.
pub(super) struct Home<'c> {
    catalog: &'c Catalog,
    volume: &'c str,
    node: &'c NodeName,
    /// None if the node is not in the swarm.
    member: Option<&'c Member>,
    /// What its label says.
    place: Option<Place>,
    /// What the state of its backups says.
    entry: Option<&'c Entry>,
}

impl<'c> Home<'c> {
    pub(super) fn of(catalog: &'c Catalog, volume: &'c str, node: &'c NodeName) -> Self {
        let member = catalog.member(node);
        let place = member.and_then(|member| catalog.place(member, volume));
        Self { catalog, volume, node, member, place, entry: catalog.entry(node, volume) }
    }

    pub(super) fn judge(&self, rules: &[Rule]) -> Ruling {
        rules.iter().find_map(|rule| rule(self)).unwrap_or(Ruling::Lost)
    }

    fn has_the_data(&self) -> Ruling {
        let node = self.node.clone();
        Ruling::Found(if self.is_labelled() { OnItsNode(node) } else { OnOtherNode(node) })
    }

    fn ask_the_user(&self) -> Ruling {
        Ruling::Found(Unsure(vec![self.node.clone()]))
    }

    /// Whether its label says that it has the data. During a move, they stay there until the new node has its label.
    fn is_labelled(&self) -> bool {
        matches!(self.place, Some(Place::Here | Place::MovingTo(_)))
    }

    /// Whether it had the label when it left the swarm. Such a node is the home unless a member has a label.
    fn had_the_label(&self) -> bool {
        self.catalog.left.contains_key(self.volume)
    }

    fn is_up(&self) -> bool {
        self.member.is_some_and(|member| !member.is_down())
    }

    fn has_files(&self) -> bool {
        self.catalog.has_files(self.node, self.volume)
    }

    fn presence(&self) -> Option<Presence> {
        self.entry.map(|entry| entry.presence)
    }

    /// Whether it is a new machine that found files in the place of the volume when it began to await a restore.
    fn had_files_before_its_restore(&self) -> bool {
        self.entry.is_some_and(|entry| entry.is_found)
    }

    /// Whether the backups name another node with a later generation.
    fn is_outranked(&self) -> bool {
        let generation = |node| self.catalog.entry(node, self.volume).map_or(0, |entry| entry.generation);
        let Some(newest) = self.catalog.recorded(self.volume) else { return false };
        generation(&newest) > generation(self.node)
    }

    fn is_noted_as_without_data(&self) -> bool {
        self.place == Some(Place::Lost) || matches!(self.presence(), Some(Presence::Awaited | Presence::Gone))
    }

    /// Whether only the note of another node names it.
    fn has_left_no_trace(&self) -> bool {
        self.member.is_none() && self.entry.is_none() && !self.had_the_label()
    }

    /// Whether the backups show that the volume has had files on any node: by its own backup, or by a dump of it.
    fn volume_has_had_files(&self) -> bool {
        let Self { catalog, volume, .. } = *self;
        let dumps = catalog.dumps_of(volume, catalog.swarm.specs());
        if dumps.iter().any(|dump| catalog.newest_backup(dump).is_some()) {
            return true;
        }
        if !catalog.is_copied(volume) {
            return false;
        }
        // The status reads no repository, but holders know the backups of former nodes.
        let on_a_holder = || catalog.on_holders.keys().find_map(|node| catalog.newest_copy(node, volume));
        match catalog.newest_backup(volume).map(|(_, backup)| backup).or_else(on_a_holder) {
            Some(backup) => backup.files > 0,
            // A later generation means that it was moved or restored.
            None => catalog.entries(volume).any(|(_, entry)| entry.generation > 0),
        }
    }
}
