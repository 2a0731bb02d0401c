//! The one list of what runs on nodes: services, jobs, Compose projects and shares.
//!
//! Plans, safeguards, the status and rescues ask it where each may run, and which data and ports it has.

mod stranded;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use skep_agent::backup::folders::overlap;
use skep_agent::backup::volume::SHARE;
use skep_agent::facts::Engine;
use skep_agent::facts::projects::{ProjectContainer, Projects};
use skep_docker::{Activity, Container, Member, Service, SwarmSnapshot};
use skep_inventory::model::{Inventory, NodeName, Share};
use skep_inventory::sharing;
use skep_plan::cluster::Host;
use skep_plan::cluster::local_files::data_of;
use skep_plan::cluster::placement::may_run_on;

pub use self::stranded::stranded;
use crate::compose::{Note, ProjectHealth};
use crate::{pins, trial};

/// Something that runs on nodes.
#[derive(Debug, Clone)]
pub enum Workload<'a> {
    /// The swarm keeps its tasks running.
    Service(&'a Service),
    /// It has tasks only during a run.
    Job(&'a Service),
    /// Compose runs it on one node.
    Project(Project<'a>),
    /// One node serves it.
    Share(&'a Share),
}

/// A Compose project on one node.
#[derive(Debug, Clone)]
pub struct Project<'a> {
    /// The node.
    pub node: NodeName,
    /// What should run. It has no storage if the node was not read.
    pub note: Note,
    /// The containers of all projects there. None if the node, its engine or the note was not read.
    containers: Option<&'a [ProjectContainer]>,
}

/// All workloads, with the projects that these hosts have reported.
pub fn on_hosts<'a>(
    swarm: &'a SwarmSnapshot,
    hosts: &'a BTreeMap<NodeName, Host>,
    inventory: Option<&'a Inventory>,
) -> Vec<Workload<'a>> {
    let mut all =
        all(swarm, hosts.iter().map(|(node, host)| (node, &host.facts.surroundings.projects)), inventory);
    let is_silent =
        |node: &NodeName| hosts.get(node).is_some_and(|it| matches!(it.facts.engine, Engine::Silent { .. }));
    for workload in &mut all {
        if let Workload::Project(project) = workload
            && is_silent(&project.node)
        {
            project.containers = None;
        }
    }
    all
}

/// All workloads. The projects of a node that is not among the `read` ones come from its labels, or else from the inventory.
pub fn all<'a>(
    swarm: &'a SwarmSnapshot,
    read: impl IntoIterator<Item = (&'a NodeName, &'a Projects)>,
    inventory: Option<&'a Inventory>,
) -> Vec<Workload<'a>> {
    let of_swarm = |service: &'a Service| {
        if service.spec().is_job() { Workload::Job(service) } else { Workload::Service(service) }
    };
    let mut all = Vec::from_iter(swarm.services.iter().map(of_swarm));
    all.extend(projects(swarm, &read.into_iter().collect(), inventory).into_iter().map(Workload::Project));
    let shares = inventory.into_iter().flat_map(|inventory| &inventory.shares);
    all.extend(shares.filter(|share| share.elsewhere.is_none()).map(Workload::Share));
    all
}

fn projects<'a>(
    swarm: &SwarmSnapshot,
    read: &BTreeMap<&NodeName, &'a Projects>,
    inventory: Option<&Inventory>,
) -> Vec<Project<'a>> {
    let mut all = Vec::new();
    for (&node, has) in read {
        let notes = has.notes.iter().filter_map(|text| Note::read(text));
        all.extend(notes.map(|note| Project { node: node.clone(), note, containers: Some(&has.containers) }));
    }
    let mut add_unread = |node: NodeName, note: Note| {
        let is_listed = all.iter().any(|one| one.node == node && one.note.name == note.name);
        if !is_listed && read.get(&node).is_none_or(|has| has_unreadable_note(has)) {
            all.push(Project { node, note, containers: None });
        }
    };
    for member in &swarm.members {
        Note::on_member(member).into_iter().for_each(|note| add_unread(member.name().into(), note));
    }
    for (name, node) in inventory.into_iter().flat_map(|inventory| &inventory.projects) {
        add_unread(node.clone(), Note::named(name));
    }
    all
}

/// Whether a node may have a project that its notes do not show.
pub fn has_unreadable_note(projects: &Projects) -> bool {
    projects.notes.iter().any(|text| !text.is_empty() && Note::read(text).is_none())
}

impl<'a> Workload<'a> {
    /// Its name in plans and lists.
    pub fn name(&self) -> String {
        match self {
            Self::Service(service) | Self::Job(service) => service.name().to_owned(),
            Self::Project(project) => project.note.name.clone(),
            Self::Share(share) => format!("{SHARE}{}", share.name),
        }
    }

    /// None for a share, and for a service that was made by hand.
    pub fn stack(&self) -> Option<&str> {
        match self {
            Self::Service(service) | Self::Job(service) => service.labels().stack(),
            Self::Project(project) => Some(&project.note.name),
            Self::Share(_) => None,
        }
    }

    /// The node that the inventory has chosen. None if the swarm chooses.
    pub fn home(&self) -> Option<&NodeName> {
        match self {
            Self::Service(_) | Self::Job(_) => None,
            Self::Project(project) => Some(&project.node),
            Self::Share(share) => Some(&share.server),
        }
    }

    /// The nodes on which it may run, if the swarm has these members.
    pub fn places(&self, members: &[Member]) -> BTreeSet<NodeName> {
        match self {
            Self::Service(service) | Self::Job(service) => {
                may_run_on(service.spec(), members).into_iter().map(|member| member.name().into()).collect()
            }
            Self::Project(_) | Self::Share(_) => self.home().into_iter().cloned().collect(),
        }
    }

    /// The volumes and folders that it needs on its node.
    pub fn data(&self) -> BTreeSet<String> {
        match self {
            Self::Service(service) | Self::Job(service) => {
                data_of(service.spec()).chain(pins::of(service.spec())).collect()
            }
            Self::Project(project) => project.note.storage.clone(),
            Self::Share(_) => [self.name()].into(),
        }
    }

    /// Whether it needs this volume or folder. No label stops a project, so a folder above or in it counts too.
    pub fn uses(&self, volume: &str) -> bool {
        let is_project = matches!(self, Self::Project(_));
        self.data().iter().any(|own| own == volume || (is_project && overlap(own, volume)))
    }

    /// Whether it hangs while a share is not served.
    pub fn needs_share(&self, share: &Share, inventory: &Inventory) -> bool {
        let is_in_mount =
            |name: &String| share.mount.as_ref().is_some_and(|mount| Path::new(name).starts_with(&mount.at));
        let is_its = |volume: trial::Volume| {
            sharing::of_volume(&volume.device, &volume.options, inventory)
                .is_some_and(|(its, _)| its.name == share.name)
        };
        match self {
            Self::Service(service) | Self::Job(service)
                if trial::volumes(service.spec()).into_iter().any(is_its) =>
            {
                true
            }
            _ => self.data().iter().any(is_in_mount),
        }
    }

    /// The ports that it has on a node with these containers, such as `53/udp`.
    pub fn ports_on(
        &self,
        node: &NodeName,
        swarm: &SwarmSnapshot,
        containers: &[Container],
    ) -> BTreeSet<String> {
        match self {
            Self::Service(service) | Self::Job(service) => {
                let is_here = swarm.runs_on(service).iter().any(|member| member.name() == node.0);
                let ports =
                    service.spec().ports().filter(|port| port.is_fixed() && (is_here || !port.on_host));
                ports.map(|port| port.to_string()).collect()
            }
            _ if self.home() != Some(node) => BTreeSet::new(),
            Self::Project(project) => {
                let is_its = |one: &&Container| {
                    one.place_in_compose().is_some_and(|(name, _)| name == project.note.name)
                };
                containers.iter().filter(is_its).flat_map(Container::ports).collect()
            }
            Self::Share(_) => ["2049/tcp".to_owned()].into(),
        }
    }

    /// None for the other kinds.
    pub fn into_project(self) -> Option<Project<'a>> {
        if let Self::Project(project) = self { Some(project) } else { None }
    }
}

impl<'a> Project<'a> {
    /// How its services are. None if its node was not read.
    pub fn health(&self) -> Option<Vec<ProjectHealth>> {
        Some(self.note.judge(&self.node, self.containers?))
    }

    /// Whether its node was read, and none of its containers runs or restarts.
    pub fn has_ended(&self) -> bool {
        let has_ended = |one: &ProjectContainer| {
            matches!(Activity::of(&one.status), Activity::Succeeded | Activity::Stopped)
        };
        self.containers.is_some() && self.containers().all(has_ended)
    }

    /// The containers that its node has listed for it.
    pub fn containers(&self) -> impl Iterator<Item = &'a ProjectContainer> {
        self.containers.into_iter().flatten().filter(|one| one.project == self.note.name)
    }
}
