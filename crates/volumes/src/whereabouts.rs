//! The one judgement of where the data of a volume are. The status, plans, lists, restores and all advice use it.
//!
//! It has two steps, and each is a list of rules of which the first one that applies decides:
//!
//! 1. [`at_home`]: does the volume's home still have its data? The home is the node with its label. Without a label, it is
//!    the node that had the label when it left the swarm, or else the one that the backups name ([`Catalog::home`]).
//! 2. [`elsewhere`]: if it does not, or the volume has no home, where are the best data?

mod at_home;
mod elsewhere;
#[cfg(test)]
mod tests;

use std::path::Path;

use skep_agent::backup::folders::is_folder;
use skep_agent::facts::hardware::DataDisk;
use skep_inventory::model::NodeName;

use super::{Catalog, Repositories};
use at_home::{Home, Ruling};
use elsewhere::Search;

/// Where the data of a volume are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Whereabouts {
    /// On the node that has its label.
    OnItsNode(NodeName),
    /// On this node, which has no label for it. It may be the home, as after it has left the swarm and joined again.
    OnOtherNode(NodeName),
    /// Only the user knows whether the files on these nodes are the right ones. Empty if skep has not read enough.
    Unsure(Vec<NodeName>),
    /// On a node that does not answer, or on this disk of it, which is not mounted. A labelled node that only skep cannot
    /// reach is not away, because its services run.
    Away(NodeName, Option<DataDisk>),
    /// Only in backups. Nodes may have older copies.
    InBackups,
    /// No node and no backup has any.
    Nowhere,
}

impl Catalog {
    /// Where the data of a volume are.
    pub fn whereabouts(&self, volume: &str) -> Whereabouts {
        let Some(home) = self.home(volume) else { return self.without(volume, None) };
        match Home::of(self, volume, &home).judge(at_home::RULES) {
            Ruling::Found(whereabouts) => whereabouts,
            Ruling::Lost => self.without(volume, Some(&home)),
        }
    }

    /// Where the best data are if the volume's home is lost. `lost` is None if it has no home.
    pub(super) fn without(&self, volume: &str, lost: Option<&NodeName>) -> Whereabouts {
        Search::of(self, volume, lost).judge(elsewhere::RULES)
    }

    /// The nodes whose copy of a volume counts.
    pub(super) fn current(&self, volume: &str) -> Vec<NodeName> {
        let labelled = self.valid_on(volume);
        // Otherwise each node has data of its own, or only the user can choose between the labels.
        let has_one_real_copy = labelled.len() < 2 && self.is_single(volume);
        if has_one_real_copy {
            match self.whereabouts(volume) {
                Whereabouts::OnItsNode(node)
                | Whereabouts::OnOtherNode(node)
                | Whereabouts::Away(node, _) => {
                    return vec![node];
                }
                // The copies on other nodes are old. A labelled node gets the data back.
                Whereabouts::InBackups if self.home(volume).is_some() => return labelled,
                Whereabouts::InBackups | Whereabouts::Unsure(_) | Whereabouts::Nowhere => {}
            }
        }
        if labelled.is_empty() { self.nodes_with(volume).into_iter().cloned().collect() } else { labelled }
    }

    /// The nodes that a command means if the user names none. Services wait at a label, also if the data are not there.
    pub(super) fn meant_nodes(&self, volume: &str) -> Vec<NodeName> {
        let labelled = self.valid_on(volume);
        if labelled.is_empty() { self.current(volume) } else { labelled }
    }

    /// Whether a node has listed its volumes.
    pub(super) fn answers(&self, node: &NodeName) -> bool {
        self.volumes.contains_key(node)
    }

    /// Whether a repository that was not read may have backups of a volume.
    pub(super) fn may_have_other_backups(&self, volume: &str) -> bool {
        self.repositories != Repositories::Read && !self.is_unwanted && self.is_copied(volume)
    }

    /// Whether a node that answers has a copy which is in use, or is not known to be empty.
    pub(super) fn has_files(&self, node: &NodeName, volume: &str) -> bool {
        let Some(copy) = self.volume(node, volume) else { return false };
        copy.alive().next().is_some() || !self.is_empty(node, volume)
    }

    /// Whether a node has looked into its copy, and has found no file.
    pub fn is_empty(&self, node: &NodeName, volume: &str) -> bool {
        self.measures.get(&(node.clone(), volume.to_owned())).is_some_and(|measure| measure.files == 0)
    }

    /// Whether it is a folder that skep has not looked for. Nodes list a folder by themselves only if it has backups.
    fn is_unseen_folder(&self, volume: &str) -> bool {
        let has_backup = self.entries(volume).any(|(_, entry)| entry.backup.is_some());
        self.lacks_folders && is_folder(volume) && !has_backup
    }

    /// The disk of a node that has a volume or folder, if it is not mounted.
    pub(super) fn missing_disk(&self, node: &NodeName, volume: &str) -> Option<&DataDisk> {
        let mut own = self.missing_disks.iter().filter(|missing| missing.node == *node);
        let missing = if is_folder(volume) {
            own.find(|missing| Path::new(volume).starts_with(&missing.disk.at))
        } else {
            own.find(|missing| missing.has_volumes)
        };
        missing.map(|missing| &missing.disk)
    }
}
