//! The data that lost nodes leave behind: who needs each volume, and which node gets it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use skep_agent::backup::Presence;
use skep_agent::backup::folders::{is_folder, labelled_volume};
use skep_agent::backup::volume::{SHARE, tied_groups};
use skep_base::words::list;
use skep_docker::{Member, Service, Spec};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::local_files::own_data;
use skep_plan::cluster::volume_backups::age;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::cluster::{DataRisk, Finding};
use skep_stack::compose::{Document, ProjectService};
use skep_stack::load::Project;
use skep_stack::project::{local, parts};
use skep_stack::room::lacks_room;
use skep_stack::sync::local::{LocalFiles, Source};
use skep_stack::workloads::Workload;

use super::Catalog;
use super::copies::is_unique;
use super::failing::flaw;
use super::new_place::{allows, followers};
use super::restore::{self, Restore, Route};

/// What is about to be deployed.
#[derive(Default)]
pub struct Needs {
    /// The services of the swarm. A new swarm does not have them yet.
    pub services: Vec<Spec>,
    /// The Compose projects.
    pub projects: Vec<ProjectNeeds>,
}

/// The data of a project.
pub struct ProjectNeeds {
    /// Its name.
    pub name: String,
    /// Its `compose_on`.
    pub node: NodeName,
    /// The keys of its services.
    pub keys: BTreeSet<String>,
    /// The volumes and folders that it gets from a backup.
    restored: BTreeSet<String>,
    /// The paths that it reads or builds from, and of which a deployment brings nothing. A backup of a folder above has them.
    read: Vec<PathBuf>,
    /// Those that it writes to, and of which a deployment brings nothing.
    needed: BTreeSet<String>,
}

/// What lost nodes leave behind.
pub struct LostData<'a> {
    /// All that is known about data.
    pub catalog: &'a Catalog,
    /// What needs data.
    pub needs: &'a Needs,
    /// Whether the swarm has services that cannot be read until it has a leader again.
    pub has_unread_services: bool,
    /// The members that can get tasks.
    pub members: Vec<Member>,
    /// The lost nodes.
    pub lost: &'a [NodeName],
    /// The nodes that get their placed files and mounts, as far as that is known.
    pub successors: &'a BTreeMap<NodeName, NodeName>,
}

/// A volume or folder of a lost node.
#[derive(Clone)]
pub struct Item {
    /// Its name.
    pub volume: String,
    /// That node.
    pub of: NodeName,
    /// What becomes of it.
    pub fate: Fate,
}

/// A folder that two projects on two nodes had under one path.
pub struct Contested<'p> {
    /// That path.
    pub folder: &'p String,
    /// The lost node.
    pub of: NodeName,
    /// The project on the other node.
    pub rival: String,
}

/// What becomes of such data.
#[derive(Clone, PartialEq, Eq)]
pub enum Fate {
    /// This node gets their newest copy.
    Restored(NodeName),
    /// Nothing waits for them.
    Unused,
    /// Their services stay down, for this reason.
    Stranded(Box<Finding>),
}

impl ProjectNeeds {
    /// The needs of a project on this node.
    pub fn of(project: &Project, node: &NodeName, inventory: &Inventory) -> Self {
        let document = Document::of(project, &inventory.files);
        Self::of_version(
            &document,
            &local::read(project, &document, inventory, Source::Commit),
            node,
            inventory,
        )
    }

    /// The needs of a version whose deployment sends these files.
    pub fn of_version(
        document: &Document,
        local: &LocalFiles,
        node: &NodeName,
        inventory: &Inventory,
    ) -> Self {
        let is_sent = |name: &str| {
            local.record.files.iter().any(|(path, version)| path.starts_with(name) && version.bytes > 0)
        };
        let storage = || document.services().flat_map(ProjectService::storage);
        let is_shared = |name: &str| {
            inventory
                .shares
                .iter()
                .any(|share| share.server == *node && Path::new(name).starts_with(&share.path))
        };
        let binds = document.services().flat_map(parts::binds).filter(|bind| !bind.is_writable);
        let read = binds.map(|bind| bind.path).chain(document.services().flat_map(parts::contexts));
        Self {
            read: read.filter(|path| !is_sent(&path.to_string_lossy())).collect(),
            name: document.name().to_owned(),
            node: node.clone(),
            keys: document.services().map(|service| service.key.to_owned()).collect(),
            restored: storage()
                .filter(|one| one.is_writable || !is_sent(&one.name))
                .map(|one| one.name)
                .collect(),
            needed: storage()
                .filter(|one| one.is_writable && !is_sent(&one.name) && !is_shared(&one.name))
                .map(|one| one.name)
                .collect(),
        }
    }

    /// Whether it needs the backup of this volume or folder.
    fn uses(&self, volume: &str) -> bool {
        self.restored.contains(volume) || self.read.iter().any(|path| path.starts_with(volume))
    }
}

impl LostData<'_> {
    /// All that has not gone on elsewhere, without the shares.
    pub fn items(&self) -> Vec<Item> {
        let specs = self.specs();
        let share_a_service = |(one, _): &(String, _), (other, _): &(String, _)| {
            followers(one, &specs).any(|spec| followers(other, std::slice::from_ref(spec)).next().is_some())
        };
        let left = self
            .lost
            .iter()
            .flat_map(|node| self.left_by(node).into_iter().map(move |volume| (volume, node)));
        let mut items = Vec::new();
        for group in tied_groups(left, share_a_service) {
            let volumes = Vec::from_iter(group.iter().map(|(volume, _)| volume.as_str()));
            let users = Vec::from_iter(volumes.iter().flat_map(|volume| followers(volume, &specs)));
            let fate = self.fate(&volumes, &users, group[0].1);
            for (volume, of) in &group {
                let fate = match &fate {
                    Fate::Restored(_) if self.has_copy(volume, of) => fate.clone(),
                    Fate::Restored(_) if users.is_empty() => continue,
                    Fate::Restored(on) => self.without_copy(volume, of, on),
                    other => other.clone(),
                };
                items.push(Item { volume: volume.clone(), of: (*of).clone(), fate });
            }
        }
        items
    }

    /// Where each copy goes.
    pub fn routes(&self) -> Vec<Result<Route, Finding>> {
        let route = |Item { volume, of, fate }| {
            let Fate::Restored(on) = fate else { return None };
            let is_its_own = self.catalog.newest_backup(&volume).is_some_and(|(newest, _)| *newest == of);
            let wanted = Restore {
                volumes: vec![volume],
                of: is_its_own.then_some(of),
                on: Some(on),
                ..Restore::default()
            };
            Some(restore::routes(self.catalog, &wanted).remove(0))
        };
        self.items().into_iter().filter_map(route).collect()
    }

    /// `5 min old`, with what speaks against that copy. None if there is none.
    pub fn copy(&self, volume: &str, of: &NodeName) -> Option<String> {
        let catalog = self.catalog;
        if catalog.ready.contains(of) && catalog.is_copied(volume) {
            return Some("made now".to_owned());
        }
        let (node, last) = catalog.newest_backup(volume)?;
        Some(age(last, catalog.now) + &flaw(catalog.entry(node, volume)))
    }

    /// The data of a project that neither its node nor a backup has.
    pub fn missed_by<'p>(&self, project: &'p ProjectNeeds) -> Vec<&'p String> {
        let catalog = self.catalog;
        let exists = |name: &String| {
            catalog.volume(&project.node, name).is_some()
                || self.lost.iter().any(|of| self.has_copy(name, of))
        };
        project.needed.iter().filter(|name| catalog.layout.stays_behind(name) && !exists(name)).collect()
    }

    /// The warning that a project stays stopped without those data. None if it misses none.
    pub fn about_missed(&self, project: &ProjectNeeds) -> Option<Finding> {
        let (name, missed) = (&project.name, self.missed_by(project));
        let message = format!("the project {name} stays stopped: there is no copy of {}", list(&missed));
        let help = format!("`skep stack start {name}` starts it without those data");
        (!missed.is_empty()).then(|| Finding::warning(message).remedy(help).risking(DataRisk::NoBackup))
    }

    /// The folders of a project whose paths a project on a surviving node writes to as well. The backups of a path have one
    /// history, so a restore could mix the files of both.
    pub fn contested<'p>(&self, project: &'p ProjectNeeds) -> Vec<Contested<'p>> {
        let workloads = self.catalog.workloads();
        let mut all = Vec::new();
        for folder in project.needed.iter().filter(|name| is_folder(name)) {
            let Some(of) = self.lost.iter().find(|of| self.catalog.entry(of, folder).is_some()) else {
                continue;
            };
            // A run that was killed may have restored it for another project of the same lost node.
            let restored_on = self.catalog.recorded(folder);
            let is_rival = |other: &&Workload<'_>| {
                other
                    .home()
                    .is_some_and(|node| !self.lost.contains(node) && Some(node) != restored_on.as_ref())
                    && other.stack().is_some_and(|name| name != project.name)
                    && other.data().contains(folder)
            };
            let rival = workloads.iter().find(is_rival);
            all.extend(rival.map(|rival| Contested { folder, of: of.clone(), rival: rival.name() }));
        }
        all
    }

    /// Whether a project must not start on its new node.
    pub fn stays_stopped(&self, project: &ProjectNeeds) -> bool {
        !self.missed_by(project).is_empty() || !self.contested(project).is_empty()
    }

    /// The services and jobs whose constraints no member meets.
    pub fn unplaceable(&self) -> Vec<String> {
        let has_no_place = |spec: &&Spec| {
            !spec.is_off() && !self.members.iter().any(|member| allows(member, [*spec].into_iter()))
        };
        self.specs().iter().filter(has_no_place).map(|spec| spec.name().to_owned()).collect()
    }

    /// The services that must be made without a task. No pin would keep them from starting without their data.
    pub fn held_back(&self) -> BTreeSet<String> {
        let new = self.new_services();
        let mut held = BTreeSet::new();
        for item in self.items().iter().filter(|item| !self.has_copy(&item.volume, &item.of)) {
            held.extend(followers(&item.volume, &new).map(|spec| spec.name().to_owned()));
        }
        held
    }

    /// The services of the swarm, and those that only the files have.
    pub fn specs(&self) -> Vec<Spec> {
        let swarm = &self.catalog.swarm;
        swarm
            .specs()
            .chain(self.needs.services.iter().filter(|spec| swarm.service(spec.name()).is_none()))
            .cloned()
            .collect()
    }

    fn new_services(&self) -> Vec<Spec> {
        let is_new =
            |spec: &&Spec| !self.has_unread_services && self.catalog.swarm.service(spec.name()).is_none();
        self.needs.services.iter().filter(is_new).cloned().collect()
    }

    /// Backups do not tell a new swarm of each volume that a node had. It may be each one that the others lack.
    fn presumed_on(&self, node: &NodeName) -> Vec<String> {
        let without_backups = self.lost.iter().find(|lost| !self.catalog.states.contains_key(lost));
        if without_backups.or(self.lost.first()) != Some(node) {
            return Vec::new();
        }
        let is_missing = |name: &String| {
            !is_folder(name)
                && self.catalog.nodes_with(name).is_empty()
                && self.catalog.newest_backup(name).is_none()
        };
        self.new_services().iter().flat_map(own_data).filter(is_missing).collect()
    }

    fn has_copy(&self, volume: &str, of: &NodeName) -> bool {
        self.catalog.is_copied(volume) && self.copy(volume, of).is_some()
    }

    fn left_by(&self, node: &NodeName) -> BTreeSet<String> {
        let catalog = self.catalog;
        let noted = catalog.states.get(node).into_iter().flat_map(|state| &state.volumes);
        let noted =
            noted.filter(|(_, entry)| entry.presence != Presence::Gone).map(|(volume, _)| volume.clone());
        let labelled = catalog
            .member(node)
            .into_iter()
            .flat_map(|member| member.labels().pairs())
            .filter_map(|(key, _)| labelled_volume(key));
        let specs = self.specs();
        let is_on_each_node =
            |volume: &str| followers(volume, &specs).next().is_some() && !is_unique(volume, specs.iter());
        noted
            .chain(labelled)
            .chain(self.presumed_on(node))
            .filter(|volume| {
                !volume.starts_with(SHARE) && !catalog.is_cache(volume) && !is_on_each_node(volume)
            })
            .filter(|volume| !self.has_gone_on(volume) && !self.is_contested(volume))
            .collect()
    }

    fn is_contested(&self, volume: &str) -> bool {
        let mut all = self.needs.projects.iter().flat_map(|project| self.contested(project));
        all.any(|contested| contested.folder == volume)
    }

    /// Whether another node has the real copy. A restore that was killed has yet to be finished.
    fn has_gone_on(&self, volume: &str) -> bool {
        let catalog = self.catalog;
        let survives = |node: &NodeName| !self.lost.contains(node);
        if catalog.restoring_on(volume).is_some() {
            return false;
        }
        let mut labelled = catalog.labelled(volume);
        labelled.retain(|(_, place)| *place != Place::Lost);
        let real = labelled.first().map(|(member, _)| member.name().into());
        let real = real
            .or_else(|| catalog.recorded(volume))
            .or_else(|| Some(catalog.newest_backup(volume)?.0.clone()));
        real.iter().chain(catalog.in_use_on(volume)).any(survives)
    }

    fn fate(&self, volumes: &[&str], users: &[&Spec], of: &NodeName) -> Fate {
        let catalog = self.catalog;
        let project =
            self.needs.projects.iter().find(|project| volumes.iter().any(|volume| project.uses(volume)));
        let begun = volumes.iter().find_map(|volume| catalog.restoring_on(volume));
        if let Some(node) = begun.or(project.map(|project| project.node.clone())) {
            return Fate::Restored(node);
        }
        if users.is_empty() {
            return Fate::Unused;
        }
        let fits = |member: &&Member| {
            let node = &member.name().into();
            let has_disks =
                volumes.iter().all(|volume| catalog.layout.missing_disk(volume, member.name()).is_none());
            member.takes_tasks()
                && catalog.answers(node)
                && catalog.failing(node).is_none()
                && has_disks
                && allows(member, users.iter().copied())
        };
        let is_successor = |member: &Member| {
            self.successors
                .get(of)
                .or(catalog.holder_of.get(of))
                .is_some_and(|successor| successor.0 == member.name())
        };
        let best = self
            .members
            .iter()
            .filter(fits)
            .min_by_key(|member| (self.is_crowded(member, users), !is_successor(member), member.name()));
        best.map_or_else(|| no_node(volumes, users, of), |member| Fate::Restored(member.name().into()))
    }

    fn is_crowded(&self, member: &Member, users: &[&Spec]) -> bool {
        let swarm = &self.catalog.swarm;
        let is_there =
            |service: &&Service| swarm.occupied_by(service).iter().any(|own| own.id() == member.id());
        let neighbours = Vec::from_iter(swarm.services.iter().filter(is_there).map(Service::spec));
        users.iter().any(|user| lacks_room(user, member, &neighbours).is_some())
    }

    fn without_copy(&self, volume: &str, of: &NodeName, on: &NodeName) -> Fate {
        let specs = self.specs();
        let users = Vec::from_iter(followers(volume, &specs));
        let message = format!("{} cannot move: {volume} has no copy", names(&users));
        let new = self.new_services();
        let help = match followers(volume, &new).next() {
            Some(spec) => {
                format!("it stays stopped; `skep stack start {}` starts it without those data", spec.name())
            }
            None => self.catalog.way_back(volume, Some(of), &on.0),
        };
        Fate::Stranded(Finding::warning(message).remedy(help).into())
    }
}

/// Whether the backups of these nodes were on one of them.
pub fn are_backups_lost(catalog: &Catalog, lost: &[NodeName]) -> bool {
    lost.iter().any(|node| catalog.holder_of.get(node).is_some_and(|holder| lost.contains(holder)))
}

fn no_node(volumes: &[&str], users: &[&Spec], of: &NodeName) -> Fate {
    let message = format!(
        "{} cannot move: no other node meets the constraints, and has a disk for {}",
        names(users),
        list(volumes)
    );
    let help =
        format!("afterwards, give a node that label, device or disk, and run `skep node lost {of}` again");
    Fate::Stranded(Finding::warning(message).remedy(help).into())
}

fn names(users: &[&Spec]) -> String {
    list(&Vec::from_iter(BTreeSet::from_iter(users.iter().map(|spec| spec.name()))))
}
