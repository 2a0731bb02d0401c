//! Plans `skep node rm --purge`: takes everything of skep from hosts that leave the swarm.
//!
//! The plan follows from what the hosts have now, so it is the same on any computer. Data stay, and so does what the user
//! needs to reach them or the host.

mod packages;
mod remains;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use serde_json::{Map, Value};
use skep_agent::resource::footprint::{self, Purpose};
use skep_agent::resource::{Change, Key, Observed, Problem, Resource, daemon, exports, hold};
use skep_inventory::model::{Inventory, Node, NodeName};

use self::packages::{EngineFate, PackageRemoval};
use super::{Phase, PhaseName, Plan, Step, placed, shares};
use crate::cluster::obstacle::why_unread;
use crate::cluster::{ClusterView, Finding, Host};
use crate::rules::distribution;

/// Options that say where the engine finds its volumes and images.
const OPTIONS_OF_DATA: [&str; 4] = ["data-root", "storage-driver", "userns-remap", "features"];

/// The order of the steps. Clients unmount a share before its server ends it. The engine restarts without its settings.
/// skep's notes go last, because a run that was killed needs them.
const STAGES: [(PhaseName, Stage); 5] = [
    (PhaseName::Mounts, |purge| Ok(purge.unmount())),
    (PhaseName::Exports, |purge| purge.unexport()),
    (PhaseName::Files, |purge| purge.remove_settings()),
    (PhaseName::Packages, |purge| purge.reset_engine()),
    (PhaseName::Files, |purge| purge.step(&Resource::Footprint(vec![Purpose::State]))),
];

type Stage = fn(&HostPurge<'_>) -> Result<Vec<Step>, Problem>;

/// What a purge reads of a host, in addition to the keys of `skep up`.
pub fn keys() -> [Key; 2] {
    [Key::Footprint(()), Key::Exports(exports::FILE.into())]
}

/// The steps for hosts that are in no swarm any more. Refuses if one of them cannot be read.
pub fn plan(view: &ClusterView<'_>, nodes: &[NodeName]) -> Plan {
    rest(view, nodes, &[])
}

/// The hosts that keep their engines because of their containers.
pub fn with_containers(view: &ClusterView<'_>) -> Vec<NodeName> {
    let has_some = |host: &Host| {
        let footprint = host.observed.get(&Key::Footprint(()));
        matches!(footprint, Some(Ok(Observed::Footprint(it))) if !it.containers.is_empty())
    };
    view.hosts.iter().filter(|(_, host)| has_some(host)).map(|(node, _)| node.clone()).collect()
}

/// What is left after a purge. An engine that it has kept for its containers stays, even if it has stopped those.
pub fn rest(view: &ClusterView<'_>, nodes: &[NodeName], had_containers: &[NodeName]) -> Plan {
    let wishes = Inventory { shares: Vec::new(), files: Vec::new(), ..view.inventory.clone() };
    let mut phases = STAGES.map(|(name, _)| Phase { name, steps: Vec::new() });
    let mut warnings = Vec::new();
    let mut refusals = Vec::new();
    for node in view.inventory.nodes.iter().filter(|node| nodes.contains(&node.name)) {
        let Some(host) = view.hosts.get(&node.name) else {
            refusals.push(unread(view, &node.name));
            continue;
        };
        let purge = HostPurge::new(&wishes, node, host, had_containers.contains(&node.name));
        match purge.and_then(|purge| purge.add_to(&mut phases)) {
            Ok(remains) => warnings.extend(remains),
            Err(Problem { message, help }) => {
                refusals.push(Finding::on_node(&node.name, message, help));
            }
        }
    }
    if !refusals.is_empty() {
        return Plan::refused(refusals);
    }
    Plan { warnings, ..Plan::new(phases.into()) }
}

fn unread(view: &ClusterView<'_>, node: &NodeName) -> Finding {
    let why = why_unread(std::slice::from_ref(node), view.obstacles, "did not answer");
    let help =
        format!("let SSH reach it; if it is lost for good, run `skep node rm {node}` without `--purge`");
    Finding::of(node, format!("{why}, so skep cannot purge it"), help)
}

/// The purge of one host.
struct HostPurge<'a> {
    /// The inventory without shares and files.
    wishes: &'a Inventory,
    node: &'a Node,
    host: &'a Host,
    footprint: &'a footprint::Observed,
    packages: PackageRemoval,
}

impl<'a> HostPurge<'a> {
    fn new(
        wishes: &'a Inventory,
        node: &'a Node,
        host: &'a Host,
        had_containers: bool,
    ) -> Result<Self, Problem> {
        let Observed::Footprint(footprint) = observed(host, &Key::Footprint(()))? else {
            unreachable!("the answer has the kind of its key");
        };
        Ok(Self {
            wishes,
            node,
            host,
            footprint,
            packages: PackageRemoval::of(host, footprint, had_containers),
        })
    }

    /// Adds its steps, and returns the warnings about what stays.
    fn add_to(&self, phases: &mut [Phase<Vec<Step>>]) -> Result<Vec<Finding>, Problem> {
        for (phase, (_, stage)) in phases.iter_mut().zip(STAGES) {
            phase.steps.extend(stage(self)?);
        }
        Ok(remains::warnings(self))
    }

    fn unmount(&self) -> Vec<Step> {
        let steps = shares::remove_old_mounts(self.wishes, self.node, self.host);
        steps.into_iter().map(|(_, step)| step).collect()
    }

    fn unexport(&self) -> Result<Vec<Step>, Problem> {
        let none = exports::Desired { path: exports::FILE.into(), text: String::new(), entries: Vec::new() };
        self.step(&Resource::Exports(none))
    }

    fn remove_settings(&self) -> Result<Vec<Step>, Problem> {
        let mut steps = placed::removals(self.wishes, self.node, self.host);
        steps.extend(self.release_engine()?);
        steps.extend(self.step(&Resource::Footprint(self.unwanted_settings()))?);
        Ok(steps)
    }

    /// skep's file for unattended-upgrades shows that the hold is skep's, so this comes before its removal.
    fn release_engine(&self) -> Result<Vec<Step>, Problem> {
        let is_held_by_skep = super::engine::is_held_by_skep(self.host);
        if !is_held_by_skep && self.packages.engine != EngineFate::Goes {
            return Ok(Vec::new());
        }
        self.step(&Resource::Hold(hold::Desired {
            asked: distribution::engines(),
            packages: packages::of_engine(),
            also: BTreeSet::new(),
            held: false,
        }))
    }

    fn unwanted_settings(&self) -> Vec<Purpose> {
        if !self.packages.engine.stays() {
            return vec![Purpose::Setting, Purpose::Engine, Purpose::DiskOrder];
        }
        if self.footprint.files_for(&[Purpose::Disk]).is_empty() {
            return vec![Purpose::Setting, Purpose::DiskOrder];
        }
        vec![Purpose::Setting]
    }

    /// The packages go before the options, so that an engine which goes is not restarted.
    fn reset_engine(&self) -> Result<Vec<Step>, Problem> {
        let mut steps = self.step(&Resource::Devices(Vec::new()))?;
        let changes =
            [self.packages.change.clone().map(Change::Packages), self.options()?.map(Change::Daemon)];
        steps.extend(changes.into_iter().flatten().map(|change| Step::change(&self.node.name, change)));
        Ok(steps)
    }

    /// Takes back the options that skep has written.
    fn options(&self) -> Result<Option<daemon::Change>, Problem> {
        let Observed::Daemon(now) = observed(self.host, &Key::Daemon(()))? else {
            unreachable!("the answer has the kind of its key");
        };
        let mut kept: Map<String, Value> = now.options().unwrap_or_default();
        kept.retain(|name, _| OPTIONS_OF_DATA.contains(&name.as_str()));
        let after = now.without_unwanted(&kept);
        if after.text == now.text {
            return Ok(None);
        }
        let is_empty = after.options().is_ok_and(|options| options.is_empty());
        Ok(Some(daemon::Change {
            before: now.text.clone(),
            after: if is_empty { None } else { after.text },
            restart: now.running && self.packages.engine.stays(),
            relocation: None,
        }))
    }

    /// The step after which the host has this resource. Empty if it has it already.
    fn step(&self, resource: &Resource) -> Result<Vec<Step>, Problem> {
        let change = resource.diff(observed(self.host, &resource.key())?)?;
        Ok(Vec::from_iter(change.map(|change| Step::change(&self.node.name, change))))
    }
}

fn observed<'h>(host: &'h Host, key: &Key) -> Result<&'h Observed, Problem> {
    let answer = host.observed.get(key).expect("a purge reads all that it may ask for");
    answer.as_ref().map_err(|fault| {
        Problem::new(fault.to_string(), fault.help.as_deref().unwrap_or("run the same command again"))
    })
}
