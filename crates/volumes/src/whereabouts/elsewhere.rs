//! Where the best data of a volume are, if it has no home or its home has lost them.

use std::path::Path;

use skep_inventory::model::NodeName;

use super::Whereabouts::{self, Away, InBackups, Nowhere, OnOtherNode, Unsure};
use crate::Catalog;

/// Returns None if it does not apply.
pub(super) type Rule = fn(&Search<'_>) -> Option<Whereabouts>;

/// The first rule that applies decides. If none does, the user has to look: several old copies are left, or skep has not
/// read all nodes.
pub(super) const RULES: &[Rule] = &[
    nothing_ranks_the_copies,
    copy_is_as_new_as_the_backup,
    disk_may_have_been_carried_over,
    only_a_silent_node_has_a_copy,
    a_backup_may_exist,
    one_old_copy_is_left,
    no_node_has_a_copy,
];

/// The volume has never had a home, so any of its copies may be the real one.
fn nothing_ranks_the_copies(search: &Search<'_>) -> Option<Whereabouts> {
    if search.lost.is_some() {
        return None;
    }
    match (&search.copies[..], search.silent_copy()) {
        ([_, _, ..], _) => Some(Unsure(search.copies.clone())),
        ([only], Some(silent)) => Some(Unsure(vec![only.clone(), silent])),
        _ => None,
    }
}

/// A copy from which the newest backup was made, or of its generation, has at least the data of that backup.
fn copy_is_as_new_as_the_backup(search: &Search<'_>) -> Option<Whereabouts> {
    let Search { catalog, volume, .. } = *search;
    if catalog.may_have_other_backups(volume) {
        // The unread repository of the lost node may have a later generation.
        return None;
    }
    let (source, backup) = catalog.newest_backup(volume)?;
    let known = search.copies.iter().filter_map(|node| Some((node, catalog.entry(node, volume)?)));
    let as_new = known.filter(|(node, entry)| {
        // The first generation has the number 0 on every node, so it proves nothing.
        let has_its_generation = entry.generation > 0 && entry.generation >= backup.generation;
        entry.presence.is_copied() && (*node == source || has_its_generation)
    });
    let (node, _) = as_new.max_by_key(|(_, entry)| entry.generation)?;
    Some(OnOtherNode(node.clone()))
}

/// The user may have plugged the disk of a dead board into another node. Its files would be newer than any backup.
fn disk_may_have_been_carried_over(search: &Search<'_>) -> Option<Whereabouts> {
    let Search { catalog, volume, .. } = *search;
    let is_on_a_disk_of = |node: &NodeName| {
        catalog.layout.disks.iter().any(|(owner, at)| owner == node && Path::new(volume).starts_with(at))
    };
    let has_unexplained_files = |node: &&NodeName| match catalog.entry(node, volume) {
        // It found them when it began to await a restore.
        Some(entry) => entry.is_found,
        None => is_on_a_disk_of(node),
    };
    let nodes: Vec<_> = search.copies.iter().filter(has_unexplained_files).cloned().collect();
    (!nodes.is_empty()).then_some(Unsure(nodes))
}

/// The volume has no home, and its copy on a node that does not answer is at least as new as that node's backup.
fn only_a_silent_node_has_a_copy(search: &Search<'_>) -> Option<Whereabouts> {
    if search.lost.is_some() {
        return None;
    }
    search.silent_copy().map(|node| Away(node, None))
}

/// The copies that are left are older than the backups. A repository that was not read counts as if it had one.
fn a_backup_may_exist(search: &Search<'_>) -> Option<Whereabouts> {
    let Search { catalog, volume, .. } = *search;
    let has_backup = catalog.newest_backup(volume).is_some() || catalog.at_other_target.contains_key(volume);
    (has_backup || catalog.may_have_other_backups(volume)).then_some(InBackups)
}

/// Without a backup, a copy of any age is better than none.
fn one_old_copy_is_left(search: &Search<'_>) -> Option<Whereabouts> {
    if let [only] = &search.copies[..] { Some(OnOtherNode(only.clone())) } else { None }
}

/// Only this answer leads to the advice to start empty, so skep must have looked on all other members.
fn no_node_has_a_copy(search: &Search<'_>) -> Option<Whereabouts> {
    let Search { catalog, volume, lost, .. } = *search;
    let mut members = catalog.swarm.members.iter().map(|member| NodeName::from(member.name()));
    let has_read_all = members.all(|node| Some(&node) == lost || catalog.answers(&node));
    (search.copies.is_empty() && has_read_all && !catalog.is_unseen_folder(volume)).then_some(Nowhere)
}

/// What is known about a volume on all nodes but its home.
pub(super) struct Search<'c> {
    catalog: &'c Catalog,
    volume: &'c str,
    /// Its home. None if it has none.
    lost: Option<&'c NodeName>,
    /// The other nodes that answer and have files in it.
    copies: Vec<NodeName>,
}

impl<'c> Search<'c> {
    pub(super) fn of(catalog: &'c Catalog, volume: &'c str, lost: Option<&'c NodeName>) -> Self {
        let others = catalog.volumes.keys().filter(|node| Some(*node) != lost);
        let copies = others.filter(|node| catalog.has_files(node, volume)).cloned().collect();
        Self { catalog, volume, lost, copies }
    }

    pub(super) fn judge(&self, rules: &[Rule]) -> Whereabouts {
        rules.iter().find_map(|rule| rule(self)).unwrap_or_else(|| Unsure(self.copies.clone()))
    }

    /// A node that does not answer, and had a copy at its last backup.
    fn silent_copy(&self) -> Option<NodeName> {
        self.catalog.copies(self.volume).into_iter().find(|node| !self.catalog.answers(node))
    }
}
