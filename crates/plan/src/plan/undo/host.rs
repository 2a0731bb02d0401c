//! Undoes what a run changed on the hosts.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::resource::{Change, Receipt, disk};
use skep_inventory::model::NodeName;

use super::PastAction;
use crate::cluster::membership::NodeStanding;
use crate::cluster::{ClusterView, Finding};
use crate::plan::undo::PastRun;
use crate::plan::{Action, Phase, Step};
use crate::rules::distribution::ENGINES;

/// Plans the undo on the hosts, and collects the findings.
pub(super) struct HostUndo<'a> {
    past_run: &'a PastRun,
    view: &'a ClusterView<'a>,
    /// Nodes that are in a swarm and stay in it.
    members: BTreeSet<NodeName>,
    /// What stays on these members, because their engine needs it.
    held: BTreeMap<NodeName, Vec<String>>,
    failed: Vec<Finding>,
    pub(super) warnings: Vec<Finding>,
}

impl<'a> HostUndo<'a> {
    pub(super) fn new(
        past_run: &'a PastRun,
        view: &'a ClusterView<'a>,
        leaving: &BTreeSet<NodeName>,
    ) -> Self {
        let inside =
            view.membership().standings.iter().filter(|(_, standing)| **standing != NodeStanding::Outside);
        let members = inside.map(|(node, _)| node.clone()).filter(|node| !leaving.contains(node)).collect();
        Self { past_run, view, members, held: BTreeMap::new(), failed: Vec::new(), warnings: Vec::new() }
    }

    /// The change that undoes one step. None if everything is as before already, or if it must stay.
    pub(super) fn change(&mut self, node: &NodeName, receipt: &Receipt) -> Option<Change> {
        self.replaced(node, receipt);
        if let Receipt::Disk(disk::Change { desired, .. }) = receipt {
            self.warn(node, format!("{} stays mounted, because data may be there", desired.key.at.display()));
        }
        if let Receipt::Footprint(_) = receipt {
            self.warn(node, "the files that the purge has removed do not come back".to_owned());
        }
        let back = receipt.undo()?;
        let observed = match self.view.hosts.get(node)?.observed.get(&back.key()?) {
            Some(Ok(observed)) => observed,
            Some(Err(fault)) => {
                let help = fault.help.as_deref().unwrap_or("run the undo again");
                self.failed.push(Finding::on_node(node, fault.to_string(), help));
                return None;
            }
            None => unreachable!("all that an undo may ask for was observed: {:?}", back.key()),
        };
        let rest = back.rest(observed);
        if !rest.foreign.is_empty() {
            self.warn(node, format!("{}; left as it is", rest.foreign.join(", ")));
        }
        let change = rest.change?;
        let need = self.members.contains(node).then(|| needed_by_engine(&change)).flatten();
        if let Some(need) = need {
            self.held.entry(node.clone()).or_default().push(need);
            return None;
        }
        Some(change)
    }

    /// Warns of packages that changed along with others. An undo only installs the old versions of those that the run chose.
    fn replaced(&mut self, node: &NodeName, receipt: &Receipt) {
        let Receipt::Packages(receipt) = receipt else { return };
        for (name, version) in receipt.replaced.iter().filter(|(name, _)| !receipt.chosen.contains(*name)) {
            self.warn(node, format!("{name} was {version} before that run, and keeps its new version"));
        }
    }

    fn warn(&mut self, node: &NodeName, message: String) {
        let help = format!("`skep runs show {} -v` shows what the run did", self.past_run.run);
        self.warnings.push(Finding::of_subject(&node.0, message, help).about([node.clone()]));
    }

    /// What cannot be undone.
    pub(super) fn problems(&self) -> Vec<Finding> {
        let held = self.held.iter().map(|(node, what)| {
            let message = format!(
                "{node} is in a swarm, so its engine and what the engine needs stay: {}",
                what.join(", ")
            );
            Finding::of(node, message, self.way_out_of_the_swarm(node))
        });
        held.chain(self.failed.iter().cloned()).collect()
    }

    fn way_out_of_the_swarm(&self, node: &NodeName) -> String {
        let mut own_steps = self.past_run.list.iter().filter(|done| done.node == *node);
        let has_joined = own_steps
            .any(|done| matches!(&done.what, PastAction::Swarm(action, _) if action.makes_a_member()));
        let first = if has_joined {
            format!("fix what keeps {node} from leaving the swarm")
        } else {
            format!("undo the run in which {node} joined (`skep runs`)")
        };
        format!("to undo this too, first {first}; then run `skep undo {}` again", self.past_run.run)
    }

    /// If an engine is removed first, the later change of its options needs no restart.
    pub(super) fn without_engine(&self, phases: &mut [Phase<Vec<Step>>]) {
        let mut gone = BTreeSet::new();
        for Step { node, action } in phases.iter_mut().flat_map(|phase| &mut phase.steps) {
            match action {
                Action::Change(Change::Packages(change))
                    if change.remove.iter().any(|name| is_engine(name)) =>
                {
                    gone.insert(node.clone());
                }
                Action::Change(Change::Daemon(change)) if gone.contains(node) => change.restart = false,
                _ => {}
            }
        }
    }
}

fn is_engine(package: &str) -> bool {
    ENGINES.contains(&package)
}

/// What a running engine in a swarm needs of the things that a change would undo, as part of a message.
fn needed_by_engine(change: &Change) -> Option<String> {
    match change {
        Change::Packages(change) => {
            let engine: Vec<&str> =
                change.remove.iter().map(String::as_str).filter(|name| is_engine(name)).collect();
            (!engine.is_empty()).then(|| format!("{} and the packages installed with it", engine.join(", ")))
        }
        Change::Unit(change) if change.name == "docker.service" => Some(change.name.clone()),
        Change::Sysctl(change) if change.running.is_some() => Some(change.key.clone()),
        _ => None,
    }
}
