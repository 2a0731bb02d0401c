//! Node labels: the label with a member's name in the inventory, and the labels that the user wants.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::NODE_LABEL;
use crate::cluster::membership::{NodeStanding, OurSwarm, kept};
use crate::facts::SwarmNode;
use crate::inventory::model::Node;
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::steps::PlannerInput;
use crate::plan::{Action, Step};

/// Sets all labels that differ, in the order of the inventory. Hosts that are off are skipped.
pub(super) fn steps(input: &PlannerInput<'_>, roster: &OurSwarm, changes: &[Step]) -> Vec<Step> {
    let membership = input.membership;
    let has = |node: &Node, is_it: fn(&SwarmAction) -> bool| {
        changes.iter().any(|step| {
            step.node == node.name && matches!(&step.action, Action::Swarm(action) if is_it(action))
        })
    };
    let step = |node: &Node| match membership.standing(&node.name) {
        // A node that joins again gets a new node ID and has no labels.
        _ if has(node, |action| matches!(action, SwarmAction::Rejoin { .. })) => {
            let own = membership.record(&node.name).into_iter();
            let mut labels = before_removal(input, node).cloned().unwrap_or_default();
            labels.extend(inherited(node, &own.chain(membership.ghosts(&node.name)).collect::<Vec<_>>()));
            Some(label(node, None, labels))
        }
        NodeStanding::Member { node_id, .. } => {
            let record = roster.nodes.iter().find(|record| record.id == *node_id)?;
            let differs = |(key, value): &(String, String)| record.labels.get(key) != Some(value);
            let labels: BTreeMap<_, _> =
                inherited(node, &membership.ghosts(&node.name)).into_iter().filter(differs).collect();
            (!labels.is_empty()).then(|| label(node, Some(node_id.clone()), labels))
        }
        _ if has(node, SwarmAction::joins) => Some(first(node, &membership.ghosts(&node.name))),
        _ => None,
    };
    input.nodes().filter_map(step).collect()
}

/// The labels that a node had when a run from this computer removed its record.
pub(super) fn before_removal<'a>(
    input: &'a PlannerInput<'_>,
    node: &Node,
) -> Option<&'a BTreeMap<String, String>> {
    let NodeStanding::CutOff { node_id, .. } = input.membership.standing(&node.name) else { return None };
    input.view.history.removed.get(node_id).filter(|labels| !labels.is_empty())
}

/// Sets the labels of a node that has not joined yet.
pub(super) fn first(node: &Node, ghosts: &[&SwarmNode]) -> Step {
    label(node, None, inherited(node, ghosts))
}

/// The labels of the records that a node replaces, and those of the inventory, which take precedence.
fn inherited(node: &Node, ghosts: &[&SwarmNode]) -> BTreeMap<String, String> {
    let mut labels: BTreeMap<String, String> = ghosts.iter().flat_map(|ghost| kept(ghost).0).collect();
    labels.extend(node.labels.clone());
    labels.insert(NODE_LABEL.to_owned(), node.name.0.clone());
    labels
}

fn label(node: &Node, node_id: Option<String>, labels: BTreeMap<String, String>) -> Step {
    Step::swarm(&node.name, SwarmAction::Label { node_id, labels, remove: BTreeSet::new() })
}
