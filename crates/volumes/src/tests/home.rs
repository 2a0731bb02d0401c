//! A home without nodes: machines, copies of the volume `data`, and repositories. It executes the steps of real plans, and
//! keeps its states with the agent's own functions. Beside that, it knows the truth.

use std::collections::BTreeMap;

use skep_agent::backup::owner::{Owner, Tagged};
use skep_agent::backup::{RealCopy, State};
use skep_agent::host::Fault;
use skep_plan::cluster::volume_labels::Place;

use super::*;
use crate::Repositories;

pub(super) const DATA: &str = "data";

/// Files on a disk.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Files {
    pub(super) id: u64,
    /// The number of the last write that they have.
    pub(super) content: u64,
    /// How often the service had got another copy when it last got this one.
    pub(super) line: u64,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Machine {
    id: String,
    /// The name in its settings.
    pub(super) node: String,
    pub(super) is_on: bool,
    /// Whether the inventory has it.
    pub(super) is_member: bool,
    /// Seconds that its clock is ahead.
    pub(super) skew: u64,
    pub(super) files: Option<Files>,
    staged: Option<u64>,
    state: State,
}

#[derive(Debug, Default)]
struct Repository {
    snapshots: Vec<Tagged>,
    states: BTreeMap<String, State>,
    /// The machine that has it. None for a NAS.
    holder: Option<usize>,
}

/// Where the repositories are.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) enum Target {
    #[default]
    Nas,
    Nodes,
}

#[derive(Debug, Default)]
pub(super) struct Home {
    pub(super) target: Target,
    pub(super) machines: Vec<Machine>,
    repositories: BTreeMap<String, Repository>,
    pub(super) labels: BTreeMap<String, Place>,
    /// What each snapshot really has.
    contents: BTreeMap<String, u64>,
    /// The files of each backup that a member has made, the oldest first, with its repository.
    pub(super) backups: Vec<(Files, String)>,
    /// The copy that the service has last run on, and its line.
    pub(super) real: (u64, u64),
    pub(super) now: u64,
    numbers: u64,
}

impl Repository {
    fn stored(&self) -> Option<State> {
        let owner = Owner::of(&self.snapshots);
        let is_owners = |one: &&Tagged| match &owner {
            Some(owner) => one.id == owner.snapshot || (one.has("state") && one.is_by(&owner.machine)),
            None => one.has("state"),
        };
        Some(self.states[&self.snapshots.iter().rfind(is_owners)?.id].clone())
    }
}

impl Home {
    /// Three nodes. The service has run on n2.
    pub(super) fn new(target: Target) -> Self {
        let mut home = Self { target, now: NOW, ..Self::default() };
        ["n1", "n2", "n3"].into_iter().for_each(|node| home.add(node, None));
        home.assign_holders();
        home.machines[1].files = Some(home.new_files(0));
        home.label("n2", Some(Place::Here));
        home
    }

    pub(super) fn number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    fn new_files(&mut self, content: u64) -> Files {
        Files { id: self.number(), content, line: 0 }
    }

    pub(super) fn member(&self, node: &str) -> Option<usize> {
        self.machines.iter().position(|it| it.is_member && it.node == node)
    }

    /// The machine on which the service runs.
    pub(super) fn running(&self) -> Option<usize> {
        let (node, _) = self.labels.iter().find(|(_, place)| **place == Place::Here)?;
        self.member(node).filter(|at| self.machines[*at].is_on && self.machines[*at].files.is_some())
    }

    /// The newest backup of the last line that has one.
    pub(super) fn newest(&self) -> Option<Files> {
        self.backups.iter().map(|(files, _)| *files).max_by_key(|files| files.line)
    }

    /// Whether a machine holds a backup that lacks nothing of the newest one.
    pub(super) fn holds_latest_data(&self, at: usize) -> bool {
        let mut held = self.backups.iter().filter(|(_, of)| self.repositories[of].holder == Some(at));
        held.any(|(files, _)| self.newest().is_some_and(|newest| files.content >= newest.content))
    }

    pub(super) fn content(&self, snapshot: &str) -> u64 {
        self.contents[snapshot]
    }

    fn label(&mut self, node: &str, place: Option<Place>) {
        self.labels.remove(node);
        self.labels.extend(place.clone().map(|place| (node.to_owned(), place)));
        self.member(node).filter(|_| place == Some(Place::Here)).into_iter().for_each(|at| self.choose(at));
    }

    /// The copy of this machine is the real one from now on.
    fn choose(&mut self, at: usize) {
        if let Some(files) = self.machines[at].files.as_mut().filter(|it| it.id != self.real.0) {
            self.real = (files.id, self.real.1 + 1);
            files.line = self.real.1;
        }
    }

    fn store(&mut self, node: &str, tags: &[&str], state: Option<State>) -> String {
        let id = format!("{:08}", self.number());
        let repository = self.repositories.entry(node.to_owned()).or_default();
        repository
            .snapshots
            .push(Tagged { id: id.clone(), tags: tags.iter().map(|tag| tag.to_string()).collect() });
        repository.states.extend(state.map(|state| (id.clone(), state)));
        id
    }

    fn store_state(&mut self, at: usize) {
        let Machine { id, node, state, .. } = self.machines[at].clone();
        if self.reaches(&node) {
            self.store(&node, &["state", &format!("machine={id}")], Some(state));
        }
    }

    /// Whether the repository of a node can be used or made.
    pub(super) fn reaches(&self, node: &str) -> bool {
        self.repositories.get(node).and_then(|it| it.holder).is_none_or(|at| self.machines[at].is_on)
    }

    /// What `skep up` and `skep node rm` do with the target `nodes`. The repositories of a machine that has gone are lost.
    pub(super) fn assign_holders(&mut self) {
        let is_lost =
            |repository: &Repository| repository.holder.is_some_and(|at| !self.machines[at].is_member);
        let lost: Vec<_> =
            self.repositories.iter().filter(|(_, it)| is_lost(it)).map(|(node, _)| node.clone()).collect();
        for node in lost {
            self.repositories.remove(&node);
            self.backups.retain(|(_, own)| *own != node);
            if let Some(at) = self.member(&node) {
                // As for a blank disk without any backup, only the node's new join shows that its data are gone too.
                if self.machines[at].files.is_none() && self.labels.get(&node) == Some(&Place::Here) {
                    self.labels.insert(node.clone(), Place::Lost);
                }
                self.repositories.insert(node, Repository::default());
                let Machine { id, state, .. } = &mut self.machines[at];
                *state = State { machine: id.clone(), ..State::default().taken_over(Some(state)) };
                self.night(at, false);
            }
        }
        for node in Vec::from_iter(self.repositories.keys().cloned()) {
            let own = self.member(&node);
            let others = (0..self.machines.len())
                .filter(|at| self.machines[*at].is_member && self.machines[*at].is_on);
            let next = others.min_by_key(|at| {
                (Some(*at) == own, self.machines[*at].state.earlier.contains(&node), Some(*at) < own)
            });
            let holder = &mut self.repositories.get_mut(&node).unwrap().holder;
            if self.target == Target::Nodes && (holder.is_none() || *holder == own) {
                *holder = next;
            }
        }
    }

    /// Another holder takes a backup while the usual one is off. Here it also has the older ones.
    pub(super) fn stand_in(&mut self, Step { node, action }: &Step) {
        if !matches!(action, Action::Backup(BackupAction::Copy { .. })) || self.reaches(&node.0) {
            return;
        }
        let mut holders = self.repositories.values().filter_map(|it| it.holder);
        if let Some(other) = holders.find(|at| self.machines[*at].is_on && self.machines[*at].node != node.0)
        {
            self.repositories.get_mut(&node.0).unwrap().holder = Some(other);
        }
    }

    /// Whether a step fails because a holder is off.
    pub(super) fn fails(&self, Step { node, action }: &Step) -> bool {
        match action {
            Action::Backup(BackupAction::Fetch { of, .. } | BackupAction::Prepare { of, .. }) => {
                !self.reaches(&of.0)
            }
            Action::Backup(BackupAction::Copy { .. }) => !self.reaches(&node.0),
            _ => false,
        }
    }

    /// False if it was lost with its holder.
    pub(super) fn has_snapshot(&self, id: &str) -> bool {
        self.repositories.values().flat_map(|it| &it.snapshots).any(|one| one.id == id)
    }

    /// The state in a repository, with all its backups. None if the repository does not exist.
    fn inherited(&self, node: &str) -> Option<State> {
        let repository = self.repositories.get(node)?;
        Some(repository.stored().unwrap_or_default().with_all_backups(&repository.snapshots))
    }

    fn claim(&mut self, node: &str, machine: &str, state: State) {
        let tag = Owner::claim(&self.repositories[node].snapshots, machine);
        self.store(node, &[&tag], Some(state));
    }

    /// `skep up` for a new machine, which may have a disk with files.
    pub(super) fn add(&mut self, node: &str, files: Option<Files>) {
        let (id, stored) = (format!("m{}", self.number()), self.inherited(node));
        let mut state = State { machine: id.clone(), ..stored.clone().unwrap_or_default().taken_over(None) };
        let is_awaited =
            |state: &State| state.volumes.get(DATA).is_some_and(|it| it.presence == Presence::Awaited);
        state.find(Vec::from_iter(
            files.filter(|_| is_awaited(&state)).map(|it| (DATA.to_owned(), Some(it.id.to_string()))),
        ));
        self.repositories.entry(node.to_owned()).or_default();
        if stored.is_some() {
            self.claim(node, &id, state.clone());
        }
        self.machines.push(Machine {
            id,
            node: node.to_owned(),
            is_on: true,
            is_member: true,
            files,
            state,
            ..Machine::default()
        });
        let (at, is_moved) =
            (self.machines.len() - 1, !self.labels.is_empty() && !self.labels.contains_key(node));
        let is_outdated = is_moved || !self.catalog(Repositories::Read).outdated_on(&node.into()).is_empty();
        match self.machines[at]
            .state
            .volumes
            .get(DATA)
            .cloned()
            .filter(|_| is_awaited(&self.machines[at].state))
        {
            Some(Entry { backup: Some(_), .. }) if is_outdated => self.machines[at].state.lose(DATA),
            Some(Entry { backup: Some(last), is_found: false, .. }) => {
                self.machines[at].files = Some(self.new_files(self.content(&last.id)));
                self.machines[at].state.fill(DATA);
            }
            _ => {}
        }
        let inherited = self.labels.remove(node).and_then(Place::of_successor);
        self.labels.extend(inherited.map(|place| (node.to_owned(), place)));
    }

    /// `skep node rm` of a machine that is off.
    pub(super) fn remove(&mut self, at: usize) {
        let node = self.machines[at].node.clone();
        self.machines[at].is_member = false;
        self.labels.remove(&node);
        self.claim(&node, "", self.inherited(&node).unwrap());
    }

    pub(super) fn rename(&mut self, at: usize, new: &str) {
        let Machine { id, node: old, state, .. } = self.machines[at].clone();
        let (state, stored) =
            (state.with_all_backups(&self.repositories[&old].snapshots), self.inherited(new));
        self.store(&old, &["state", &format!("machine={id}")], Some(state.left()));
        let state = state.renamed(&old, new).with_backups_of(stored.clone().unwrap_or_default());
        if stored.is_some() {
            self.claim(new, &id, state.clone());
        }
        (self.machines[at].node, self.machines[at].state) = (new.to_owned(), state);
        self.store_state(at);
        let place = self.labels.remove(&old);
        self.labels.extend(place.map(|place| (new.to_owned(), place)));
        if self.target == Target::Nodes {
            self.night(at, false);
        }
    }

    /// The timer of a machine. That of an older skep knows no claims.
    pub(super) fn night(&mut self, at: usize, is_older: bool) {
        let Machine { id, node, files, state, skew, is_member, .. } = self.machines[at].clone();
        // Holders know only the keys of members.
        if self.target == Target::Nodes && !(is_member && self.reaches(&node)) {
            return;
        }
        if !Owner::allows(&self.repositories[&node].snapshots, &id) {
            if let Some(files) = files.filter(|_| is_older) {
                let mut state = state;
                let id = self.store(&node, &["volume=data"], None);
                self.contents.insert(id.clone(), files.content);
                state.add_backup(
                    DATA,
                    Snapshot { id, time: self.now + skew, files: 1, ..Snapshot::default() },
                    None,
                );
                self.store(&node, &["state"], Some(state));
            }
            return;
        }
        assert!(is_member, "{node} was replaced or removed, and may write");
        if let Some((node, _)) = self.labels.iter().find(|(_, place)| at == 0 && **place == Place::Here) {
            self.machines[0]
                .state
                .real
                .insert(DATA.to_owned(), RealCopy { node: node.clone(), time: self.now + skew });
        }
        match files {
            _ if state.volumes.get(DATA).is_some_and(|it| it.presence == Presence::Awaited) => {}
            Some(_) => return self.back_up(at),
            None => self.machines[at].state.lose(DATA),
        }
        self.store_state(at);
    }

    fn back_up(&mut self, at: usize) {
        let Machine { id, node, files, skew, .. } = self.machines[at].clone();
        let (files, id) =
            (files.unwrap(), self.store(&node, &["volume=data", &format!("machine={id}")], None));
        self.contents.insert(id.clone(), files.content);
        self.backups.push((files, node));
        self.now += 1;
        let snapshot = Snapshot { id, time: self.now + skew, files: 1, ..Snapshot::default() };
        self.machines[at].state.add_backup(DATA, snapshot, Some(files.id.to_string()));
        self.store_state(at);
    }

    pub(super) fn execute(&mut self, Step { node, action }: &Step) {
        let (Action::Backup(action), at) = (action, self.member(&node.0).unwrap()) else {
            panic!("{action:?}")
        };
        assert!(self.machines[at].is_on, "{node} is off: {action:?}");
        match action {
            BackupAction::Copy { .. } => self.back_up(at),
            BackupAction::Fetch { snapshot: Some(chosen), .. } => {
                self.machines[at].staged = Some(self.content(&chosen.id))
            }
            BackupAction::Fetch { of, .. } => {
                let last = self.machines[self.member(&of.0).unwrap()].state.volumes[DATA].backup.clone();
                self.machines[at].staged = Some(self.content(&last.unwrap().id));
            }
            BackupAction::Swap { .. } => {
                let content = self.machines[at].staged.take().unwrap();
                self.machines[at].files = Some(self.new_files(content));
                self.machines[at].state.fill(DATA);
            }
            BackupAction::StartEmpty { .. } => {
                self.machines[at].files = Some(self.new_files(0));
                self.machines[at].state.fill(DATA);
            }
            BackupAction::Record { generation, .. } => {
                self.machines[at].state.begin(DATA, *generation, &node.0);
                self.store_state(at);
                // If the command is killed now, no other copy has a label.
                if self.labels.keys().all(|labelled| *labelled == node.0) {
                    self.choose(at);
                }
            }
            BackupAction::Label { name, value, .. } => {
                self.label(name, value.as_deref().and_then(Place::read))
            }
            BackupAction::SetAside { .. } => self.machines[at].files = None,
            BackupAction::RemoveCopy { .. } => {
                self.machines[at].files = None;
                self.machines[at].state.lose(DATA);
                self.store_state(at);
            }
            BackupAction::Prepare { .. }
            | BackupAction::AwaitStop { .. }
            | BackupAction::AwaitServices { .. } => {}
            other => panic!("{other:?}"),
        }
    }

    /// What skep would read. The status reads no repositories.
    pub(super) fn catalog(&self, repositories: Repositories) -> Catalog {
        let mut catalog = Catalog { now: self.now, ..Catalog::default() }.service("db", &[DATA]).pinned();
        for Machine { node, is_on, files, state, .. } in self.machines.iter().filter(|it| it.is_member) {
            let mut member = json!({"ID": node, "Spec": {"Availability": "active", "Labels": {"skep.node": node}},
                                    "Status": {"State": if *is_on { "ready" } else { "down" }}});
            if let Some(place) = self.labels.get(node) {
                member["Spec"]["Labels"]["skep.volume.data"] = place.to_string().into();
            }
            catalog.swarm.members.push(member.into());
            if *is_on {
                let volume = files.map(|_| Volume { name: DATA.to_owned(), ..Volume::default() });
                catalog.volumes.insert(node.as_str().into(), Vec::from_iter(volume));
                catalog.states.insert(node.as_str().into(), state.clone());
                catalog.ready.insert(node.as_str().into());
            }
        }
        for (node, repository) in &self.repositories {
            let Some(at) = repository.holder else { continue };
            let holder = NodeName::from(self.machines[at].node.as_str());
            catalog.holder_of.insert(node.as_str().into(), holder.clone());
            if self.reaches(node) {
                let mut note = repository.stored().unwrap_or_default();
                note.volumes.retain(|_, entry| entry.presence.is_copied());
                catalog.on_holders.insert(node.as_str().into(), (holder, note));
            }
        }
        let mut unread = None;
        for (node, repository) in self.repositories.iter().filter(|_| repositories == Repositories::Read) {
            if !self.reaches(node) {
                if !catalog.states.contains_key(&node.as_str().into()) {
                    unread = Some(Fault::new(node, "its holder is off"));
                }
            } else if let Some(state) = repository.stored() {
                catalog.states.entry(node.as_str().into()).or_insert(state);
                catalog.former.extend(self.member(node).is_none().then(|| node.as_str().into()));
            }
        }
        if let Some(at) = self.running() {
            catalog = catalog.runs("db", &self.machines[at].node);
        }
        Catalog { repositories: unread.map_or(repositories, Repositories::Failed), ..catalog }
    }
}
