//! Why `skep node replace` cannot put a new machine in the place of an old one. The new one need not be read for this.

use skep_agent::facts::SwarmNode;
use skep_inventory::model::Node;

use crate::cluster::membership::NodeStanding;
use crate::cluster::twins::rival;
use crate::cluster::{ClusterView, Finding, is_labelled};

/// The refusals for the chosen nodes. The inventory already has their new addresses.
pub fn refusals(view: &ClusterView<'_>) -> Vec<Finding> {
    view.chosen().flat_map(|node| still_on(view, node).into_iter().chain(only_manager(view, node))).collect()
}

fn still_on(view: &ClusterView<'_>, node: &Node) -> Vec<Finding> {
    let is_on_elsewhere = |record: &&SwarmNode| {
        is_labelled(record, &node.name) && record.state != "down" && record.addr != node.address
    };
    let records = match view.hosts.contains_key(&node.name) {
        true => view.membership().rivals(&node.name),
        false => view.membership().records().filter(is_on_elsewhere).collect(),
    };
    records.into_iter().map(|record| rival(&node.name, record)).collect()
}

/// The workers know only the address of their manager, and no other manager could let a new one join.
fn only_manager(view: &ClusterView<'_>, Node { name, address, .. }: &Node) -> Option<Finding> {
    let membership = view.membership();
    if membership.ours.is_some() || view.inventory.managers().any(|manager| manager.name != *name) {
        return None;
    }
    let old = membership.standings.iter().find_map(|(worker, standing)| match standing {
        NodeStanding::Unplaced { managers, .. } if worker != name => managers.first(),
        _ => None,
    })?;
    let old = old.rsplit_once(':')?.0.trim_matches(['[', ']']);
    let mut own = membership.addresses.get(name).into_iter().flatten().chain([address]);
    let message = format!("{name} is the only manager, and its workers look for it at {old}");
    let help = "if it is on, first make two more nodes managers with `skep node promote`; if it is lost, give the new \
                machine that address, and run `skep swarm restore FILE`, or go on without it: `skep node lost`";
    own.all(|own| own != old).then(|| Finding::of(name, message, help))
}
