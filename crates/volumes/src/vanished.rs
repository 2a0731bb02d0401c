//! Compares the backups that nodes have noted with those that the target has.
//!
//! The note of a backup that is gone still shows that its volume has had data. So it stays in the catalog, and keeps a
//! service from starting empty. Only the words about backups leave it out.

use std::collections::BTreeSet;

use skep_agent::backup::Snapshot;
use skep_base::words::{list, typed_word};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;

use super::Catalog;
use super::restore::Route;

impl Catalog {
    /// The repositories in which these nodes have noted their newest backups, by the names of their nodes.
    pub fn noted_repositories(&self, nodes: &[NodeName]) -> BTreeSet<String> {
        let asked = nodes.iter().filter(|node| self.ready.contains(node));
        let noted = asked.flat_map(|node| self.newest_of(node).map(move |(_, last)| repository(node, last)));
        noted.map(str::to_owned).collect()
    }

    /// Whether the target is known to lack a backup that a node has noted.
    pub(super) fn has_vanished(&self, node: &NodeName, backup: &Snapshot) -> bool {
        match self.held.get(repository(node, backup)) {
            Some(Ok(ids)) => !ids.iter().any(|id| id.starts_with(&backup.id)),
            _ => backup.node.is_none() && self.states.get(node).is_some_and(|state| state.is_lost),
        }
    }

    /// Whether the target was asked for a backup, and has not answered.
    pub(super) fn is_unconfirmed(&self, node: &NodeName, backup: &Snapshot) -> bool {
        self.held.get(repository(node, backup)).is_some_and(Result::is_err)
    }

    fn newest_of(&self, node: &NodeName) -> impl Iterator<Item = (&String, &Snapshot)> {
        let entries = self.states.get(node).into_iter().flat_map(|state| &state.volumes);
        entries.filter_map(|(name, entry)| Some((name, entry.backup.as_ref()?)))
    }
}

/// The name of the repository that has a backup which this node has noted.
pub(super) fn repository<'a>(node: &'a NodeName, backup: &'a Snapshot) -> &'a str {
    backup.node.as_ref().unwrap_or(&node.0)
}

/// One warning for all volumes whose newest backup is gone.
pub fn warning(catalog: &Catalog) -> Option<Finding> {
    let mut volumes = BTreeSet::new();
    for node in &catalog.ready {
        let gone = catalog.newest_of(node).filter(|(_, last)| catalog.has_vanished(node, last));
        volumes.extend(gone.map(|(name, _)| name).filter(|name| catalog.volume(node, name).is_some()));
    }
    if volumes.is_empty() {
        return None;
    }
    let message = format!("the target no longer has the newest backup of {}", list(&Vec::from_iter(volumes)));
    let help = "check that the target has its disk, and run `skep volume backup`; if that finds no repository, \
                `skep up` makes a new one";
    Some(Finding::warning(message).remedy(help))
}

/// The refusal of a restore whose repository has no backup of its volume.
pub fn refusal(catalog: &Catalog, Route { volume, of, on }: &Route) -> Finding {
    let word = typed_word(volume);
    let message = format!("{of} has no backup of {volume}");
    let is_noted = catalog.newest_backup(volume).is_some_and(|(newest, _)| newest == of);
    if !is_noted || catalog.absence(volume).is_none() {
        return Finding::new(&[], message, format!("`skep volume ls {word}` lists them"));
    }
    let mut rest = catalog.clone();
    if let Some(entry) = rest.states.get_mut(of).and_then(|state| state.volumes.get_mut(volume)) {
        entry.backup = None;
    }
    let way = match rest.newest_backup(volume) {
        Some((other, _)) => format!("`skep volume restore {word} --of {other} --on {on}` takes an older one"),
        None => rest.way_back(volume, catalog.home(volume).as_ref(), &on.0),
    };
    Finding::new(
        &[],
        message,
        format!("check that the target has its disk; if they are gone for good, {way}"),
    )
}
