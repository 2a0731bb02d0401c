//! What an edit of the inventory means for the nodes that its command does not name.
//!
//! A step follows from the edit if the plan for the earlier inventory lacks it.

use std::collections::{BTreeMap, BTreeSet};

use skep_base::words::list;
use skep_inventory::model::{Inventory, NodeName};
use skep_inventory::serve::ServePolicy;

use crate::cluster::{Choices, ClusterView, Finding};
use crate::plan::serve::{Content, Installed, Settings, WantedFile};
use crate::plan::{PhaseName, Plan, Step, make};

/// The name of the file with the settings of `skep serve`.
pub const SETTINGS_FILE: &str = "settings.json";

/// The nodes outside the limit for which an edit has steps.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Touched {
    /// Those that have no other work, so that the run can take them in.
    pub following: BTreeSet<NodeName>,
    /// Those with changes that the user has not asked this command for.
    waiting: Vec<NodeName>,
    /// See [`carried_along`].
    pub carried_along: Option<Finding>,
}

impl Touched {
    /// `view` has the edited inventory, and the nodes of the command as its limit. Its hosts were read for both inventories.
    pub fn by_edit(view: &ClusterView<'_>, before: &Inventory) -> Self {
        let unlimited = unlimited(view);
        let whole = make(&unlimited);
        let limited = make(view);
        let earlier = plan_before(&unlimited, before);
        let left = Vec::from_iter(work(&whole).filter(|(_, step)| !has(&limited, step)));
        // One step may do both, such as that for a folder with a list of the nodes and a file that the user has edited.
        let may_be_older = |(phase, step): &(PhaseName, &Step)| {
            is_of_swarm(*phase) || has_work(&earlier, *phase, &step.node)
        };
        let has_other_work = |node: &NodeName| {
            let mut errors = whole.refusals.iter().chain(&whole.problems);
            let mut steps = left.iter().filter(|(_, step)| step.node == *node);
            steps.any(may_be_older) || errors.any(|error| error.nodes.contains(node))
        };
        let of_edit = left.iter().filter(|(phase, step)| !is_of_swarm(*phase) && !has(&earlier, step));
        let mut following = BTreeSet::from_iter(of_edit.map(|(_, step)| step.node.clone()));
        following.retain(|node| !view.choices.includes(node));
        let waiting = Vec::from_iter(following.iter().filter(|node| has_other_work(node)).cloned());
        following.retain(|node| !waiting.contains(node));
        Self {
            following,
            waiting,
            carried_along: carried_along(&limited, &earlier, |node| view.choices.includes(node)),
        }
    }

    /// None if all of them follow.
    pub fn warning(&self) -> Option<Finding> {
        if self.waiting.is_empty() {
            return None;
        }
        let message =
            format!("this also needs changes on {}, where other changes are pending", list(&self.waiting));
        Some(Finding::warning(message).remedy("after this run: `skep up`"))
    }
}

/// The warning if the plan of a node command brings other pending changes to nodes that it does not name. Their firewall,
/// their floating addresses and their backups must know all nodes, and skep writes each as a whole.
pub fn carried_along(plan: &Plan, earlier: &Plan, is_named: impl Fn(&NodeName) -> bool) -> Option<Finding> {
    let mixed = work(plan).filter(|(phase, step)| {
        let is_written_whole = matches!(phase, PhaseName::Firewall | PhaseName::Floating | PhaseName::Backup);
        is_written_whole && !is_named(&step.node) && has_work(earlier, *phase, &step.node)
    });
    let (sections, nodes): (BTreeSet<_>, BTreeSet<_>) =
        mixed.map(|(phase, step)| (format!("`{phase}`"), &step.node)).unzip();
    if nodes.is_empty() {
        return None;
    }
    let sections = list(&Vec::from_iter(sections));
    let message =
        format!("this also applies the pending changes of {sections} on {}", list(&Vec::from_iter(nodes)));
    Some(Finding::warning(message).remedy("to see them first, stop here and run `skep plan -v`"))
}

fn has_work(plan: &Plan, phase: PhaseName, node: &NodeName) -> bool {
    work(plan).any(|(own, step)| own == phase && step.node == *node)
}

/// Whether any node, also outside the limit, lacks a change of its files.
pub fn leaves_files(view: &ClusterView<'_>) -> bool {
    work(&make(&unlimited(view))).any(|(phase, _)| phase == PhaseName::Files)
}

fn unlimited<'a>(view: &ClusterView<'a>) -> ClusterView<'a> {
    let choices = Choices { limit: None, ..view.choices.clone() };
    ClusterView { choices, membership: Default::default(), ..view.clone() }
}

/// The steps without the hooks around them.
fn work(plan: &Plan) -> impl Iterator<Item = (PhaseName, &Step)> {
    plan.steps().filter(|(_, step)| !step.action.is_hook())
}

fn has(plan: &Plan, step: &Step) -> bool {
    plan.steps().any(|(_, own)| own == step)
}

/// No edit asks for such steps on other nodes. The earlier plan may lack them only because a node was off.
fn is_of_swarm(phase: PhaseName) -> bool {
    matches!(phase, PhaseName::Swarm | PhaseName::Labels)
}

/// The plan without the edit, and so without the machines that it brings.
fn plan_before(view: &ClusterView<'_>, before: &Inventory) -> Plan {
    let address =
        |inventory: &Inventory, name: &NodeName| inventory.node(name).map(|node| node.address.clone());
    let mut hosts = BTreeMap::clone(view.hosts);
    hosts.retain(|name, _| address(before, name) == address(view.inventory, name));
    make(&ClusterView { inventory: before, hosts: &hosts, membership: Default::default(), ..view.clone() })
}

/// The content of [`SETTINGS_FILE`].
pub fn settings_content(inventory: &Inventory, policy: &ServePolicy) -> Content {
    Content::new(format!("{:#}\n", serde_json::json!(Settings::of(inventory, policy))))
}

/// The settings for a serving node after an edit. None if it lacks other changes too, because the settings say that the
/// hosts have all of the inventory.
pub fn serve_settings(
    has: &Installed,
    before: &Inventory,
    after: &Inventory,
) -> Option<(String, WantedFile)> {
    let content =
        |inventory: &Inventory| Some(settings_content(inventory, &inventory.serve.as_ref()?.policy));
    if *has.sums.get(SETTINGS_FILE)? != content(before)?.sum {
        return None;
    }
    Some((SETTINGS_FILE.to_owned(), WantedFile::Sent(content(after)?)))
}
