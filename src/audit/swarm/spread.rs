//! Whether one failure can stop too many managers, because they share a board, a power strip or a place.

use std::collections::BTreeMap;

use crate::audit::{Check, CheckInput, Family};
use crate::cluster::Finding;
use crate::cluster::quorum::quorum;
use crate::inventory::model::{Inventory, Node, NodeName, Role};
use crate::words::list;

/// Labels of the inventory. Nodes with the same value of one of them fail together. The smallest place comes first.
pub(crate) const PLACES: [&str; 4] = ["board", "power", "rack", "zone"];

pub(in crate::audit) const SPREAD: Check = Check {
    id: "swarm-spread",
    family: Family::Swarm,
    title: "managers do not fail together",
    explanation: "Three managers survive the loss of one manager, but not the loss of a power strip that two \
        of them share. The inventory's labels show which nodes fail together: those with the same value of \
        `board`, `power`, `rack` or `zone`. It is a warning if the loss of one such value would leave fewer \
        managers than a quorum. The report also names the node that should be a manager instead. A manager \
        without the label counts as separate from all others. The check reports nothing if there are fewer \
        than two managers, or if no manager has any of these labels.",
    examine: spread,
};

fn spread(case: &CheckInput<'_>) -> Vec<Finding> {
    let inventory = case.inventory();
    let managers: Vec<&Node> = inventory.managers().collect();
    let labelled = |label: &&str| managers.iter().any(|node| node.labels.contains_key(*label));
    let labels: Vec<&str> = PLACES.into_iter().filter(labelled).collect();
    if managers.len() < 2 || labels.is_empty() {
        return Vec::new();
    }
    let mut verdicts: Vec<Finding> = Vec::new();
    for label in &labels {
        for (value, nodes) in places(&managers, label) {
            let left = managers.len() - nodes.len();
            if nodes.len() > 1 && left < quorum(managers.len()) {
                verdicts.push(together(inventory, label, value, &nodes, managers.len()));
            }
        }
    }
    if verdicts.is_empty() {
        let labels_read = format!("managers by {}", labels.join(", "));
        let ok = Finding::ok("the quorum survives the loss of any one board, power strip or place")
            .seen(inventory.path.display().to_string(), labels_read);
        verdicts.push(ok.about(managers.iter().map(|node| node.name.clone())));
    }
    verdicts
}

/// The managers by the value of a label.
fn places<'a>(managers: &[&'a Node], label: &str) -> BTreeMap<&'a str, Vec<&'a Node>> {
    let mut places: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
    for node in managers {
        if let Some(value) = node.labels.get(label) {
            places.entry(value).or_default().push(node);
        }
    }
    places
}

fn together(inventory: &Inventory, label: &str, value: &str, nodes: &[&Node], managers: usize) -> Finding {
    let names: Vec<NodeName> = nodes.iter().map(|node| node.name.clone()).collect();
    let path = inventory.path.display();
    let mut finding = Finding::warning(format!(
        "{} fail together with {label} {value}: {} of {managers} managers would be left, but {} are needed",
        list(&names),
        managers - nodes.len(),
        quorum(managers)
    ));
    for node in nodes {
        finding = finding.seen(
            format!("{path}:{}", node.place.line),
            format!("{}: labels: {{{label}: {value}}}", node.name),
        );
    }
    let elsewhere =
        |node: &&Node| node.role == Role::Worker && node.labels.get(label).map(String::as_str) != Some(value);
    let worker = inventory.nodes.iter().find(elsewhere);
    let last = nodes[nodes.len() - 1];
    finding
        .remedy(match worker {
            Some(worker) => format!(
                "write `role: manager` at {path}:{} ({}) and `role: worker` at {path}:{} ({})",
                worker.place.line, worker.name, last.place.line, last.name
            ),
            None => {
                format!("move {} to another {label}, or make a node elsewhere a manager instead", last.name)
            }
        })
        .about(names)
}
