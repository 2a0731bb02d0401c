//! The data that go with a project to its new node.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use skep_agent::backup::folders::{is_folder, overlap};
use skep_agent::host::Fault;
use skep_agent::server::data::{Answer, Depth, Question};
use skep_agent::sync::record::{Owner, Record};
use skep_docker::{SwarmSnapshot, is_anonymous};
use skep_inventory::model::{Inventory, NodeName};
use skep_stack::compose::{Document, ProjectService};
use skep_stack::pins;
use skep_stack::project::{images, parts};

use super::{OnNode, layout};

/// What a deployment fetches from the node that the project leaves.
#[derive(Debug, Clone)]
pub struct DataMove {
    /// That node.
    pub from: NodeName,
    /// The volumes and folders.
    pub moved: Vec<Moved>,
    /// Those that stay, because the new node has its own files there.
    pub on_both: Vec<String>,
    /// Those that stay, because other containers use them.
    pub shared: Vec<String>,
    /// The record of the new folder once the data are there.
    pub record: Record,
    /// Who has the old folder.
    pub owner: Option<Owner>,
}

/// A volume or folder that moves.
#[derive(Debug, Clone)]
pub struct Moved {
    /// Its name or path.
    pub name: String,
    /// Its size.
    pub bytes: u64,
    /// The labels of a volume.
    pub labels: BTreeMap<String, String>,
    /// Whether the new node has an old copy, which is set aside.
    pub replaces: bool,
    /// Whether the copy on the old node is set aside, so that nothing can start on it.
    pub departs: bool,
}

/// A project between two nodes.
pub struct Route<'a> {
    /// Its files.
    pub wanted: &'a Document,
    /// The node that it leaves.
    pub from: &'a NodeName,
    /// What that has.
    pub old: &'a OnNode,
    /// Its `compose_on`.
    pub to: &'a NodeName,
    /// The inventory.
    pub inventory: &'a Inventory,
    /// The swarm, whose labels say which copy of a volume is the real one.
    pub swarm: &'a SwarmSnapshot,
}

impl DataMove {
    /// Whether a volume or a path comes along.
    pub fn has(&self, name: impl AsRef<Path>) -> bool {
        self.moved.iter().any(|moved| name.as_ref().starts_with(&moved.name))
    }

    /// Lets the new node count as it will be after the move.
    pub fn apply_to(&mut self, new: &mut OnNode, old: &OnNode) {
        new.folder.found.retain(|path, _| !self.has(path));
        new.folder.found.extend(old.folder.found.clone().into_iter().filter(|(path, _)| self.has(path)));
        let (own, former) = (&mut new.folder.record, old.folder.record.clone());
        own.roots.retain(|path| !self.has(path));
        own.roots.extend(former.roots.into_iter().filter(|path| self.has(path)));
        own.files.retain(|path, _| !self.has(path));
        own.files.extend(former.files.into_iter().filter(|(path, _)| self.has(path)));
        self.record = own.clone();
        new.storage.extend(old.storage.iter().filter(|name| self.has(name)).cloned());
        let Some(last) = &old.last else { return };
        let former = new.former.insert(last.clone());
        for service in last.services() {
            if let Some(name) = images::exact_name(service, &old.images) {
                images::set(former, service.key, &name);
            }
        }
    }
}

impl Route<'_> {
    /// What both nodes are asked.
    pub fn question(&self, depth: Depth) -> Question {
        let names = self.candidates();
        let with_sizes = depth == Depth::All && names.iter().any(|name| is_anonymous(name));
        Question {
            measure: names.into_iter().map(|name| (name, depth)).collect(),
            with_sizes,
            ..Question::default()
        }
    }

    /// Fails if a node could not read something that may have to move.
    pub fn plan(&self, old: Answer, new: Answer) -> Result<DataMove, Fault> {
        let mut plan = DataMove {
            from: self.from.clone(),
            moved: Vec::new(),
            on_both: Vec::new(),
            shared: Vec::new(),
            record: Record::default(),
            owner: self.old.folder.owner,
        };
        let own = Vec::from_iter(
            self.old.of_project(self.wanted.name()).into_values().flatten().map(|one| one.id()),
        );
        let (volumes, sizes) = (old.volumes?, old.sizes?);
        let of_new = new.volumes?;
        for (name, measured) in old.measured {
            let contents = measured.found?.filter(|contents| !contents.is_remote);
            let volume = volumes.iter().find(|volume| volume.name == name);
            let anonymous =
                (volume.is_some() && is_anonymous(&name)).then(|| sizes.get(&name).copied().unwrap_or(0));
            let Some(bytes) = contents.map(|contents| contents.bytes).or(anonymous) else { continue };
            if plan.has(&name) {
                continue;
            }
            let there = new.measured.get(&name).map_or(Ok(None), |measured| measured.found.clone())?;
            let replaces = there.is_some_and(|there| there.files > 0 || there.is_remote);
            let is_in_use =
                of_new.iter().any(|volume| volume.name == name && volume.alive().next().is_some());
            let is_shared = volume.is_some_and(|volume| volume.alive().any(|user| !own.contains(&&*user.id)))
                || self.swarm.specs().any(|spec| pins::of(spec).contains(&name));
            if is_in_use || (replaces && (is_shared || !self.is_own(&name))) {
                plan.on_both.push(name);
            } else if is_shared {
                plan.shared.push(name);
            } else {
                let labels = volume.map(|volume| volume.labels.clone()).unwrap_or_default();
                let departs = self.is_written(&name) && !self.is_placed(&name);
                plan.moved.push(Moved { name, bytes, labels, replaces, departs });
            }
        }
        Ok(plan)
    }

    fn candidates(&self) -> BTreeSet<String> {
        let layout = layout(self.inventory);
        let storage = self.wanted.services().flat_map(ProjectService::storage).map(|one| one.name);
        let contexts =
            self.wanted.services().flat_map(parts::contexts).map(|path| path.display().to_string());
        let of_services = self.old.last.iter().flat_map(|last| last.memory.anonymous.values());
        let mut names = BTreeSet::from_iter(
            storage.chain(contexts).chain(of_services.flat_map(|own| own.values().cloned())),
        );
        names.retain(|name| self.is_written(name) || (self.is_own(name) && !self.is_placed(name)));
        names.retain(|name| layout.stays_behind(name) && layout.missing_disk(name, &self.to.0).is_none());
        names.retain(|name| {
            self.inventory.shares.iter().all(|share| !overlap(name, &share.path.to_string_lossy()))
        });
        // After a restore or a choice, another copy is the real one.
        names.retain(|name| {
            pins::labelled(&self.swarm.members, name).into_iter().all(|member| member.name() == self.from.0)
        });
        names
    }

    /// Whether a copy on another node can only be an old one of this project.
    fn is_own(&self, name: &str) -> bool {
        let is_in_folder = self.wanted.home().is_some_and(|home| Path::new(name).starts_with(home.folder()));
        let is_own_volume = !is_folder(name) && !self.wanted.external("volumes").contains(&name);
        is_own_volume || is_in_folder || self.is_placed(name)
    }

    fn is_written(&self, name: &str) -> bool {
        let mut all = self.wanted.services().flat_map(ProjectService::storage);
        !is_folder(name) || all.any(|one| one.is_writable && one.name == name)
    }

    fn is_placed(&self, name: &str) -> bool {
        self.inventory
            .files
            .iter()
            .any(|placed| Path::new(name).starts_with(&placed.to) || placed.to.starts_with(name))
    }
}
