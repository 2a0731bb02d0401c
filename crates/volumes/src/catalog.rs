//! What is known about the volumes of all nodes.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::backup::folders::{folder_name, is_folder, rule_for};
use skep_agent::backup::lost::Held;
use skep_agent::backup::standby::Readiness;
use skep_agent::backup::volume::{Volume, VolumeKind};
use skep_agent::backup::{Entry, Presence, Snapshot, State};
use skep_agent::facts::hardware::DataDisk;
use skep_agent::facts::projects::Projects;
use skep_agent::host::Fault;
use skep_base::words::list;
use skep_docker::{Member, Service, Spec, SwarmSnapshot, is_anonymous};
use skep_inventory::backup::VolumeRule;
use skep_inventory::model::NodeName;
use skep_inventory::suggestion;
use skep_plan::cluster::Finding;
use skep_plan::cluster::local_files::uses;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::layout::Layout;
use skep_stack::pins;
use skep_stack::workloads::{self, Workload};

use super::copies::{Measures, is_unique};

/// Why a command does not work that needs the backups, and what helps.
pub const NO_BACKUP: &str = "the inventory has no `backup`, through which skep copies volumes";
/// The help if the inventory has no `backup`.
pub const ADD_BACKUP: &str =
    "add `backup: {to: nodes, password: {file: backup.password}}`, and run `skep up`";

/// The volumes of all nodes, their backups, and the services that use them. [`Catalog::new`] makes it.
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
    pub swarm: SwarmSnapshot,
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
    /// The Compose projects of the hosts that were read.
    pub projects: BTreeMap<NodeName, Projects>,
    /// What the nodes report if a rule has `every`.
    pub readiness: BTreeMap<NodeName, Readiness>,
    /// For each node whose holder answers: that holder, and the newest copies there.
    pub on_holders: BTreeMap<NodeName, (NodeName, State)>,
    /// The holder of each node's repository, also if that holder is off.
    pub holder_of: BTreeMap<NodeName, NodeName>,
    /// The holders that have no repository, and only stand in.
    pub spare_holders: BTreeSet<NodeName>,
    /// The newest backups that the states no longer have, because their stand-ins have lost them.
    pub on_lost_stand_ins: Vec<LostBackup>,
}

/// A backup that a stand-in has lost.
#[derive(Debug, Clone)]
pub struct LostBackup {
    pub(super) volume: String,
    pub(super) holder: NodeName,
    pub(super) backup: Snapshot,
}

/// How much of the target was read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Repositories {
    /// All its repositories.
    #[default]
    Read,
    /// Only what the nodes know themselves.
    NotAsked,
    /// Not all, for this reason.
    Failed(Fault),
}

/// A disk that a node has not mounted.
#[derive(Debug, Clone)]
pub struct MissingDisk {
    pub(super) node: NodeName,
    pub(super) disk: DataDisk,
    /// Whether it has the engine's volumes.
    pub(super) has_volumes: bool,
}

impl Catalog {
    /// Notes which volumes have backups in a state at another target.
    pub fn add_other_target(&mut self, number: usize, state: &State) {
        for (name, last) in
            state.volumes.iter().filter_map(|(name, entry)| Some((name, entry.backup.as_ref()?)))
        {
            self.at_other_target.entry(name.clone()).or_insert(number);
            let is_newer =
                |(_, known): &(_, Snapshot)| (last.generation, last.time) > (known.generation, known.time);
            if self.newest_elsewhere.get(name).is_none_or(is_newer) {
                self.newest_elsewhere.insert(name.clone(), (number, last.clone()));
            }
        }
    }

    pub(super) fn volume(&self, node: &NodeName, name: &str) -> Option<&Volume> {
        self.volumes.get(node)?.iter().find(|volume| volume.name == name)
    }

    pub(super) fn entry(&self, node: &NodeName, name: &str) -> Option<&Entry> {
        self.states.get(node)?.volumes.get(name)
    }

    pub(super) fn size(&self, node: &NodeName, name: &str) -> Option<u64> {
        let measured = self.measures.get(&(node.clone(), name.to_owned())).and_then(|measure| measure.bytes);
        measured.or_else(|| self.sizes.get(node)?.get(name).copied())
    }

    /// Whether a volume gets backups, if the inventory has any. A folder needs a rule for that.
    pub fn is_copied(&self, name: &str) -> bool {
        is_copied(&self.rules, name)
    }

    /// Whether its services may start without it.
    pub(super) fn is_cache(&self, name: &str) -> bool {
        rule_for(&self.rules, name) == Some(&VolumeRule::Cache)
    }

    /// The nodes that have a copy. For a node that does not answer, its last backup says so.
    pub(super) fn copies(&self, volume: &str) -> Vec<NodeName> {
        let presence = |node: &NodeName| self.entry(node, volume).map(|entry| entry.presence);
        let silent =
            self.states.keys().filter(|node| !self.volumes.contains_key(node) && !self.former.contains(node));
        let silent = silent.filter(|node| presence(node).is_some_and(|presence| presence != Presence::Gone));
        let all = self
            .nodes_with(volume)
            .into_iter()
            .chain(silent)
            .filter(|node| presence(node) != Some(Presence::Awaited));
        Vec::from_iter(all.cloned().collect::<BTreeSet<_>>())
    }

    /// The volumes with dumps of this one, if it is not copied itself. `specs` are services.
    pub(super) fn dumps_of<'s>(
        &self,
        volume: &str,
        specs: impl Iterator<Item = &'s Spec> + Clone,
    ) -> Vec<String> {
        let is_its = |(dump, rule): &(&String, &VolumeRule)| {
            specs.clone().filter(|spec| uses(spec, volume)).any(|spec| match rule {
                VolumeRule::BeforeIn { service, .. } if service == spec.name() => true,
                _ => rule.dump().is_some() && uses(spec, dump),
            })
        };
        let is_skipped = rule_for(&self.rules, volume) == Some(&VolumeRule::Skip);
        self.rules.iter().filter(|_| is_skipped).filter(is_its).map(|(dump, _)| dump.clone()).collect()
    }

    /// Whether the inventory accepts that a volume starts empty after its node is lost.
    pub(super) fn may_be_lost(&self, volume: &str) -> bool {
        !self.is_copied(volume) && self.dumps_of(volume, self.swarm.specs()).is_empty()
    }

    /// The folder that a volume only binds, or else the name itself.
    pub fn data_name(&self, name: &str) -> String {
        let bound = self
            .volumes
            .values()
            .flatten()
            .filter(|volume| volume.name == name)
            .find_map(|volume| volume.binds.clone());
        bound.or_else(|| folder_name(name)).unwrap_or_else(|| name.to_owned())
    }

    /// The nodes that answer and have a volume with this name.
    pub(super) fn nodes_with(&self, name: &str) -> Vec<&NodeName> {
        self.volumes.keys().filter(|node| self.volume(node, name).is_some()).collect()
    }

    /// Those on which a container uses it now.
    pub(super) fn in_use_on(&self, name: &str) -> Vec<&NodeName> {
        let is_in_use =
            |node: &&NodeName| self.volume(node, name).is_some_and(|own| own.alive().next().is_some());
        self.volumes.keys().filter(is_in_use).collect()
    }

    /// The record of a node. A machine that was replaced may have left one with the same name.
    pub(super) fn member(&self, node: &NodeName) -> Option<&Member> {
        let named = self.swarm.members.iter().filter(|member| member.inventory_name() == Some(&node.0));
        named.min_by_key(|member| member.is_down())
    }

    /// The record of a node that a command needs.
    pub(super) fn check_member(&self, node: &NodeName) -> Result<&Member, Finding> {
        let message = format!("{node} is not a member of a swarm that has a leader");
        self.member(node).ok_or_else(|| Finding::of(node, message, "look at `skep status`"))
    }

    /// Whether a node has this label for a volume.
    pub(super) fn has_label(&self, node: &NodeName, volume: &str, place: Place) -> bool {
        self.member(node).and_then(|member| pins::place(member, volume)) == Some(place)
    }

    /// Whether a new machine has yet to get the copy of the one before it.
    pub(super) fn is_awaited(&self, node: &NodeName, volume: &str) -> bool {
        self.entry(node, volume).is_some_and(|entry| entry.presence == Presence::Awaited)
    }

    /// The members that have a label for this volume.
    pub(super) fn labelled(&self, volume: &str) -> Vec<(&Member, Place)> {
        self.swarm.members.iter().filter_map(|member| Some((member, self.place(member, volume)?))).collect()
    }

    /// What the label of a member says. That of a move to a node which has gone says nothing.
    pub(super) fn place(&self, member: &Member, volume: &str) -> Option<Place> {
        let has_gone = |place: &Place| matches!(place, Place::MovingTo(to) if self.member(&to.as_str().into()).is_none());
        pins::place(member, volume).filter(|place| !has_gone(place))
    }

    /// The same, without the node that a move has already taken the data from.
    pub(super) fn past_moves(&self, volume: &str) -> Vec<(&Member, Place)> {
        let mut labelled = self.labelled(volume);
        if labelled.iter().any(|(_, place)| !matches!(place, Place::MovingTo(_))) {
            labelled.retain(|(_, place)| !matches!(place, Place::MovingTo(_)));
        }
        // That node may have been replaced since.
        if labelled.len() > 1
            && labelled.iter().any(|(_, place)| *place != Place::Lost)
            && is_unique(volume, self.swarm.specs())
        {
            labelled.retain(|(_, place)| *place != Place::Lost);
        }
        labelled
    }

    /// The nodes whose label says that they have the valid data.
    pub(super) fn valid_on(&self, volume: &str) -> Vec<NodeName> {
        let labelled = self.past_moves(volume);
        Vec::from_iter(labelled.into_iter().map(|(member, _)| member.name().into()).collect::<BTreeSet<_>>())
    }

    /// Whether a service runs only on the node with the label of a volume.
    pub(super) fn is_followed(&self, volume: &str) -> bool {
        self.swarm.specs().any(|spec| pins::of(spec).contains(volume))
    }

    /// All that may use volumes.
    pub(super) fn workloads(&self) -> Vec<Workload<'_>> {
        workloads::all(&self.swarm, &self.projects, None)
    }

    /// The names of all that use a node's copy of a volume, or would if it were the real one.
    pub(super) fn users(&self, node: &NodeName, volume: &str) -> Vec<String> {
        let uses = |workload: &&Workload<'_>| match workload {
            Workload::Service(service) | Workload::Job(service) => self.uses(service, volume),
            other => other.home() == Some(node) && other.uses(volume),
        };
        self.workloads().iter().filter(uses).map(Workload::name).collect()
    }

    /// The services that use a volume on any node.
    pub(super) fn services(&self, volume: &str) -> Vec<&Service> {
        self.swarm.services.iter().filter(|service| self.uses(service, volume)).collect()
    }

    /// Whether a service uses a volume. The name in a service may be a template, so containers count too.
    pub(super) fn uses(&self, service: &Service, volume: &str) -> bool {
        let copies = self.volumes.values().flatten().filter(|copy| copy.name == volume);
        Workload::Service(service).uses(volume)
            || copies.flat_map(Volume::alive).any(|user| user.service.as_deref() == Some(service.name()))
    }

    /// Fails unless a node can do jobs.
    pub(super) fn check_ready(&self, node: &NodeName) -> Result<(), Finding> {
        match self.volumes.contains_key(node) {
            true if self.ready.contains(node) => Ok(()),
            true if self.is_unwanted => Err(Finding::new(&[], NO_BACKUP, ADD_BACKUP)),
            true => Err(Finding::of(node, format!("the backups are not set up on {node}"), "run `skep up`")),
            false => Err(Finding::of(
                node,
                format!("skep cannot read {node} or its engine"),
                "look at `skep status`",
            )),
        }
    }

    /// The refusal for a name that is not what a command needs.
    pub(super) fn unknown(&self, volume: &str, message: String) -> Finding {
        if let Some(finding) = self.about_replaced_files(volume) {
            return finding;
        }
        let own = self.volumes.values().flatten().filter(|own| own.kind != VolumeKind::SetAside);
        let own = own.map(|volume| &volume.name);
        let known: Vec<_> = own.chain(self.states.values().flat_map(|state| state.volumes.keys())).collect();
        let known: Vec<_> = known.into_iter().map(String::as_str).filter(|name| *name != volume).collect();
        let in_stack = known.iter().copied().find(|name| name.ends_with(&format!("_{volume}")));
        let help = match in_stack.or(suggestion(volume, &known)) {
            Some(name) => format!("did you mean `{name}`?"),
            None => "`skep volume ls` lists the volumes and their backups".to_owned(),
        };
        Finding::new(&[], message, help)
    }

    /// How to get at the files that a restore has set aside under this name. None for any other name.
    pub(super) fn about_replaced_files(&self, name: &str) -> Option<Finding> {
        let (node, replaced) = self.volumes.keys().find_map(|node| {
            Some((node, self.volume(node, name).filter(|own| own.kind == VolumeKind::SetAside)?))
        })?;
        let help = format!(
            "they are in {} on {node}; stop the service before you copy any of them into its volume",
            replaced.path.display()
        );
        Some(Finding::new(&[], format!("{name} has replaced files, which skep only keeps"), help))
    }
}

/// Whether these rules give a volume or folder backups.
pub(super) fn is_copied(rules: &BTreeMap<String, VolumeRule>, name: &str) -> bool {
    !is_anonymous(name) && rule_for(rules, name).map_or(!is_folder(name), VolumeRule::is_copied)
}

/// The only node of a list. `option` is how the user names one of several.
pub(super) fn only(nodes: Vec<NodeName>, what: &str, option: &str) -> Result<Option<NodeName>, Finding> {
    match &nodes[..] {
        [first, _, ..] => Err(Finding::new(
            &[],
            format!("{} have {what}", list(&nodes)),
            format!("choose one: `{option} {first}`"),
        )),
        _ => Ok(nodes.into_iter().next()),
    }
}
