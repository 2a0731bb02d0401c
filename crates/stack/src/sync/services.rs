//! Plans the files that a deployment to the swarm brings: those beside the compose file, and those of `files` that it binds.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use skep_agent::host::Fault;
use skep_agent::sync::folder::FolderState;
use skep_agent::sync::{Asked, Destination};
use skep_base::words::list;
use skep_docker::{Member, Spec, SwarmSnapshot};
use skep_inventory::model::{Inventory, NodeName, Placed};
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;
use skep_plan::plan::placed::on_nodes;

use super::beside::{Beside, as_written};
use super::findings::Report;
use super::labels::{self, FileLabel};
use super::local::{LocalFiles, Source};
use super::{Bind, FilePlan, Sides, Users, Winners, some_of};
use crate::convert::Stack;
use crate::pins::unpinned;
use crate::plan::{NewFile, Options, advice};

/// The kind of a [`NewFile`] that stands for files which nodes get.
pub const WRITTEN: &str = "file";
/// The kind of a [`NewFile`] that stands for files which nodes lose.
pub const DELETED: &str = "deleted file";

/// What one node gets in one destination.
pub struct Delivery {
    /// The node.
    pub node: NodeName,
    /// The destination.
    pub to: Destination,
    /// The user's files at the paths that its services bind.
    pub local: LocalFiles,
    /// What the node has. None until it is read, and if it is down.
    pub state: Option<Result<FolderState, Fault>>,
    /// The comparison. Empty until the node is read.
    pub plan: FilePlan,
    /// Whether this run may write there.
    pub is_writable: bool,
    /// Whether the swarm says that the node is down.
    pub is_down: bool,
}

/// The files of one deployment.
pub struct ServiceFiles {
    /// The files beside the compose file.
    pub beside: Beside,
    /// What each node gets.
    pub deliveries: Vec<Delivery>,
    binds: Vec<Bind>,
}

/// What the files add to the plan of a deployment.
#[derive(Default)]
pub struct FileFacts {
    /// Its lines.
    pub lines: Vec<NewFile>,
    /// The paths that each node gets.
    pub brought: BTreeSet<(NodeName, PathBuf)>,
    /// Why some relative binds keep the path of this computer.
    pub unsent: BTreeMap<PathBuf, Finding>,
    /// What the user should know.
    pub warnings: Vec<Finding>,
    /// Why the deployment must not begin.
    pub refusals: Vec<Finding>,
}

/// The members that may run a service. Its data may move, so its pins do not count.
pub fn places<'m>(spec: &Spec, members: &'m [Member]) -> Vec<&'m Member> {
    let mut all = eligible(&unpinned(spec), members);
    // A machine that was replaced leaves a record with the same name.
    all.retain(|one| !one.is_down() || !members.iter().any(|it| it.name() == one.name() && !it.is_down()));
    all
}

/// The lines of a plan that removes these services together with the files beside their compose file.
pub fn removal_lines<'s>(specs: impl Iterator<Item = &'s Spec>) -> Vec<NewFile> {
    let line = |to: Destination| NewFile {
        kind: DELETED.to_owned(),
        name: format!("the files in {} that no node has changed", to.path().display()),
        text: None,
    };
    FileLabel::Beside.versions(specs).into_keys().map(line).collect()
}

impl Delivery {
    /// The paths that the deployment changes, or that an interrupted one has changed.
    fn changed(&self) -> impl Iterator<Item = &PathBuf> {
        let pending = self.state.iter().flatten().flat_map(|state| state.pending.keys());
        let all = self.plan.changes.iter().map(|change| &change.path).chain(pending);
        all.filter(|path| self.is_writable && super::is_below(path, &self.local.record.roots))
    }

    /// Whether the node gets a file, or a new record.
    pub fn is_due(&self) -> bool {
        let Some(Ok(state)) = &self.state else { return false };
        self.is_writable && (self.changed().next().is_some() || self.plan.record != state.record)
    }

    /// What to ask the node.
    pub fn question(&self) -> (Destination, Asked) {
        (self.to.clone(), if self.is_writable { self.local.question() } else { Asked::new() })
    }

    fn compare(&mut self, binds: &[Bind], winners: &Winners) {
        let Some(Ok(node)) = &self.state else { return };
        let is_placed = matches!(self.to, Destination::Placed(_));
        // The first time is left to `skep up`, which mounts disks and shares before that.
        self.is_writable &= !is_placed || !node.record.files.is_empty() || !node.found.is_empty();
        // A rollback may bind an earlier path again, so all stay on record.
        let roots = &node.record.roots | &self.local.record.roots;
        let users = &Users { roots, binds: binds.to_vec(), has_host_settings: is_placed };
        self.plan = Sides { users, local: &self.local, node, winners }.compare();
        if is_placed {
            self.plan.leave_rights(node);
        }
    }
}

impl FilePlan {
    /// The plan of hosts sets the rights of what `files` finds on a node. Only a private file must not wait for that.
    pub fn leave_rights(&mut self, node: &FolderState) {
        self.changes.retain_mut(|change| {
            let Some((version, found)) = change.version.as_mut().zip(node.found.get(&change.path)) else {
                return true;
            };
            version.owner = None;
            change.sets_rights = version.mode & 0o004 == 0;
            !found.has(&version.sha256)
        });
    }
}

impl ServiceFiles {
    /// Finds what the nodes of the chosen services need.
    pub fn new(
        beside: Beside,
        stack: &Stack,
        options: &Options,
        inventory: &Inventory,
        swarm: &SwarmSnapshot,
    ) -> Self {
        let mut binds = Vec::new();
        let mut bound = BTreeMap::<(NodeName, bool), BTreeSet<PathBuf>>::new();
        for service in &stack.services {
            let mut spec = service.spec().clone();
            beside.bind(&mut spec);
            binds.extend(Bind::all_of(&spec));
            let paths =
                Vec::from_iter(spec.mounts().filter_map(|mount| mount.bound_path()).map(PathBuf::from));
            if paths.is_empty() || !options.includes(service) {
                continue;
            }
            for member in places(&spec, &swarm.members) {
                bound.entry((member.name().into(), member.is_down())).or_default().extend(paths.clone());
            }
        }
        let mut deliveries = Vec::new();
        for ((node, is_down), paths) in bound {
            let own = beside.local.only(&(&paths & &beside.local.record.roots));
            let placed = placed_files(&node, &paths, inventory, beside.local.source);
            for (to, local) in [(beside.to.clone(), own)].into_iter().chain(placed) {
                if !local.record.roots.is_empty() {
                    let (node, plan) = (node.clone(), FilePlan::default());
                    deliveries.push(Delivery {
                        node,
                        to,
                        local,
                        state: None,
                        plan,
                        is_writable: true,
                        is_down,
                    });
                }
            }
        }
        Self { beside, deliveries, binds }
    }

    /// Compares the files with what the nodes have answered.
    pub fn compare(&mut self, winners: &Winners) {
        self.deliveries.iter_mut().for_each(|delivery| delivery.compare(&self.binds, winners));
    }

    /// Lets the services bind the files, and gives them the labels that name their version.
    pub fn bind(&self, stack: &mut Stack, entries: &[Placed], swarm: &SwarmSnapshot) {
        for service in &mut stack.services {
            let running = swarm.service(&service.name);
            let spec = service.spec_mut();
            self.beside.bind(spec);
            let runs_on =
                BTreeSet::from_iter(running.iter().flat_map(|it| swarm.runs_on(it)).map(Member::name));
            for label in [FileLabel::Beside, FileLabel::Placed(entries)] {
                let roots = label.roots(spec);
                let sums = Vec::from_iter(roots.iter().filter_map(|(to, root)| self.sum(to, root, entries)));
                let with_tasks = self.deliveries.iter().filter(|it| runs_on.contains(&*it.node.0));
                let mut changed = with_tasks.flat_map(Delivery::changed);
                let restarts = changed.any(|path| roots.iter().any(|(_, root)| path.starts_with(root)));
                if !sums.is_empty() {
                    let running = running.and_then(|running| label.of(running.spec()));
                    spec.set_container_label(label.key(), &labels::value(&sums, running, restarts));
                }
            }
        }
    }

    /// The sum of a bound path. The record of a node also has the files that only another checkout has sent.
    fn sum(&self, to: &Destination, root: &Path, entries: &[Placed]) -> Option<String> {
        let read = self.deliveries.iter().filter(|it| it.to == *to && it.local.record.roots.contains(root));
        let records = read.filter(|it| matches!(it.state, Some(Ok(_)))).map(|it| &it.plan.record);
        match (records.max_by_key(|record| record.below(root).count()), to) {
            (Some(record), _) => Some(record.sum(to, root)),
            (None, Destination::Placed(_)) => on_nodes(entries, root)?.1,
            (None, _) => Some(self.beside.local.record.sum(to, root)),
        }
    }

    /// What the plan shows. `stack` is [bound](Self::bind), and `command` takes the user's choices.
    pub fn facts(&self, stack: &Stack, swarm: &SwarmSnapshot, command: &str) -> FileFacts {
        let mut facts =
            FileFacts { lines: self.lines(), unsent: self.beside.unsent.clone(), ..FileFacts::default() };
        for delivery in &self.deliveries {
            let written =
                delivery.plan.changes.iter().filter(|it| it.version.is_some() && delivery.is_writable);
            facts.brought.extend(written.map(|change| (delivery.node.clone(), change.path.clone())));
        }
        for to in BTreeSet::from_iter(self.deliveries.iter().map(|delivery| &delivery.to)) {
            let own = self.deliveries.iter().filter(|it| it.to == *to && it.is_writable);
            let report = Report { to, plans: own.map(|it| (&it.node, &it.plan)).collect(), command };
            facts.refusals.extend(report.conflicts());
            facts.warnings.extend(report.differences());
            if let Destination::Stack(_) = to {
                facts.warnings.extend(report.losses());
                facts.warnings.extend(report.surprises(&self.beside.local));
            }
        }
        self.name_missed_nodes(stack, swarm, command, &mut facts);
        facts
    }

    /// A task would start with the old files on a node that does not get the new ones.
    fn name_missed_nodes(&self, stack: &Stack, swarm: &SwarmSnapshot, command: &str, facts: &mut FileFacts) {
        let is_new = |spec: &&Spec| {
            let running = swarm.service(spec.name()).and_then(|it| FileLabel::Beside.of(it.spec()));
            FileLabel::Beside.of(spec) != running
        };
        let changed = stack.services.iter().map(|service| service.spec()).filter(is_new);
        let roots =
            BTreeSet::from_iter(changed.flat_map(|spec| FileLabel::Beside.roots(spec)).map(|(_, root)| root));
        for Delivery { node, local, state, .. } in &self.deliveries {
            let is_due = !local.record.roots.is_disjoint(&roots);
            let takes_tasks =
                swarm.members.iter().any(|member| member.name() == node.0 && member.takes_tasks());
            match state {
                Some(Err(fault)) if is_due && takes_tasks => facts.refusals.push(advice(
                    format!("{node} may run {}, and cannot get its files: {}", stack.name, fault.cause),
                    "let skep reach that node, or keep the services off it with a constraint or a drain",
                )),
                Some(Err(fault)) => facts.warnings.push(Finding::warning(format!(
                    "skep cannot check the files of {} on {node}: {}",
                    stack.name, fault.cause
                ))),
                None if is_due => facts.warnings.push(advice(
                    format!("{node} is down, and does not get the new files of {}", stack.name),
                    format!("run `{command}` when it is back; until then, a task there lacks them"),
                )),
                _ => {}
            }
        }
    }

    fn lines(&self) -> Vec<NewFile> {
        let mut nodes = BTreeMap::<_, Vec<_>>::new();
        for delivery in &self.deliveries {
            let files = &delivery.plan.record.files;
            let mut changed = BTreeSet::from_iter(delivery.changed());
            // A folder is named only if nothing in it is.
            let folders = BTreeSet::from_iter(changed.iter().filter_map(|path| path.parent()));
            let is_file = |path: &Path| files.get(path).is_some_and(|version| !version.is_folder());
            changed.retain(|path| is_file(path) || !folders.contains(path.as_path()));
            let (written, deleted): (Vec<_>, Vec<_>) =
                changed.into_iter().partition(|it| files.contains_key(*it));
            for (kind, paths) in [(WRITTEN, written), (DELETED, deleted)] {
                let names = Vec::from_iter(paths.into_iter().map(|path| as_written(path)));
                if !names.is_empty() {
                    nodes
                        .entry((kind, some_of(names.iter().map(PathBuf::as_path))))
                        .or_default()
                        .push(&delivery.node);
                }
            }
        }
        let line = |((kind, names), nodes): ((&str, String), Vec<&NodeName>)| NewFile {
            kind: kind.to_owned(),
            name: format!("{names} on {}", list(&nodes)),
            text: None,
        };
        nodes.into_iter().rev().map(line).collect()
    }
}

/// What each entry of `files` has for a node at these bound paths.
fn placed_files(
    node: &NodeName,
    bound: &BTreeSet<PathBuf>,
    inventory: &Inventory,
    source: Source,
) -> Vec<(Destination, LocalFiles)> {
    let Some(node) = inventory.node(node) else { return Vec::new() };
    let files = |placed: &Placed| {
        let mut local = LocalFiles { source, ..LocalFiles::default() };
        local.add_placed(placed, node, inventory, bound);
        (Destination::Placed(placed.to.clone()), local)
    };
    inventory
        .files
        .iter()
        .filter(|placed| !placed.credentials && placed.on.contains(&node.name))
        .map(files)
        .collect()
}
