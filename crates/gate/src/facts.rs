//! Everything that the gate knows.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use skep_agent::facts::hardware::{DataDisk, Hardware};
use skep_agent::server::task_files::TaskFiles;
use skep_docker::SwarmSnapshot;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::Host;
use skep_plan::cluster::hardware::of_disk;
use skep_plan::plan::layout::Layout;
use skep_stack::listeners::Listener;
use skep_volumes::Catalog;
use skep_volumes::new_pins::NewPins;

use crate::deployment::Draft;
use crate::switch;

/// Files and folders, by node.
pub type Paths = BTreeMap<NodeName, BTreeSet<PathBuf>>;

/// Why nodes cannot get images, by node and image.
pub type Obstacles = BTreeMap<(NodeName, String), String>;

/// What the safeguards judge a plan by.
pub struct GateInput<'a> {
    /// The swarm before the plan.
    pub swarm: &'a SwarmSnapshot,
    /// What the inventory says.
    pub layout: Layout,
    /// The hosts that the run has read. Commands about stacks read none.
    pub hosts: &'a BTreeMap<NodeName, Host>,
    /// None for an update of `skep serve` without a commit.
    pub inventory: Option<&'a Inventory>,
    /// Where the specifications of the plan come from.
    pub(crate) origin: Origin<'a>,
    /// What the nodes have answered.
    pub(crate) facts: Facts,
}

impl<'a> GateInput<'a> {
    /// The input for a plan without compose files, before any node was asked.
    pub fn new(swarm: &'a SwarmSnapshot, layout: Layout, hosts: &'a BTreeMap<NodeName, Host>) -> Self {
        let of_host =
            |(node, host): (&NodeName, &Host)| (node.clone(), host.facts.surroundings.hardware.clone());
        let facts = Facts { hardware: hosts.iter().map(of_host).collect(), ..Facts::default() };
        Self { swarm, layout, hosts, inventory: None, origin: Origin::Swarm, facts }
    }

    /// The input for a plan of this origin. A deployment has read some nodes already.
    #[must_use]
    pub fn with_origin(mut self, origin: Origin<'a>) -> Self {
        if let Origin::Deployment(draft) = origin {
            self.facts.hardware.extend(draft.deployment.facts.hardware.clone());
        }
        Self { origin, ..self }
    }

    /// What a deployment has found out about its volumes. None for other plans.
    pub(crate) fn pins(&self) -> Option<&NewPins> {
        match self.origin {
            Origin::Deployment(draft) => Some(&draft.deployment.facts.pins),
            Origin::Swarm | Origin::SwitchBack(_) => None,
        }
    }
}

/// Where the specifications of a plan come from.
#[derive(Clone, Copy)]
pub enum Origin<'a> {
    /// From the swarm itself, as in a drain, a restart, a rollback or the update of an image.
    Swarm,
    /// From compose files.
    Deployment(&'a Draft<'a>),
    /// From the containers that a stack has replaced.
    SwitchBack(&'a switch::Input<'a>),
}

/// The answers of nodes. A node that is missing in a map was not read, which is not the same as an empty answer.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    /// What the tasks that stop have stored.
    pub(crate) files: BTreeMap<NodeName, TaskFiles>,
    /// The disks and devices.
    pub(crate) hardware: BTreeMap<NodeName, Hardware>,
    /// The bound paths that are known not to exist.
    pub(crate) absent: Paths,
    /// The ports of Compose projects.
    pub(crate) ports: BTreeMap<NodeName, Vec<Listener>>,
    /// The volumes of the nodes that leave. None if no node does.
    pub(crate) catalog: Option<Catalog>,
    /// Why nodes cannot get images.
    pub(crate) unobtainable: Obstacles,
    /// The nodes that have not said what their tasks have stored.
    pub(crate) unread_files: BTreeSet<NodeName>,
    /// The nodes that have not said which paths they have.
    pub(crate) unread_paths: BTreeSet<NodeName>,
}

/// What a node has found at some paths.
#[derive(Debug, Clone, Default)]
pub struct Survey {
    /// Those that do not exist.
    pub absent: BTreeSet<PathBuf>,
    /// Its disks and devices.
    pub hardware: Hardware,
}

impl Facts {
    /// Whether a node is known to lack a path.
    pub(crate) fn lacks(&self, node: &NodeName, path: &str) -> bool {
        self.absent.get(node).is_some_and(|absent| absent.contains(Path::new(path)))
    }

    /// Whether a path is known to be on a device that is unplugged, or on a disk that is missing, read-only or damaged.
    pub(crate) fn is_unusable(&self, node: &NodeName, path: &str) -> bool {
        let Some(hardware) = self.hardware.get(node) else { return false };
        let lacks_device = hardware.missing.iter().any(|device| Path::new(path).starts_with(device));
        lacks_device || self.disk_with(node, path).is_some_and(|disk| of_disk(node, disk).is_some())
    }

    /// The data disk of a node that has a path.
    pub(crate) fn disk_with(&self, node: &NodeName, path: &str) -> Option<&DataDisk> {
        let disks = self.hardware.get(node)?.disks.iter();
        disks.filter(|disk| Path::new(path).starts_with(&disk.at)).max_by_key(|disk| &disk.at)
    }
}
