//! Compares the files of a project with its containers.

use std::collections::{BTreeMap, BTreeSet};

use skep_docker::{Container, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_stack::compare::Change;
use skep_stack::compose::{self, Document, Note, ProjectService};
use skep_stack::health::Condition;
use skep_stack::plan::{ServiceAction, advice};
use skep_stack::replaces::Replaced;

use super::{NewerImages, OnNode, ProjectChange, Work, next_follower};

/// A single container gets this after its name when a service takes its place.
pub const SET_ASIDE: &str = ".before-skep";

/// What becomes of services that have left the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Orphans {
    /// Their containers keep running.
    Stay,
    /// Their containers are removed.
    Go,
}

/// What the plan of a deployment is made from.
pub struct Deployment<'a> {
    /// The files, with their images and contents.
    pub wanted: Document,
    /// Its `compose_on`.
    pub node: &'a NodeName,
    /// What that node has.
    pub on_node: &'a OnNode,
    /// Empty before the swarm exists.
    pub swarm: &'a SwarmSnapshot,
    /// The other nodes that answer, and have the project.
    pub also_on: Vec<NodeName>,
    /// Whether services that have left the files are removed.
    pub orphans: Orphans,
    /// Whether a tag gets another image.
    pub newer: NewerImages,
}

/// The work of a deployment. Services stand here by their keys.
#[derive(Debug, Clone)]
pub struct Rollout {
    /// The new files.
    pub wanted: Document,
    /// The files to go back to.
    pub last: Option<Document>,
    /// Whether skep has not looked after the project on this node so far.
    pub adopts: bool,
    /// The services that get new containers.
    pub made: Vec<String>,
    /// Those, and the ones that an interrupted run has changed. If one of them fails, all go back.
    pub changed: Vec<String>,
    /// The services that get new containers, or are stopped.
    pub started: Vec<String>,
    /// The services that have changed, or are not well.
    pub awaited: Vec<String>,
    /// The services whose containers go.
    pub removed: Vec<String>,
    /// The IDs of the single containers that are set aside, by service.
    pub replaced: BTreeMap<String, String>,
}

impl Rollout {
    /// The single containers that are set aside, with their IDs.
    pub fn single_containers(&self) -> impl Iterator<Item = (Replaced<'_>, &str)> {
        self.replaced
            .iter()
            .filter_map(|(key, id)| Some((self.wanted.service(key)?.replaces()?, id.as_str())))
    }
}

impl<'a> Deployment<'a> {
    /// Makes the plan.
    pub fn plan(mut self) -> ProjectChange {
        self.wanted.label_versions();
        let outdated = self.outdated();
        let mut change = ProjectChange::new(self.wanted.name(), self.node, Work::Remove);
        let mut replaced = BTreeMap::new();
        let mut adopted = Vec::new();
        for service in self.wanted.services() {
            let mut containers = self.on_node.of_service(service);
            let Some(changes) = outdated.get(service.key) else {
                adopted.extend(containers.into_iter().filter(|one| !service.describes(one)));
                change.add(service.key, ServiceAction::Unchanged, &[]);
                continue;
            };
            if let Some(single) = self.on_node.replaced_by(service) {
                replaced.insert(service.key.to_owned(), single.id().to_owned());
                containers.push(single);
            }
            let fate = if containers.is_empty() { ServiceAction::Created } else { ServiceAction::Updated };
            change.add(service.key, fate, &containers).changes.clone_from(changes);
        }
        let removed = self.add_orphans(&mut change, &mut adopted);
        self.wanted.adopt(&adopted);

        let mut unwell = Note::of(&self.wanted).judge(self.node, &self.on_node.states);
        unwell.retain(|one| !one.health.is_well() && !outdated.contains_key(&one.key));
        change.shown.unsettled = unwell.iter().map(|one| one.health.clone()).collect();
        if let Some(project) = &mut change.shown.project {
            project.changes_files = !self.is_recorded();
            let storage =
                outdated.keys().filter_map(|key| self.wanted.service(key)).flat_map(ProjectService::storage);
            project.new_storage = &BTreeSet::from_iter(storage.map(|one| one.name)) - &self.on_node.storage;
            project.leaves.clone_from(&self.also_on);
        }
        let is_changed =
            |service: &ProjectService<'_>| outdated.contains_key(service.key) || self.is_unproven(*service);
        let changed =
            Vec::from_iter(self.wanted.services().filter(is_changed).map(|service| service.key.to_owned()));
        let made = Vec::from_iter(outdated.into_keys());
        let stopped = unwell.iter().filter(|one| one.health.condition == Condition::Stopped);
        let started = made.iter().chain(stopped.map(|one| &one.key)).cloned().collect();
        let awaited = Vec::from_iter(BTreeSet::from_iter(
            changed.iter().chain(unwell.iter().map(|one| &one.key)).cloned(),
        ));
        let last = self.on_node.last.clone();
        let adopts = self.on_node.note.is_none();
        let rollout =
            Rollout { wanted: self.wanted, last, adopts, made, changed, started, awaited, removed, replaced };
        ProjectChange { work: Work::Deploy(rollout.into()), ..change }
    }

    /// The services that need new containers, with the reasons.
    fn outdated(&self) -> BTreeMap<String, Vec<Change>> {
        let own = self
            .wanted
            .services()
            .filter_map(|service| Some((service.key.to_owned(), self.reasons(service)?)));
        let mut outdated = BTreeMap::from_iter(own);
        // A container that starts again has another network than before.
        let mut restarted = Vec::from_iter(outdated.keys().cloned());
        restarted.extend(
            self.wanted
                .services()
                .filter(|service| self.has_left_guests(*service))
                .map(|it| it.key.to_owned()),
        );
        while let Some(follower) = next_follower(&self.wanted, &restarted) {
            restarted.push(follower.key.to_owned());
            outdated.insert(follower.key.to_owned(), reason("it depends on a container that starts again"));
        }
        outdated
    }

    /// Whether its containers are from a deployment that has not come to its end.
    fn is_unproven(&self, service: ProjectService<'_>) -> bool {
        let Some(last) = &self.on_node.last else { return false };
        let is_proven = |one: &Container| last.service(service.key).is_some_and(|last| last.describes(one));
        !self.on_node.of_service(service).into_iter().all(is_proven)
    }

    fn has_left_guests(&self, service: ProjectService<'_>) -> bool {
        let has_guest = |own: &Container| {
            self.on_node.containers.iter().any(|one| one.is_alive() && one.has_network_of(own))
        };
        self.on_node.of_service(service).into_iter().any(|own| !own.is_alive() && has_guest(own))
    }

    /// None if the containers of a service can stay.
    fn reasons(&self, service: ProjectService<'_>) -> Option<Vec<Change>> {
        let containers = self.on_node.of_service(service);
        if self.on_node.replaced_by(service).is_some() {
            return Some(reason("Compose cannot take over a container that it has not made"));
        }
        if containers.is_empty() {
            return (service.replicas() > 0).then(Vec::new);
        }
        let last = self.on_node.last.as_ref().and_then(|last| last.service(service.key));
        let changes = last.map(|last| service.changes(last)).unwrap_or_default();
        let is_current = |one: &&Container| {
            service.describes(one) || (changes.is_empty() && last.is_some_and(|last| last.describes(one)))
        };
        if !containers.iter().all(is_current) {
            return Some(if changes.is_empty() {
                reason("it was started from other files, or by another Compose")
            } else {
                changes
            });
        }
        if containers.len() != service.replicas() {
            return Some(reason("it has another number of containers"));
        }
        if containers.iter().any(|one| self.has_lost_its_network(one)) {
            return Some(reason("the container whose network it uses has restarted"));
        }
        let stored = self.on_node.images.iter().find(|image| image.is(service.image()))?;
        let has_older_image = containers.iter().any(|one| one.image_id() != stored.id);
        (has_older_image && self.newer == NewerImages::Take)
            .then(|| reason("the node has a newer image with this name"))
    }

    fn has_lost_its_network(&self, container: &Container) -> bool {
        let is_cut_off =
            self.on_node.states.iter().any(|state| state.id == container.id() && state.is_cut_off);
        let has_owner = self.on_node.containers.iter().any(|other| container.has_network_of(other));
        (is_cut_off && container.is_alive()) || (container.network_owner().is_some() && !has_owner)
    }

    /// Whether the node has these files, and the swarm knows that.
    fn is_recorded(&self) -> bool {
        let note = Note::of(&self.wanted);
        let is_labelled = match compose::members(&note.name, self.swarm)[..] {
            [only] => {
                only.name() == self.node.0
                    && only.labels().get(&compose::label_key(&note.name)) == Some(&note.label())
            }
            _ => false,
        };
        let has_files = self.on_node.last.as_ref().is_some_and(|last| last.text() == self.wanted.text());
        is_labelled && has_files && self.on_node.note == Some(note)
    }

    /// Returns the services that go. A container that skep has neither made nor adopted stays, as one of another profile.
    fn add_orphans(&self, change: &mut ProjectChange, adopted: &mut Vec<&'a Container>) -> Vec<String> {
        let mut removed = Vec::new();
        let mut orphans = self.on_node.of_project(self.wanted.name());
        orphans.retain(|key, _| self.wanted.service(key).is_none());
        for (key, containers) in orphans {
            let is_own = |one: &&Container| self.on_node.last.as_ref().is_some_and(|last| last.owns(one));
            if !containers.iter().all(is_own) {
                if self.on_node.note.is_none() {
                    let message = format!(
                        "{} has no active service in the files, so skep leaves it as it is",
                        containers[0].name()
                    );
                    change.shown.warnings.push(advice(
                        message,
                        "if it has a profile, set `COMPOSE_PROFILES` in the stack's `.env`",
                    ));
                }
            } else if self.orphans == Orphans::Go {
                change.add(key, ServiceAction::Removed, &containers);
                removed.push(key.to_owned());
            } else {
                change.add(key, ServiceAction::Left, &[]);
                adopted.extend(containers);
            }
        }
        removed
    }
}

fn reason(text: &str) -> Vec<Change> {
    vec![Change { key: text.to_owned(), before: None, after: None }]
}
