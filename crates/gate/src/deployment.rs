//! Makes the plan of a deployment from the files, the swarm, and what nodes and registries have answered. The safeguards
//! judge it afterwards.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::facts::hardware::{DataDisk, Hardware};
use skep_docker::{Labelled, Member, Spec, SwarmSnapshot};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::Finding;
use skep_stack::compare::COMMIT;
use skep_stack::convert::{Service, Stack};
use skep_stack::hosts::{self, HostAnswer};
use skep_stack::pins::{self, NewLabel};
use skep_stack::plan::{Images, Options, Planned, ServiceAction, ServiceChange, Versions, plan};
use skep_stack::plugins::{self, Plugin};
use skep_stack::reach::Settings;
use skep_stack::removals::{self, Removal};
use skep_stack::share_volumes;
use skep_stack::sync::services::FileFacts;
use skep_stack::trial::VolumeTrouble;
use skep_stack::volumes::folder;
use skep_volumes::new_pins::{self, NewPins};
use skep_volumes::renames;

use crate::decision::judge_files;
use crate::switch::{self, Engines};
use crate::{Origin, StackChange};

/// What completes the plan after the comparison, in this order. A pass gets the swarm of [`Draft`].
const PASSES: &[fn(&Deployment<'_>, &SwarmSnapshot, &mut Planned)] = &[
    replace_held_services,
    end_engines_copy,
    label_volumes,
    add_folders,
    add_files,
    add_plugins,
    add_removals,
    mark_commit,
];

/// Everything that the plan is made from.
pub struct Deployment<'a> {
    /// What the files want.
    pub stack: &'a Stack,
    /// What the swarm has.
    pub swarm: &'a SwarmSnapshot,
    /// The inventory.
    pub inventory: &'a Inventory,
    /// What the user has chosen.
    pub options: &'a Options,
    /// The commit that `skep serve` deploys.
    pub commit: Option<&'a str>,
    /// What was read.
    pub facts: DeploymentFacts,
}

/// The answers of registries, nodes and this computer. What to ask the nodes follows from a first plan without them.
#[derive(Default)]
pub struct DeploymentFacts {
    /// The digests and platforms of the images.
    pub images: Images,
    /// The versions of configs and secrets.
    pub versions: Versions,
    /// Where the real copies of the volumes are.
    pub pins: NewPins,
    /// The paths, ports and plugins of the nodes.
    pub hosts: BTreeMap<NodeName, HostAnswer>,
    /// The nodes that the run has read before, and whose kernel lacks IP_VS.
    pub without_ip_vs: BTreeSet<NodeName>,
    /// The files in which services may name each other.
    pub settings: Settings,
    /// The containers of the nodes, if services replace some.
    pub engines: Engines,
    /// The disks and devices of the nodes in `hosts`.
    pub hardware: BTreeMap<NodeName, Hardware>,
    /// The plugins that nodes lack, with the rights that they want, or why these are not known.
    pub plugins: BTreeMap<String, Result<Plugin, String>>,
    /// The user's files that the nodes get.
    pub files: FileFacts,
    /// Warnings about this computer.
    pub notes: Vec<Finding>,
    /// The warning for a change of a stack that runs.
    pub if_changed: Option<Finding>,
    /// Whether no task starts until a restore of the swarm is finished.
    pub is_held: bool,
}

impl DeploymentFacts {
    pub(crate) fn disks(&self) -> impl Iterator<Item = (&NodeName, &DataDisk)> {
        self.hardware.iter().flat_map(|(node, hardware)| hardware.disks.iter().map(move |disk| (node, disk)))
    }
}

/// The plan of a deployment before the gate, with what it was made from.
pub struct Draft<'a> {
    pub(crate) deployment: &'a Deployment<'a>,
    /// The swarm with the new labels of volumes, and without the services of the stack's earlier names.
    pub(crate) swarm: SwarmSnapshot,
    /// The plan.
    pub change: StackChange,
}

impl Draft<'_> {
    /// Whether its files are refused by what is known so far. It is of no use to ask the nodes then.
    pub fn is_refused(&self) -> bool {
        judge_files(&self.change, Origin::Deployment(self)).refuses(&self.change)
    }
}

impl Deployment<'_> {
    /// Makes the plan.
    pub fn plan(&self) -> Draft<'_> {
        let Self { stack, inventory, facts, .. } = self;
        let predecessors = renames::predecessors(stack, self.swarm, inventory);
        let labelled = self.labelled();
        let mut swarm = labelled.clone();
        swarm.services.retain(|service| !service.stack().is_some_and(|own| predecessors.contains(own)));
        let options =
            Options { caches: new_pins::caches(self.specs().iter(), inventory), ..self.options.clone() };
        let mut change = StackChange {
            planned: plan(stack, &swarm, &facts.images, &facts.versions, &options),
            images: facts.images.clone(),
            detach: options.detach,
            ..StackChange::default()
        };
        for earlier in &predecessors {
            change.remove_first(earlier, self.swarm);
            change.planned.shown.removals.extend(self.left_by(earlier));
        }
        for pass in PASSES {
            pass(self, &swarm, &mut change.planned);
        }
        change.switch =
            switch::Input { stack, swarm: &labelled, engines: &facts.engines }.forth(&mut change.planned);
        Draft { deployment: self, swarm, change }
    }

    /// What goes with the old name of the stack. What has a name of its own keeps it.
    fn left_by(&self, earlier: &str) -> Vec<Removal> {
        let Self { stack, facts, .. } = self;
        let is_declared =
            |name: &str| stack.configs.iter().chain(&stack.secrets).any(|file| file.name == name);
        let mut left = removals::own_parts(earlier, self.swarm);
        left.retain(|part| !is_declared(&part.name) && !part.is_wanted_by(stack, &facts.versions));
        left
    }

    /// The swarm with the labels that the deployment adds.
    pub fn labelled(&self) -> SwarmSnapshot {
        pins::with_labels(self.swarm, &Vec::from_iter(self.facts.pins.labels.iter().map(NewLabel::pin)))
    }

    /// The services that it is about, with the platforms of their images.
    pub fn specs(&self) -> Vec<Spec> {
        let spec = |service: &Service| {
            let mut spec = service.spec().clone();
            if let Some(Ok(found)) = self.facts.images.get(&service.image) {
                spec.set_image(&service.image, found.platforms.clone().into());
            }
            spec
        };
        self.stack.services.iter().filter(|service| self.options.includes(service)).map(spec).collect()
    }

    /// The encrypted networks that these changes use, each with the nodes on which its services may run.
    pub fn encrypted_networks(
        &self,
        work: &[ServiceChange],
        members: &[Member],
    ) -> BTreeMap<String, BTreeSet<NodeName>> {
        let wanted: Vec<_> = self.stack.networks.iter().filter_map(|network| network.wanted()).collect();
        let mut used = BTreeMap::new();
        for network in wanted.iter().chain(&self.swarm.networks).filter(|network| network.is_encrypted()) {
            let uses = |work: &&ServiceChange| {
                work.spec.template().networks().any(|own| own == network.name() || own == network.id())
            };
            let nodes = hosts::nodes_of(work.iter().filter(uses), members);
            if !nodes.is_empty() {
                used.insert(network.name().to_owned(), nodes);
            }
        }
        used
    }
}

/// A rolling update cannot go on while no task starts. It would leave waiting tasks with the old image, and so would its
/// rollback.
fn replace_held_services(input: &Deployment<'_>, _: &SwarmSnapshot, planned: &mut Planned) {
    if !input.facts.is_held {
        return;
    }
    for work in planned.work.iter_mut().filter(|work| work.running.is_some()) {
        work.replace = true;
        work.restarts = true;
    }
    for service in planned.shown.services.iter_mut().filter(|it| it.fate == ServiceAction::Updated) {
        service.fate = ServiceAction::Replaced;
        service.restarts = true;
    }
    planned.unsettled.clear();
    planned.shown.unsettled.clear();
}

fn end_engines_copy(input: &Deployment<'_>, _: &SwarmSnapshot, planned: &mut Planned) {
    planned.work.iter_mut().for_each(|work| share_volumes::end_engines_copy(work, input.inventory));
}

fn label_volumes(input: &Deployment<'_>, _: &SwarmSnapshot, Planned { shown, .. }: &mut Planned) {
    let NewPins { labels, problems, warnings, .. } = &input.facts.pins;
    shown.labels.clone_from(labels);
    if !problems.is_empty() {
        // Whatever else is wrong with the placement follows from these.
        shown.problems.clone_from(problems);
        shown.warnings.clear();
    }
    shown.warnings.extend(warnings.clone());
}

/// skep creates the missing folders of its own shares.
fn add_folders(input: &Deployment<'_>, _: &SwarmSnapshot, Planned { shown, .. }: &mut Planned) {
    let troubles = input.facts.hosts.values().flat_map(|answer| &answer.volumes);
    let missing = troubles.filter(|(_, trouble)| *trouble == VolumeTrouble::NoDirectory);
    let folders: BTreeSet<_> = missing.filter_map(|(volume, _)| folder(volume, input.inventory)).collect();
    shown.folders.extend(folders);
}

fn add_files(input: &Deployment<'_>, _: &SwarmSnapshot, Planned { shown, .. }: &mut Planned) {
    shown.files.extend(input.facts.files.lines.clone());
}

fn add_plugins(input: &Deployment<'_>, swarm: &SwarmSnapshot, Planned { shown, work, .. }: &mut Planned) {
    for (name, nodes) in plugins::missing(work, &swarm.members) {
        let unasked = || Ok(Plugin::without_rights(&name));
        if let Ok(plugin) = input.facts.plugins.get(&name).cloned().unwrap_or_else(unasked) {
            shown.plugins.push(Plugin { nodes: Vec::from_iter(nodes), ..plugin });
        }
    }
}

fn add_removals(input: &Deployment<'_>, swarm: &SwarmSnapshot, planned: &mut Planned) {
    // Leftovers are not a reason to deploy, or to ask.
    if planned.shown.is_empty() {
        return;
    }
    let mut old = removals::old_versions(input.stack, &input.facts.versions, planned, swarm);
    if !input.options.detach && !input.inventory.swarm.keep_images {
        old.extend(removals::old_images(planned, swarm));
    }
    planned.shown.removals.extend(old);
}

fn mark_commit(input: &Deployment<'_>, _: &SwarmSnapshot, Planned { shown, work, .. }: &mut Planned) {
    if let Some(commit) = input.commit {
        // The safeguards must see the services that keep running beside those of the files.
        shown.services.retain(|it| it.fate == ServiceAction::Left || !input.options.kept.contains(&it.name));
        for work in work {
            work.spec.set_label(COMMIT, commit);
        }
    }
}
