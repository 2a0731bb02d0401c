//! The history of a volume: which copy is the real one, and which backup is the newest.
//!
//! A move, a restore and a choice each begin a generation on the node that gets the data. The step that notes it comes before
//! the label, so no service writes to a copy that an older one outranks. An older skep has only noted the node, with a time;
//! that decides within the first generation.

use skep_agent::backup::volume::SHARE;
use skep_agent::backup::{Entry, Presence, Snapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_backups::age;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::cluster::{Finding, Severity};
use skep_plan::plan::Step;
use skep_plan::plan::backup::BackupAction;

use super::catalog::LostBackup;
use super::copies::is_unique;
use super::{Catalog, step};

impl Catalog {
    /// What each node, also a former one, knows about a volume.
    pub(super) fn entries<'c>(&'c self, volume: &str) -> impl Iterator<Item = (&'c NodeName, &'c Entry)> {
        self.states.iter().filter_map(move |(node, state)| Some((node, state.volumes.get(volume)?)))
    }

    /// Whether a volume has one history. Otherwise each node has data of its own.
    pub(super) fn is_single(&self, volume: &str) -> bool {
        let kept = || {
            self.entries(volume)
                .filter(|(node, it)| it.presence != Presence::Gone && !self.former.contains(node))
        };
        match self.valid_on(volume).len() {
            _ if volume.starts_with(SHARE) => false,
            0 if self.is_unbound(volume) => false,
            0 if self.services(volume).is_empty() => self.recorded(volume).is_some() || kept().count() < 2,
            _ if is_unique(volume, self.swarm.specs()) => true,
            0 => self.is_followed(volume),
            labelled => labelled == 1,
        }
    }

    /// Whether it is a chosen folder that no service binds. It belongs to its node, and gets no label.
    pub(super) fn is_unbound(&self, volume: &str) -> bool {
        let is_unbound = |(_, entry): (_, &Entry)| entry.left_out.is_some();
        let mut kept = self.entries(volume).filter(|(_, entry)| entry.presence != Presence::Gone);
        self.entries(volume).any(is_unbound) && kept.all(is_unbound) && self.services(volume).is_empty()
    }

    /// Whether it is such a folder, and this node has files in it.
    pub(super) fn is_own_folder(&self, node: &NodeName, volume: &str) -> bool {
        self.is_unbound(volume) && self.entry(node, volume).is_some_and(|entry| entry.presence.is_copied())
    }

    /// The node that has the real copy of a volume, as the backups say.
    pub fn recorded(&self, volume: &str) -> Option<NodeName> {
        // The repository of a node's earlier name has the same generation.
        let rank = |(node, entry): &(&NodeName, &Entry)| {
            (entry.generation, entry.presence != Presence::Gone, !self.former.contains(node))
        };
        let newest = self.entries(volume).filter(|(_, entry)| entry.generation > 0).max_by_key(rank);
        newest.map(|(node, _)| node.clone()).or_else(|| Some(self.noted(volume)?.0))
    }

    /// The newest note of the node that has the label: today's name of that node, and the time.
    pub(super) fn noted(&self, volume: &str) -> Option<(NodeName, u64)> {
        let real =
            self.states.values().filter_map(|state| state.real.get(volume)).max_by_key(|real| real.time)?;
        let has_it =
            |node: &NodeName| self.entry(node, volume).is_some_and(|it| it.presence != Presence::Gone);
        let mut renamed =
            self.states.iter().filter(|(node, state)| state.earlier.contains(&real.node) && has_it(node));
        let noted = NodeName(real.node.clone());
        let is_left = !has_it(&noted) && self.entry(&noted, volume).is_none_or(|it| it.generation == 0);
        Some((renamed.next().filter(|_| is_left).map_or(noted, |(node, _)| node.clone()), real.time))
    }

    /// The node that should have the data of a volume. A node that a restore is about to fill does not count.
    pub(super) fn home(&self, volume: &str) -> Option<NodeName> {
        let mut labelled = self.past_moves(volume);
        labelled.retain(|(_, place)| *place != Place::Restoring);
        let label =
            labelled.into_iter().min_by_key(|(member, place)| (*place != Place::Here, !member.takes_tasks()));
        let label = label.map(|(member, _)| member.name().into());
        label.or_else(|| self.left.get(volume).cloned()).or_else(|| self.recorded(volume))
    }

    /// The newest backup of the newest generation that has one, with the node that knows it.
    pub fn newest_backup(&self, volume: &str) -> Option<(&NodeName, &Snapshot)> {
        let home = self.home(volume);
        let all =
            self.entries(volume).filter_map(|(node, entry)| Some((node, entry, entry.backup.as_ref()?)));
        let newest = all.max_by_key(|(node, entry, last)| {
            let standing = (Some(*node) == home.as_ref(), entry.presence != Presence::Gone);
            (
                last.generation,
                !self.is_superseded(volume, last),
                (last.generation == 0).then_some(standing),
                last.time,
                standing,
            )
        });
        newest.map(|(node, _, last)| (node, last))
    }

    /// Whether no other repository can have a newer backup: the node with the label has made this one of its present copy.
    pub(super) fn is_end_of_history(&self, volume: &str, of: &NodeName, backup: &Snapshot) -> bool {
        let place = self.member(of).and_then(|member| self.place(member, volume));
        // A node that has just got the data, or is about to, may have a backup from an earlier stay.
        let is_of_its_copy = self.entry(of, volume).is_none_or(|entry| backup.generation >= entry.generation);
        self.home(volume).as_ref() == Some(of)
            && !self.labelled(volume).is_empty()
            && place != Some(Place::Restoring)
            && is_of_its_copy
    }

    /// Whether a node has made a later backup in the same history, as under a new name. Clocks may say otherwise.
    pub(super) fn is_superseded(&self, volume: &str, backup: &Snapshot) -> bool {
        self.entries(volume).any(|(_, entry)| {
            let has_gone_on = entry
                .backup
                .as_ref()
                .is_some_and(|last| last.id != backup.id && last.generation == backup.generation);
            has_gone_on && entry.history.iter().any(|earlier| earlier.id == backup.id)
        })
    }

    /// The finding if another target has a newer backup of a volume than this one, with the number of that target from 1.
    /// Targets get their backups one after the other, so it is only an error if this one has missed a run.
    pub fn newer_at_other_target(&self, volume: &str) -> Option<(usize, Finding)> {
        let ((_, own), (target, other)) = (self.newest_backup(volume)?, self.newest_elsewhere.get(volume)?);
        let severity = match other.time.saturating_sub(own.time) {
            _ if other.generation < own.generation || !self.is_single(volume) => return None,
            _ if other.generation > own.generation => Severity::Error,
            3600.. => Severity::Error,
            30.. => Severity::Warning,
            _ => return None,
        };
        let (target, ages) = (target + 1, [other, own].map(|backup| age(backup, self.now)));
        let message =
            format!("the target {target} has a newer backup of {volume}: it is {}, not {}", ages[0], ages[1]);
        let help = format!("`--target {target}` restores that one, and `--target 1` the older one");
        Some((target, Finding::rated(severity, message).remedy(help)))
    }

    /// The warning if a volume had a newer backup than its newest one.
    pub fn newer_on_lost_stand_in(&self, volume: &str) -> Option<Finding> {
        let order = |backup: &Snapshot| (backup.generation, backup.time);
        let all = self.on_lost_stand_ins.iter().filter(|lost| lost.volume == volume);
        let LostBackup { holder, backup, .. } = all.max_by_key(|lost| order(&lost.backup))?;
        let age = age(backup, self.now);
        let message = format!("the newest backup of {volume} is {age}, but is out of reach on {holder}");
        let help = format!("if you need that one, stop here and bring {holder} or its disk back");
        (order(backup) > order(self.newest_backup(volume)?.1)).then(|| Finding::warning(message).remedy(help))
    }

    /// The nodes that have backups of a volume from its time before or beside this node.
    pub fn earlier_nodes(&self, volume: &str, node: &NodeName) -> Vec<&NodeName> {
        let others = self.entries(volume).filter(|(other, entry)| *other != node && entry.backup.is_some());
        if self.is_single(volume) { others.map(|(other, _)| other).collect() } else { Vec::new() }
    }

    /// The volumes in the state of a new machine that it must not restore, because their history has gone on elsewhere.
    pub fn outdated_on(&self, node: &NodeName) -> Vec<String> {
        let is_outdated = |volume: &&String| {
            let places =
                self.recorded(volume).into_iter().chain(self.newest_backup(volume).map(|(of, _)| of.clone()));
            self.is_single(volume) && places.into_iter().any(|other| other != *node)
        };
        self.states
            .get(node)
            .into_iter()
            .flat_map(|state| state.volumes.keys())
            .filter(is_outdated)
            .cloned()
            .collect()
    }

    /// The step that begins a generation of these volumes on a node. None if it has no backups.
    pub(super) fn begin(&self, node: &NodeName, volumes: &[String]) -> Option<Step> {
        let known =
            volumes.iter().flat_map(|volume| self.entries(volume)).map(|(_, entry)| entry.generation + 1);
        // The time also outranks what is in a repository that was not read.
        let generation = known.fold(self.now, u64::max);
        (self.ready.contains(node) && !volumes.is_empty())
            .then(|| step(node, BackupAction::Record { volumes: volumes.to_vec(), generation }))
    }
}
