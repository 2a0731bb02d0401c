//! What is known about the volumes of all nodes, with the swarm as JSON.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::backup::lost::Held;
use skep_agent::backup::volume::Volume;
use skep_agent::backup::{Snapshot, State};
use skep_inventory::backup::VolumeRule;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::{ClusterView, Finding};
use skep_plan::plan::layout::Layout;
use skep_volumes::copies::Measures;
use skep_volumes::sources::Sources;
use skep_volumes::{MissingDisk, Repositories, Whereabouts};

use crate::adapters::stack::plan::Observed;

/// The volumes of all nodes, their backups, and the services that use them.
#[derive(Debug, Clone, Default)]
pub struct Catalog {
    /// The disks of the nodes.
    pub layout: Layout,
    /// The volumes and shares of each node whose engine has answered.
    pub volumes: BTreeMap<NodeName, Vec<Volume>>,
    /// The sizes of their volumes in bytes, if these were measured.
    pub sizes: BTreeMap<NodeName, BTreeMap<String, u64>>,
    /// The state of each node's backups. For a node that does not answer, it comes from its repository.
    pub states: BTreeMap<NodeName, State>,
    /// The nodes that answer, and on which the backups are set up.
    pub ready: BTreeSet<NodeName>,
    /// Whether the inventory has no `backup`.
    pub is_unwanted: bool,
    /// The swarm. Empty if no manager has answered.
    pub swarm: Observed,
    /// The time, in seconds since 1970.
    pub now: u64,
    /// The rules under `backup.volumes`.
    pub rules: BTreeMap<String, VolumeRule>,
    /// What was found at paths of the nodes, by node and by the name of the volume or folder.
    pub measures: Measures,
    /// The nodes among the states that the inventory does not have. They have backups, but no copies.
    pub former: BTreeSet<NodeName>,
    /// Whether the states are those of all repositories.
    pub repositories: Repositories,
    /// What the target has in the repositories that were checked.
    pub held: Held,
    /// The volumes that have a backup at another target, with its number from 0.
    pub at_other_target: BTreeMap<String, usize>,
    /// The newest backup of each volume at those targets, with the number of its target.
    pub newest_elsewhere: BTreeMap<String, (usize, Snapshot)>,
    /// The disks that are not mounted.
    pub missing_disks: Vec<MissingDisk>,
    /// The nodes that have left the swarm, by the volumes whose labels they had.
    pub left: BTreeMap<String, NodeName>,
    /// Whether skep has not looked for the folders that get no backups.
    pub lacks_folders: bool,
}

impl Catalog {
    fn of(catalog: skep_volumes::Catalog) -> Self {
        let skep_volumes::Catalog {
            projects: _,
            readiness: _,
            on_holders: _,
            holder_of: _,
            spare_holders: _,
            on_lost_stand_ins: _,
            swarm,
            layout,
            volumes,
            sizes,
            states,
            ready,
            is_unwanted,
            now,
            rules,
            measures,
            former,
            repositories,
            held,
            at_other_target,
            newest_elsewhere,
            missing_disks,
            left,
            lacks_folders,
        } = catalog;
        Self {
            swarm: swarm.into(),
            layout,
            volumes,
            sizes,
            states,
            ready,
            is_unwanted,
            now,
            rules,
            measures,
            former,
            repositories,
            held,
            at_other_target,
            newest_elsewhere,
            missing_disks,
            left,
            lacks_folders,
        }
    }

    pub(super) fn typed(&self) -> skep_volumes::Catalog {
        let Self {
            swarm,
            layout,
            volumes,
            sizes,
            states,
            ready,
            is_unwanted,
            now,
            rules,
            measures,
            former,
            repositories,
            held,
            at_other_target,
            newest_elsewhere,
            missing_disks,
            left,
            lacks_folders,
        } = self.clone();
        skep_volumes::Catalog {
            projects: Default::default(),
            readiness: Default::default(),
            on_holders: Default::default(),
            holder_of: Default::default(),
            spare_holders: Default::default(),
            on_lost_stand_ins: Default::default(),
            swarm: (&swarm).into(),
            layout,
            volumes,
            sizes,
            states,
            ready,
            is_unwanted,
            now,
            rules,
            measures,
            former,
            repositories,
            held,
            at_other_target,
            newest_elsewhere,
            missing_disks,
            left,
            lacks_folders,
        }
    }

    /// What the facts of the hosts say. `target` counts from 0.
    pub fn of_view(view: &ClusterView<'_>, target: usize, now: u64) -> Self {
        let mut sources = Sources::of_view(view, Default::default(), now);
        sources.wanted.target = target;
        Self::of(skep_volumes::Catalog::new(&sources))
    }

    /// What is known before any node was asked.
    pub fn of_inventory(inventory: &Inventory) -> Self {
        Self::of(skep_volumes::Catalog::new(&Sources::of_inventory(inventory)))
    }

    /// Notes which volumes have backups in a state at another target.
    pub fn add_other_target(&mut self, number: usize, state: &State) {
        let mut typed = self.typed();
        typed.add_other_target(number, state);
        *self = Self::of(typed);
    }

    /// Whether a volume gets backups, if the inventory has any.
    pub fn is_copied(&self, name: &str) -> bool {
        self.typed().is_copied(name)
    }

    /// The folder that a volume only binds, or else the name itself.
    pub fn data_name(&self, name: &str) -> String {
        self.typed().data_name(name)
    }

    /// The node that has the real copy of a volume, as the backups say.
    pub fn recorded(&self, volume: &str) -> Option<NodeName> {
        self.typed().recorded(volume)
    }

    /// The newest backup of the newest generation that has one, with the node that knows it.
    pub fn newest_backup(&self, volume: &str) -> Option<(&NodeName, &Snapshot)> {
        let (node, state) = self.states.get_key_value(self.typed().newest_backup(volume)?.0)?;
        Some((node, state.volumes.get(volume)?.backup.as_ref()?))
    }

    /// The finding if another target has a newer backup of a volume, with the number of that target from 1.
    pub fn newer_at_other_target(&self, volume: &str) -> Option<(usize, Finding)> {
        self.typed().newer_at_other_target(volume)
    }

    /// The nodes that have backups of a volume from its time before or beside this node.
    pub fn earlier_nodes(&self, volume: &str, node: &NodeName) -> Vec<&NodeName> {
        let typed = self.typed();
        let earlier = typed.earlier_nodes(volume, node);
        self.states.keys().filter(|node| earlier.contains(node)).collect()
    }

    /// The volumes in the state of a new machine that it must not restore.
    pub fn outdated_on(&self, node: &NodeName) -> Vec<String> {
        self.typed().outdated_on(node)
    }

    /// The repositories in which these nodes have noted backups.
    pub fn noted_repositories(&self, nodes: &[NodeName]) -> BTreeSet<String> {
        self.typed().noted_repositories(nodes)
    }

    /// Where the data of a volume are.
    pub fn whereabouts(&self, volume: &str) -> Whereabouts {
        self.typed().whereabouts(volume)
    }
}
