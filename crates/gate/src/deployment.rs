//! Makes the plan of a deployment from the files, the swarm, and what nodes and registries have answered. Nothing here does
//! input or output.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_agent::facts::hardware::{DataDisk, DiskState};
use skep_base::fetch::engine_help;
use skep_base::words::list;
use skep_docker::{EditSpec, Labels, Network, Spec};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::Finding;
use skep_plan::cluster::hardware::of_disk;
use skep_plan::plan::layout::Layout;
use skep_stack::compare::COMMIT;
use skep_stack::convert::{Service, Stack};
use skep_stack::hosts::{self, HostAnswer};
use skep_stack::placement::eligible;
use skep_stack::plan::{
    Images, Observed, Options, Planned, ServiceAction, ServiceChange, Versions, advice, of_stack, plan,
};
use skep_stack::plugins::{self, Plugin};
use skep_stack::removals::{self, Removal};
use skep_stack::trial::VolumeTrouble;
use skep_stack::volumes::folder;
use skep_stack::writers::Writers;
use skep_stack::{devices, disks, pins, share_users};
use skep_volumes::ties::{self, Ties};
use skep_volumes::{Catalog, folders, help_for_waiting, renames, rules};

use crate::StackChange;
use crate::switch::{self, Engines};

/// What follows the comparison, in this order. The swarm that a pass gets has the new labels of volumes.
const PASSES: &[fn(&Deployment<'_>, &Observed, &mut Planned)] = &[
    replace_held_services,
    label_volumes,
    warn_of_data,
    judge_writers,
    explain_waits,
    refuse_taken_devices,
    check_hosts,
    add_plugins,
    add_removals,
    mark_commit,
    add_notes,
];

/// Everything that the plan is made from.
pub struct Deployment<'a> {
    /// What the files want.
    pub stack: &'a Stack,
    /// What the swarm has.
    pub swarm: &'a Observed,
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
    pub ties: Ties,
    /// The paths, ports and plugins of the nodes.
    pub hosts: BTreeMap<NodeName, HostAnswer>,
    /// The containers of the nodes, if services replace some.
    pub engines: Engines,
    /// Their data disks.
    pub disks: Vec<(NodeName, DataDisk)>,
    /// The rights that the missing plugins want, or why they are not known.
    pub rights: BTreeMap<String, Result<Value, String>>,
    /// Warnings about this computer.
    pub notes: Vec<Finding>,
    /// The warning for a change of a stack that runs.
    pub if_changed: Option<Finding>,
    /// Whether no task starts until a restore of the swarm is finished.
    pub is_held: bool,
}

impl Deployment<'_> {
    /// Makes the plan.
    pub fn plan(&self) -> StackChange {
        let Self { stack, inventory, facts, .. } = self;
        let predecessors = renames::predecessors(stack, self.swarm, inventory);
        let mut swarm = self.labelled();
        swarm
            .services
            .retain(|service| !Labels::of(service).stack().is_some_and(|it| predecessors.contains(it)));
        let options =
            Options { caches: ties::caches(self.specs().iter(), inventory), ..self.options.clone() };
        let planned = plan(stack, &swarm, &facts.images, &facts.versions, &options);
        let mut change = StackChange {
            planned,
            images: facts.images.clone(),
            detach: options.detach,
            ..StackChange::default()
        };
        for earlier in &predecessors {
            change.remove_first(earlier, self.swarm);
            change.planned.shown.removals.extend(self.left_by(earlier));
        }
        PASSES.iter().for_each(|pass| pass(self, &swarm, &mut change.planned));
        change.switch = switch::Input { stack, swarm: &self.labelled(), engines: &facts.engines }
            .forth(&options, &mut change.planned);
        change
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
    pub fn labelled(&self) -> Observed {
        pins::with_labels(self.swarm, &self.facts.ties.labels)
    }

    /// The services that it is about, with the platforms of their images.
    pub fn specs(&self) -> Vec<Value> {
        let spec = |service: &Service| {
            let mut spec = service.spec.clone();
            if let Some(Ok(found)) = self.facts.images.get(&service.image) {
                EditSpec(&mut spec).set_image(&service.image, found.platforms.clone().into());
            }
            spec
        };
        self.stack.services.iter().filter(|service| self.options.includes(service)).map(spec).collect()
    }
}

/// A rolling update cannot go on while no task starts. It would leave waiting tasks with the old image, and so would its
/// rollback.
fn replace_held_services(input: &Deployment<'_>, _: &Observed, planned: &mut Planned) {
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

fn label_volumes(
    Deployment { facts, .. }: &Deployment<'_>,
    _: &Observed,
    Planned { shown, .. }: &mut Planned,
) {
    shown.labels.clone_from(&facts.ties.labels);
    if !facts.ties.problems.is_empty() {
        // Whatever else is wrong with the placement follows from these.
        (shown.problems, shown.warnings) = (facts.ties.problems.clone(), Vec::new());
    }
    shown.warnings.extend(facts.ties.warnings.clone());
}

fn warn_of_data(input: &Deployment<'_>, swarm: &Observed, Planned { shown, work, .. }: &mut Planned) {
    let (inventory, specs) = (input.inventory, input.specs());
    shown.warnings.extend(folders::warning(specs.iter(), inventory));
    shown.warnings.extend(rules::warnings(&specs, swarm, inventory));
    shown.warnings.extend(share_users::warnings(work, &swarm.nodes, &inventory.shares));
    let points = Vec::from_iter(input.facts.disks.iter().map(|(node, disk)| (node.clone(), disk.at.clone())));
    shown.warnings.extend(disks::warnings(work, &swarm.nodes, inventory, &points));
}

/// Nobody reads the warnings of a commit, so it fails if it adds a second writer.
fn judge_writers(input: &Deployment<'_>, swarm: &Observed, Planned { shown, work, .. }: &mut Planned) {
    for change in work.iter() {
        let Some(writers) = Writers::of(Spec(&change.spec), &input.inventory.shares) else { continue };
        if input.commit.is_some() && adds_a_writer(change, &writers, swarm, input.inventory) {
            shown.problems.push(writers.refused());
        } else {
            shown.warnings.push(writers.planned());
        }
    }
}

/// Whether these writers are new, are bound to meet on one node, and have files that matter.
fn adds_a_writer(
    change: &ServiceChange,
    writers: &Writers<'_>,
    swarm: &Observed,
    inventory: &Inventory,
) -> bool {
    let spec = Spec(&change.spec);
    let running = change.running.as_ref().map(|service| skep_docker::Service(service).spec());
    let earlier = running.and_then(|running| Writers::of(running, &inventory.shares));
    if pins::runs_anywhere(spec) || earlier.is_some_and(|earlier| writers.were_in(&earlier)) {
        return false;
    }
    // An update pins a single task with files, if nothing else has.
    let will_meet = pins::is_single(spec) || spec.is_global() || eligible(spec.0, &swarm.nodes).len() < 2;
    let layout = Layout::of(inventory);
    will_meet && writers.files().iter().any(|name| layout.stays_behind(name))
}

fn explain_waits(input: &Deployment<'_>, swarm: &Observed, Planned { shown, unsettled, .. }: &mut Planned) {
    if unsettled.is_empty() {
        return;
    }
    let known = input.facts.ties.catalog.clone().unwrap_or_else(|| Catalog::of_inventory(input.inventory));
    let catalog = Catalog { swarm: swarm.clone(), ..known };
    for service in unsettled {
        let waits = help_for_waiting(skep_docker::Service(service), &catalog);
        let name = skep_docker::name(service);
        shown.warnings.extend(waits.map(|(cause, help)| advice(format!("{name}: {cause}"), help)));
    }
}

fn refuse_taken_devices(input: &Deployment<'_>, swarm: &Observed, planned: &mut Planned) {
    planned.shown.problems.extend(devices::taken(input.stack, swarm, input.inventory));
}

impl Deployment<'_> {
    /// The encrypted networks that these changes use, each with the nodes on which its services may run.
    pub fn encrypted_networks(
        &self,
        work: &[ServiceChange],
        nodes: &[Value],
    ) -> BTreeMap<String, BTreeSet<NodeName>> {
        let wanted = self.stack.networks.iter().filter_map(|network| network.spec.as_ref());
        let all = wanted.chain(&self.swarm.networks).map(Network).filter(|network| network.is_encrypted());
        let used = all.map(|network| {
            let uses = |work: &&ServiceChange| {
                Spec(&work.spec)
                    .template()
                    .networks()
                    .any(|own| [network.name(), network.id()].contains(&own))
            };
            (network.name().to_owned(), hosts::nodes_of(work.iter().filter(uses), nodes))
        });
        used.filter(|(_, on)| !on.is_empty()).collect()
    }
}

fn check_hosts(input: &Deployment<'_>, swarm: &Observed, Planned { shown, work, .. }: &mut Planned) {
    let mut seen = input.facts.hosts.clone();
    for seen in seen.values_mut() {
        // `up` installs these before it deploys.
        let listed = || input.inventory.plugins.iter().map(|plugin| plugin.name.clone());
        seen.plugins.iter_mut().for_each(|plugins| plugins.extend(listed()));
        seen.volumes.retain(|(volume, fault)| match fault {
            // skep creates the folders of its own shares.
            VolumeTrouble::NoDirectory => {
                folder(volume, input.inventory).map(|new| shown.folders.push(new)).is_none()
            }
            VolumeTrouble::Mount(_) => !input.options.detach,
            _ => true,
        });
    }
    shown.folders.sort();
    shown.folders.dedup();
    if !seen.is_empty() {
        let unmounted = input.facts.disks.iter().filter(|(_, disk)| disk.state == DiskState::Missing);
        let unmounted =
            Vec::from_iter(unmounted.filter_map(|(node, disk)| Some((&*disk.at, of_disk(node, disk)?))));
        let (errors, warnings) = hosts::findings_with_disks(work, &swarm.nodes, &seen, &unmounted);
        let encrypted = input.encrypted_networks(work, &swarm.nodes);
        shown
            .problems
            .extend(encrypted.iter().filter_map(|(network, on)| hosts::without_esp(network, on, &seen)));
        shown.problems.extend(errors);
        shown.warnings.extend(warnings);
    }
}

fn add_plugins(input: &Deployment<'_>, swarm: &Observed, Planned { shown, work, .. }: &mut Planned) {
    for (name, nodes) in plugins::missing(work, &swarm.nodes) {
        let nodes = Vec::from_iter(nodes);
        match input.facts.rights.get(&name).cloned().unwrap_or(Ok(Value::Null)) {
            Ok(rights) => shown.plugins.push(Plugin { name, nodes, rights }),
            Err(error) => {
                let message = format!(
                    "{} lack the volume plugin `{name}`, and it cannot be installed: {error}",
                    list(&nodes)
                );
                shown.problems.push(advice(message, engine_help(&error)));
            }
        }
    }
}

fn add_removals(input: &Deployment<'_>, swarm: &Observed, planned: &mut Planned) {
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

fn mark_commit(input: &Deployment<'_>, _: &Observed, Planned { shown, work, .. }: &mut Planned) {
    if let Some(commit) = input.commit {
        // The safeguards must see the services that keep running beside those of the files.
        shown.services.retain(|it| it.fate == ServiceAction::Left || !input.options.kept.contains(&it.name));
        work.iter_mut().for_each(|work| EditSpec(&mut work.spec).set_label(COMMIT, commit));
    }
}

fn add_notes(
    Deployment { stack, facts, .. }: &Deployment<'_>,
    swarm: &Observed,
    Planned { shown, .. }: &mut Planned,
) {
    let changes = of_stack(&swarm.services, &stack.name).next().is_some() && !shown.is_empty();
    shown.warnings.extend(facts.notes.iter().chain(facts.if_changed.iter().filter(|_| changes)).cloned());
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_world::World;

    use super::*;

    fn spec(replicas: u8, order: &str, is_pinned: bool) -> Value {
        let task = json!({"ContainerSpec": {"Mounts": [{"Type": "volume", "Source": "db"}]}});
        let mode = json!({"Replicated": {"Replicas": replicas}});
        let mut spec = json!({"Mode": mode, "UpdateConfig": {"Order": order}, "TaskTemplate": task});
        if is_pinned {
            pins::add(&mut spec, &["db".to_owned()]);
        }
        spec
    }

    #[test]
    fn only_new_writers_that_must_meet_fail_a_commit() {
        let inventory = World::new("home").manager("n1").inventory;
        let nodes = vec![json!({"Spec": {"Labels": {"skep.volume.db": "here"}}}), json!({"Spec": {}})];
        let swarm = Observed { nodes, ..Observed::default() };
        let fails = |before: Value, spec: Value| {
            let change = ServiceChange { spec, running: Some(json!({"Spec": before})), ..Default::default() };
            adds_a_writer(&change, &Writers::of(Spec(&change.spec), &[]).unwrap(), &swarm, &inventory)
        };
        assert!(fails(spec(1, "stop-first", true), spec(2, "stop-first", true)));
        assert!(fails(spec(1, "stop-first", false), spec(1, "start-first", false)));
        assert!(fails(spec(1, "start-first", true), spec(2, "start-first", true)));
        assert!(!fails(spec(2, "stop-first", true), spec(3, "stop-first", true)));
        assert!(!fails(spec(1, "stop-first", false), spec(2, "stop-first", false)));
    }
}
