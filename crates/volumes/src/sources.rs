//! What a [`Catalog`] is made from, and what is still to be asked for it.

mod join;

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::backup::folders::{folder_name, is_folder};
use skep_agent::backup::standby::Readiness;
use skep_agent::backup::stored;
use skep_agent::backup::volume::{SHARE, VolumeKind};
use skep_agent::server::data::{Answer, Depth, Measured, Question};
use skep_docker::{Mount, Spec, SwarmSnapshot};
use skep_inventory::model::{Inventory, NodeName};
use skep_inventory::sharing::served;
use skep_plan::cluster::local_files::data_of;
use skep_plan::cluster::{ClusterView, Finding, Host, kept_labels};
use skep_plan::plan::backup::has_target;
use skep_plan::plan::layout::Layout;

use crate::Catalog;
use crate::copies::{Measure, is_unique};

/// All that was read about data.
#[derive(Default)]
pub struct Sources<'a> {
    /// None for an update of `skep serve` without a commit.
    pub inventory: Option<&'a Inventory>,
    /// What is known without an inventory too.
    pub layout: Layout,
    /// The services, and the labels of the volumes.
    pub swarm: SwarmSnapshot,
    /// The nodes that have left the swarm, by the volumes whose labels they had.
    pub left: BTreeMap<String, NodeName>,
    /// The hosts that the run has read.
    pub hosts: Option<&'a BTreeMap<NodeName, Host>>,
    /// How the nodes were asked.
    pub asked: Asked,
    /// Their answers. These are newer than their facts.
    pub answers: BTreeMap<NodeName, Answer>,
    /// What nodes have answered to the question for a standby.
    pub readiness: BTreeMap<NodeName, Readiness>,
    /// The states in the repositories, by the number of their target.
    pub stored: BTreeMap<usize, stored::Answer>,
    /// What the command is about.
    pub wanted: Wanted<'a>,
    /// The time, in seconds since 1970.
    pub now: u64,
}

/// How much the nodes were asked.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Asked {
    /// Only for their facts.
    #[default]
    ForFacts,
    /// With the limited login of `skep serve`, which cannot look at folders.
    WithLimits,
    /// For all their data.
    ForData,
}

/// What a command needs to know.
#[derive(Clone, Copy, Default)]
pub struct Wanted<'a> {
    /// Whose backups.
    pub history: History,
    /// Whether it shows sizes.
    pub sizes: Sizes,
    /// The volumes and folders that the command is about.
    pub names: &'a [String],
    /// The number of the target whose states are read, from 0.
    pub target: usize,
    /// Services that the swarm may not have yet.
    pub specs: &'a [Spec],
}

/// Whether volumes and folders are measured.
#[derive(Clone, Copy, PartialEq, Default)]
pub enum Sizes {
    /// That reads all their folders.
    Yes,
    /// Only copies that must be compared are.
    #[default]
    No,
}

/// Whether the repositories are read.
#[derive(Clone, Copy, PartialEq, Default)]
pub enum History {
    /// They have the backups of nodes that are off or gone.
    #[default]
    Whole,
    /// Nodes that answer know their own backups.
    OfNodesThatAnswer,
}

impl<'a> Sources<'a> {
    /// What is known before any node was asked.
    pub fn of_inventory(inventory: &'a Inventory) -> Self {
        Self { inventory: Some(inventory), layout: Layout::of(inventory), ..Self::default() }
    }

    /// What the facts of the hosts say.
    pub fn of_view(view: &ClusterView<'a>, swarm: SwarmSnapshot, now: u64) -> Self {
        Self {
            hosts: Some(view.hosts),
            left: kept_labels::volumes(view),
            swarm,
            now,
            ..Self::of_inventory(view.inventory)
        }
    }

    /// What a node has yet to say. The answers of others may name more folders and copies.
    pub fn question(&self, catalog: &Catalog, node: &NodeName) -> Option<Question> {
        let mut measure = self.to_measure(catalog, node);
        let Some(answer) = self.answers.get(node) else {
            for name in self.wanted.names {
                measure.entry(name.clone()).or_insert(Depth::FirstFile);
            }
            let shares = self.inventory.into_iter().flat_map(|inventory| {
                let targets = || inventory.backup.iter().flat_map(|backup| backup.targets());
                served(inventory, node).filter(move |share| targets().all(|(to, _)| !has_target(share, to)))
            });
            let shares = shares.map(|share| (format!("{SHARE}{}", share.name), share.path.clone())).collect();
            return Some(Question { shares, measure, with_sizes: self.wanted.sizes == Sizes::Yes });
        };
        measure.retain(|name, depth| answer.measured.get(name).is_none_or(|known| known.depth < *depth));
        (answer.volumes.is_ok() && !measure.is_empty()).then(|| Question { measure, ..Question::default() })
    }

    /// The warnings about the parts of answers that are faults.
    pub fn unread(&self) -> Vec<Finding> {
        let mut warnings = Vec::new();
        for (node, answer) in &self.answers {
            let of_lists = answer.volumes.as_ref().and(answer.projects.as_ref()).and(answer.sizes.as_ref());
            if let Err(fault) = of_lists {
                warnings.push(Finding::warning(format!("skep cannot check the data on {node}: {fault}")));
            }
            for (name, Measured { found, .. }) in answer.measured.iter().filter(|_| answer.volumes.is_ok()) {
                let Err(fault) = found else { continue };
                let message =
                    format!("{name} on {node} cannot be read, and may have your data: {}", fault.cause);
                let of_disk = || format!("on {node}, `journalctl -k` shows errors of its disks");
                warnings.push(Finding::warning_of(node, message, fault.help.clone().unwrap_or_else(of_disk)));
            }
        }
        warnings
    }

    /// The volumes and paths to look into on a node.
    fn to_measure(&self, catalog: &Catalog, node: &NodeName) -> BTreeMap<String, Depth> {
        let wanted = &self.wanted;
        let specs = || catalog.swarm.specs().chain(wanted.specs);
        let names = BTreeSet::from_iter(wanted.names.iter().map(|name| catalog.data_name(name)));
        let mut all = BTreeMap::new();
        for path in wanted.specs.iter().flat_map(|spec| spec.mounts()).filter_map(Mount::path_of_node) {
            all.insert(folder_name(path).unwrap_or_else(|| path.to_owned()), Depth::FirstFile);
        }
        let noted = catalog.states.values().flat_map(|state| state.volumes.keys().cloned());
        for name in specs().flat_map(data_of).chain(noted).chain(names.clone()) {
            if is_folder(&name) && self.follows(catalog, &name) {
                all.insert(name, if wanted.sizes == Sizes::Yes { Depth::All } else { Depth::FirstFile });
            }
        }
        for volume in
            catalog.volumes.get(node).into_iter().flatten().filter(|one| one.kind == VolumeKind::Local)
        {
            let is_named = names.contains(&volume.name);
            let is_meant = is_named || (names.is_empty() && is_unique(&volume.name, specs()));
            if is_meant && catalog.nodes_with(&volume.name).len() > 1 {
                all.insert(volume.name.clone(), Depth::All);
            } else if is_named {
                all.insert(volume.name.clone(), Depth::FirstFile);
            }
        }
        all
    }

    /// A folder without backups may have a service that is pinned to it.
    fn follows(&self, catalog: &Catalog, folder: &str) -> bool {
        catalog.is_copied(folder)
            || catalog.is_followed(folder)
            || self.wanted.names.iter().any(|name| catalog.data_name(name) == folder)
    }
}

/// None if the path does not exist, or was not read. A copy without a measure counts as one with files.
pub fn measure(measured: &Measured) -> Option<Measure> {
    let found = measured.found.clone().ok()??;
    let bytes = (measured.depth == Depth::All).then_some(found.bytes);
    Some(Measure { bytes, files: found.files, changed: found.changed, is_remote: found.is_remote })
}
