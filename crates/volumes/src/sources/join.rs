//! The one constructor of a [`Catalog`]: it joins what nodes and repositories have said with the labels of the swarm.

use skep_agent::backup::folders::is_folder;
use skep_agent::backup::peers::{Holding, NODES, Peer};
use skep_agent::backup::volume::{Volume, VolumeKind};
use skep_agent::backup::{Installed, State};
use skep_agent::facts::Facts;
use skep_agent::facts::hardware::DiskState;
use skep_agent::server::data::{Answer, Measured};
use skep_inventory::model::NodeName;
use skep_plan::cluster::frequent_copies::lost_stand_in;

use super::{Asked, Sources, measure};
use crate::catalog::LostBackup;
use crate::{Catalog, MissingDisk, Repositories};

impl Catalog {
    /// A node whose lists are faults is not among the `volumes`, like one that is off.
    pub fn new(sources: &Sources<'_>) -> Self {
        let backup = sources.inventory.map(|inventory| inventory.backup.as_ref());
        let target = sources.wanted.target;
        let mut catalog = Self {
            layout: sources.layout.clone(),
            swarm: sources.swarm.clone(),
            left: sources.left.clone(),
            readiness: sources.readiness.clone(),
            now: sources.now,
            is_unwanted: matches!(backup, Some(None)),
            rules: backup.flatten().map(|backup| backup.volumes.clone()).unwrap_or_default(),
            repositories: Repositories::NotAsked,
            lacks_folders: sources.asked != Asked::ForData,
            ..Self::default()
        };
        for (node, host) in sources.hosts.into_iter().flatten() {
            catalog.add_facts(node, &host.facts, target);
        }
        for (node, answer) in &sources.answers {
            catalog.add_answer(node, answer, target);
        }
        if sources.asked != Asked::ForFacts {
            catalog.ready = catalog.states.keys().cloned().collect();
        }
        catalog.add_stored(sources);
        catalog.forget_lost_stand_ins(sources);
        for (node, answer) in &sources.answers {
            catalog.add_measured(node, answer, sources);
        }
        catalog
    }

    fn add_facts(&mut self, node: &NodeName, facts: &Facts, target: usize) {
        self.projects.insert(node.clone(), facts.surroundings.projects.clone());
        self.layout
            .failing
            .extend(facts.surroundings.hardware.failing.clone().map(|failing| (node.clone(), failing)));
        if let Some(has) = &facts.backup {
            // The inventory of `skep serve` has no `backup`.
            self.is_unwanted &= facts.usage.is_none();
            self.add_backups(node, has, &facts.surroundings.holding, target);
        }
        if let Some(usage) = &facts.usage {
            let volume = |name: &String| {
                if is_folder(name) {
                    Volume::folder(name)
                } else {
                    Volume { name: name.clone(), ..Volume::default() }
                }
            };
            self.volumes.insert(node.clone(), usage.volumes.iter().map(volume).collect());
        }
        let missing = facts.surroundings.hardware.disks.iter().filter(|it| it.state == DiskState::Missing);
        self.missing_disks.extend(missing.map(|disk| MissingDisk {
            node: node.clone(),
            disk: disk.clone(),
            has_volumes: facts.swarm_files.data_directory().starts_with(&disk.at),
        }));
    }

    fn add_answer(&mut self, node: &NodeName, answer: &Answer, target: usize) {
        if let Some(has) = &answer.backups {
            self.add_backups(node, has, answer.holding.as_ref().unwrap_or(&Holding::default()), target);
        }
        if let (Ok(volumes), Ok(projects)) = (&answer.volumes, &answer.projects) {
            self.volumes.insert(node.clone(), volumes.clone());
            self.projects.insert(node.clone(), projects.clone());
        }
        if let Ok(sizes) = &answer.sizes {
            self.sizes.insert(node.clone(), sizes.clone());
        }
    }

    fn add_backups(&mut self, node: &NodeName, has: &Installed, holding: &Holding, target: usize) {
        self.readiness.extend(has.readiness.clone().map(|own| (node.clone(), own)));
        self.add_held(node, has, holding);
        if target == 0 && has.state.repository.starts_with(NODES) {
            self.add_holders(node, &has.peers);
        }
        for (number, state) in has.states().enumerate() {
            if number == target {
                self.states.insert(node.clone(), state.clone());
            } else {
                self.add_other_target(number, state);
            }
        }
    }

    fn add_held(&mut self, holder: &NodeName, has: &Installed, holding: &Holding) {
        // Commands read the first target, and a holder that was off may have an outdated repository.
        if !has.state.repository.starts_with(NODES) {
            return;
        }
        let is_held = |note: &&State| {
            Peer::holder_of(&has.peers, &note.repository).is_some_and(|peer| peer.name == holder.0)
        };
        let newest =
            |note: &State| note.volumes.values().flat_map(|entry| &entry.backup).map(|last| last.time).max();
        let notes = holding
            .repositories
            .iter()
            .filter(is_held)
            .chain(holding.standing_in.iter().filter(|note| newest(note).is_some()));
        for note in notes {
            let of = NodeName::from(note.repository.as_str());
            if self.on_holders.get(&of).is_none_or(|(_, known)| newest(note) >= newest(known)) {
                self.on_holders.insert(of, (holder.clone(), note.clone()));
            }
        }
    }

    /// A node that was off may have outdated settings. Each node knows its own holder best.
    fn add_holders(&mut self, node: &NodeName, peers: &[Peer]) {
        for peer in peers {
            self.spare_holders.extend(peer.is_spare.then(|| peer.name.as_str().into()));
            for held in peer.holds.iter().map(|name| NodeName::from(name.as_str())) {
                if held == *node || !self.holder_of.contains_key(&held) {
                    self.holder_of.insert(held, peer.name.as_str().into());
                }
            }
        }
    }

    fn add_stored(&mut self, sources: &Sources<'_>) {
        for (&target, stored) in &sources.stored {
            if target != sources.wanted.target {
                stored.states.values().for_each(|state| self.add_other_target(target, state));
                continue;
            }
            self.repositories = stored.fault.clone().map_or(Repositories::Read, Repositories::Failed);
            for (node, state) in &stored.states {
                // A node that cannot read its own state keeps that fault.
                let fill = |own: &mut State| own.volumes.clone_from(&state.volumes);
                self.states.entry(node.as_str().into()).and_modify(fill).or_insert_with(|| state.clone());
            }
            let is_former = |node: &&NodeName| sources.inventory.is_some_and(|all| all.node(node).is_none());
            self.former = self.states.keys().filter(is_former).cloned().collect();
        }
    }

    /// A state still lists the backups on a stand-in that has left the inventory, or has got a new machine.
    fn forget_lost_stand_ins(&mut self, sources: &Sources<'_>) {
        let has_left = |holder: &NodeName| sources.inventory.is_some_and(|all| all.node(holder).is_none());
        let holding = |holder: &NodeName| {
            sources.answers.get(holder).filter(|answer| answer.backups.is_some())?.holding.as_ref()
        };
        for (volume, entry) in self.states.values_mut().flat_map(|state| &mut state.volumes) {
            entry.history.retain(|backup| lost_stand_in(backup, has_left, holding).is_none());
            if let Some(newest) = &entry.backup
                && let Some(holder) = lost_stand_in(newest, has_left, holding)
            {
                self.on_lost_stand_ins.push(LostBackup {
                    volume: volume.clone(),
                    holder,
                    backup: newest.clone(),
                });
                entry.backup = entry.history.last().cloned();
            }
        }
    }

    fn add_measured(&mut self, node: &NodeName, answer: &Answer, sources: &Sources<'_>) {
        if !self.volumes.contains_key(node) {
            return;
        }
        for name in sources.to_measure(self, node).into_keys() {
            let Some(measured) = answer.measured.get(&name) else { continue };
            if is_folder(&name) {
                self.list_folder(node, &name, measured, sources);
            }
            self.measures.extend(measure(measured).map(|found| ((node.clone(), name), found)));
        }
    }

    /// Keeps a folder among the volumes of a node, or adds it, if it is in use or may have data.
    fn list_folder(&mut self, node: &NodeName, name: &str, measured: &Measured, sources: &Sources<'_>) {
        let found = measure(measured);
        let is_new = self.entry(node, name).is_some_and(|entry| entry.is_new);
        // Users make an empty folder on each node, because the swarm binds only what exists.
        let may_have_data =
            measured.found.is_err() || found.as_ref().is_some_and(|found| found.files > 0 || is_new);
        let is_followed = sources.follows(self, name);
        let volumes = self.volumes.entry(node.clone()).or_default();
        let own = volumes.iter().position(|volume| volume.name == name).map(|place| volumes.remove(place));
        let is_used = own.as_ref().is_some_and(|own| own.alive().next().is_some());
        let kind = if found.is_some_and(|found| found.is_remote) {
            VolumeKind::Elsewhere
        } else {
            VolumeKind::Folder
        };
        if is_used || (may_have_data && (is_followed || own.is_some())) {
            volumes.push(Volume { kind, ..own.unwrap_or_else(|| Volume::folder(name)) });
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_agent::backup::{Snapshot, stored};
    use skep_world::World;

    use super::*;

    /// The backup of n2 that a restore takes, and its warning. The newer one was on `stand_in`, and n3 has this holding.
    fn newest(stand_in: &str, holding: Option<Holding>) -> (String, Option<String>) {
        let mut state = State::default();
        for (id, time, node) in [("older", 0, None), ("newer", 7200, Some(format!("n2+{stand_in}")))] {
            state.add_backup("db", Snapshot { id: id.to_owned(), time, node, ..Snapshot::default() }, None);
        }
        let world = World::new("home").manager("n1").worker("n3");
        let mut sources = Sources { now: 18_000, ..Sources::of_inventory(&world.inventory) };
        let states = [("n2".to_owned(), state)].into();
        sources.stored.insert(0, stored::Answer { states, ..Default::default() });
        let answer = Answer {
            volumes: Ok(Vec::new()),
            sizes: Ok(Default::default()),
            measured: Default::default(),
            projects: Ok(Default::default()),
            backups: Some(Installed::default()),
            holding,
        };
        sources.answers.insert("n3".into(), answer);
        let catalog = Catalog::new(&sources);
        let warning = catalog.newer_on_lost_stand_in("db").map(|finding| finding.message);
        (catalog.newest_backup("db").unwrap().1.id.clone(), warning)
    }

    #[test]
    fn an_older_backup_counts_if_the_stand_in_of_the_newest_has_lost_it() {
        let standing_in = vec![State { repository: "n2".to_owned(), ..State::default() }];
        assert_eq!(
            newest("n3", Some(Holding { standing_in, ..Holding::default() })),
            ("newer".to_owned(), None)
        );
        for holder in ["n3", "n4"] {
            let warning = format!("the newest backup of db is 3 h old, but is out of reach on {holder}");
            assert_eq!(newest(holder, Some(Holding::default())), ("older".to_owned(), Some(warning)));
        }
    }

    #[test]
    fn a_stand_in_whose_folder_was_not_listed_has_lost_nothing() {
        assert_eq!(newest("n3", None), ("newer".to_owned(), None));
    }
}
