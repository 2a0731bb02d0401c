//! The one judgement of where the data of a volume are. The status, plans, lists, restores and all advice use it.

use std::path::Path;

use skep_agent::backup::Presence;
use skep_agent::backup::folders::is_folder;
use skep_agent::facts::hardware::DataDisk;
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_labels::Place;
use skep_stack::tasks::{is_down, node_name};

use super::{Catalog, Repositories};

/// Where the data of a volume are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Whereabouts {
    /// On the node that has its label.
    OnItsNode(NodeName),
    /// On this node, whose label does not say so.
    OnOtherNode(NodeName),
    /// Only the user knows whether the files on these nodes are the right ones. Empty if skep has not read enough.
    Unsure(Vec<NodeName>),
    /// On a node that is off, or on this disk of it, which is not mounted.
    Away(NodeName, Option<DataDisk>),
    /// Only in backups. Nodes may have older copies.
    InBackups,
    /// No node and no backup has any.
    Nowhere,
}

impl Catalog {
    /// Where the data of a volume are.
    pub fn whereabouts(&self, volume: &str) -> Whereabouts {
        let home = self.home(volume);
        let found = home.as_ref().and_then(|home| self.at_home(volume, home));
        found.unwrap_or_else(|| self.without(volume, home.as_ref()))
    }

    /// None if this node has lost them.
    fn at_home(&self, volume: &str, node: &NodeName) -> Option<Whereabouts> {
        let (member, entry) = (self.member(node), self.entry(node, volume));
        let place = member.and_then(|member| self.place(skep_docker::Node(member), volume));
        let is_labelled = matches!(place, Some(Place::Here | Place::MovingTo(_)));
        let generation = |node: &NodeName| self.entry(node, volume).map_or(0, |it| it.generation);
        let is_outranked = self.recorded(volume).is_some_and(|real| generation(&real) > generation(node));
        let (is_up, has_files) =
            (member.is_some_and(|member| !is_down(member)), self.has_files(node, volume));
        match () {
            () if self.former.contains(node) => return None,
            () if is_labelled => {}
            // Its label may have gone with a node that had a later generation.
            () if is_up
                && has_files
                && self.may_have_other_backups(volume)
                && entry.is_none_or(|it| !it.is_found) =>
            {
                return Some(Whereabouts::Unsure(Vec::new()));
            }
            // The disk may be from a board that died before its first backup.
            () if is_outranked && has_files && entry.is_none_or(|it| it.presence == Presence::Gone) => {
                return Some(Whereabouts::Unsure(vec![node.clone()]));
            }
            () if is_outranked && entry.is_none_or(|it| !it.is_found) => return None,
            () => {}
        }
        if let Some(disk) = self.missing_disk(node, volume) {
            return Some(Whereabouts::Away(node.clone(), Some(disk.clone())));
        }
        let presence = entry.map(|entry| entry.presence);
        let (own, other) = (Whereabouts::OnItsNode(node.clone()), Whereabouts::OnOtherNode(node.clone()));
        if !self.volumes.contains_key(node) {
            let has_none =
                place == Some(Place::Lost) || matches!(presence, Some(Presence::Awaited | Presence::Gone));
            return match () {
                () if is_labelled && is_up => Some(own),
                // A node that has its label and is off may have got the volume after it last stored its state.
                () if (has_none && !is_labelled)
                    || (member.is_none() && entry.is_none() && !self.left.contains_key(volume)) =>
                {
                    None
                }
                () => Some(Whereabouts::Away(node.clone(), None)),
            };
        }
        match () {
            () if entry.is_some_and(|it| it.is_found) && has_files => {
                Some(Whereabouts::Unsure(vec![node.clone()]))
            }
            () if presence == Some(Presence::Awaited) => None,
            () if has_files => Some(if is_labelled { own } else { other }),
            () if self.is_unseen(volume) && !is_labelled => self.left.contains_key(volume).then_some(other),
            () if self.is_unseen(volume) => Some(own),
            // It is new, or the user has started it empty.
            () if entry.is_some_and(|it| it.is_new) || !self.has_had_files(volume) => match is_labelled {
                true => Some(own),
                false => self.volume(node, volume).map(|_| other),
            },
            () => None,
        }
    }

    /// Where the best data are if this node is lost.
    pub(super) fn without(&self, volume: &str, lost: Option<&NodeName>) -> Whereabouts {
        let others = self.volumes.keys().filter(|node| Some(*node) != lost && self.has_files(node, volume));
        let (others, newest) = (Vec::from_iter(others.cloned()), self.newest_backup(volume));
        let is_as_new = |node: &&NodeName| {
            let entry = self.entry(node, volume).filter(|it| it.presence.is_copied());
            entry
                .zip(newest)
                .is_some_and(|(entry, (of, last))| of == *node || entry.generation >= last.generation.max(1))
        };
        // A disk from a dead board may have been plugged into another node.
        let may_be_carried = |node: &&NodeName| {
            let mut disks = self
                .layout
                .disks
                .iter()
                .filter(|(own, at)| own == *node && Path::new(volume).starts_with(at));
            self.entry(node, volume).map_or(disks.next().is_some(), |it| it.is_found)
        };
        let as_new = others
            .iter()
            .filter(is_as_new)
            .max_by_key(|node| self.entry(node, volume).map(|it| it.generation));
        let carried = Vec::from_iter(others.iter().filter(may_be_carried).cloned());
        let off =
            self.copies(volume).into_iter().find(|node| lost.is_none() && !self.volumes.contains_key(node));
        let may_have_backup = self.may_have_other_backups(volume);
        match (as_new, off, &others[..]) {
            (.., [_, _, ..]) if lost.is_none() => Whereabouts::Unsure(others),
            (_, Some(off), [node]) => Whereabouts::Unsure(vec![node.clone(), off]),
            // The repository of the lost node may have a later generation.
            (Some(node), ..) if !may_have_backup => Whereabouts::OnOtherNode(node.clone()),
            _ if !carried.is_empty() => Whereabouts::Unsure(carried),
            (_, Some(node), _) => Whereabouts::Away(node, None),
            _ if newest.is_some() || self.at_other_target.contains_key(volume) => Whereabouts::InBackups,
            _ if may_have_backup => Whereabouts::InBackups,
            (.., [node]) => Whereabouts::OnOtherNode(node.clone()),
            (.., []) if !self.is_unseen(volume) && self.sees_all_but(lost) => Whereabouts::Nowhere,
            _ => Whereabouts::Unsure(others),
        }
    }

    /// Whether a repository that was not read may have backups of a volume.
    pub(super) fn may_have_other_backups(&self, volume: &str) -> bool {
        self.repositories != Repositories::Read && !self.is_unwanted && self.is_copied(volume)
    }

    /// Whether a node that answers has a copy which is in use, or is not known to be empty.
    pub(super) fn has_files(&self, node: &NodeName, volume: &str) -> bool {
        let measure = self.measures.get(&(node.clone(), volume.to_owned()));
        self.volume(node, volume)
            .is_some_and(|own| own.alive().next().is_some() || measure.is_none_or(|it| it.files > 0))
    }

    /// Whether the backups have files of a volume, or a dump of it.
    fn has_had_files(&self, volume: &str) -> bool {
        let has_dump =
            self.dumps_of(volume, self.specs()).iter().any(|dump| self.newest_backup(dump).is_some());
        let has_moved = || self.entries(volume).any(|(_, entry)| entry.generation > 0);
        has_dump
            || (self.is_copied(volume)
                && self.newest_backup(volume).map_or_else(has_moved, |(_, last)| last.files > 0))
    }

    fn is_unseen(&self, volume: &str) -> bool {
        self.lacks_folders
            && is_folder(volume)
            && !self.entries(volume).any(|(_, entry)| entry.backup.is_some())
    }

    fn sees_all_but(&self, lost: Option<&NodeName>) -> bool {
        let mut members = self.swarm.nodes.iter().map(|member| NodeName::from(node_name(member)));
        members.all(|node| Some(&node) == lost || self.volumes.contains_key(&node))
    }

    pub(super) fn missing_disk(&self, node: &NodeName, volume: &str) -> Option<&DataDisk> {
        let mut own = self.missing_disks.iter().filter(|missing| missing.node == *node);
        own.find(
            |it| if is_folder(volume) { Path::new(volume).starts_with(&it.disk.at) } else { it.has_volumes },
        )
        .map(|missing| &missing.disk)
    }
}
