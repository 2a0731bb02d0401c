//! Why `skep node replace` cannot put a new machine in the place of an old one. The new one need not be read for this.

use skep_agent::backup::peers::Peer;
use skep_agent::facts::SwarmNode;
use skep_docker::MemberState;
use skep_inventory::model::Node;

use crate::cluster::membership::NodeStanding;
use crate::cluster::twins::rival;
use crate::cluster::{ClusterView, Finding, is_labelled};

/// The refusals for the chosen nodes. The inventory already has their new addresses.
pub fn refusals(view: &ClusterView<'_>) -> Vec<Finding> {
    let of_node = |node| {
        still_on(view, node).into_iter().chain(only_manager(view, node)).chain(silent_holder(view, node))
    };
    view.chosen().flat_map(of_node).collect()
}

/// The new machine has to ask the holder of its backups what the old one has left there.
fn silent_holder(view: &ClusterView<'_>, Node { name, .. }: &Node) -> Option<Finding> {
    let settings = view.hosts.values().filter_map(|host| host.facts.backup.as_ref());
    let noted = settings.filter_map(|has| Peer::holder_of(&has.peers, &name.0));
    let others = noted.filter(|peer| peer.name != name.0);
    let holders = Vec::from_iter(others.filter_map(|peer| view.inventory.node(&peer.name.as_str().into())));
    let holder = &holders.first()?.name;
    let message = format!("{holder} keeps the backups of {name}, and does not answer");
    let help = format!(
        "switch {holder} on, and run this command again; or let the other nodes do the work: `skep node lost {name}`"
    );
    holders
        .iter()
        .all(|holder| !view.hosts.contains_key(&holder.name))
        .then(|| Finding::of(name, message, help))
}

fn still_on(view: &ClusterView<'_>, node: &Node) -> Vec<Finding> {
    let is_on_elsewhere = |record: &&SwarmNode| {
        is_labelled(record, &node.name) && record.state != MemberState::Down && record.addr != node.address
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
