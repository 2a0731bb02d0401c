//! Checks of the network between the nodes, and of the network settings of each node.

mod addresses;
mod bridges;
mod firewall;
mod forwarding;
mod holders;
mod links;
mod managers;
mod mtu;
mod names;
mod opening;
mod ports;

pub(super) use addresses::ADDRESSES;
pub(super) use bridges::{BRIDGE_NETWORKS, DEFAULT_ROUTE, neighbour};
pub(super) use firewall::FIREWALL;
pub(super) use forwarding::{IP_FORWARDING, IPV6_ADVERTISEMENTS};
pub(super) use holders::HOLDERS;
pub(super) use links::LINKS;
pub(super) use managers::NETWORK_MANAGER;
pub(super) use mtu::MTU;
pub(super) use names::DNS;
pub(super) use ports::PORTS;

use std::collections::BTreeSet;
use std::fmt::Display;

use crate::cluster::advertise::{self, Address};
use crate::inventory::model::NodeName;
use crate::rules::InspectedHost;

/// The address at which the other nodes reach this one. Returns `None` if it is unknown.
fn address(subject: &InspectedHost<'_>) -> Option<Address> {
    advertise::current(subject.node, subject.facts()).ok()
}

/// The interface with that address.
fn link<'a>(subject: &InspectedHost<'a>) -> Option<&'a str> {
    let own = address(subject)?.addr();
    subject
        .facts()
        .network
        .iter()
        .find(|interface| interface.has(own))
        .map(|interface| interface.name.as_str())
}

/// The node that causes all faults between pairs of nodes: it is an end of every faulty pair, and has a fault with each
/// other node. Returns `None` if no node is, or if there are fewer than three nodes.
fn culprit<'n>(
    faulty: &[(&'n NodeName, &'n NodeName)],
    all: &BTreeSet<&'n NodeName>,
) -> Option<&'n NodeName> {
    let is_culprit = |node: &&NodeName| {
        let others = faulty.iter().filter_map(|(a, b)| match () {
            () if a == node => Some(*b),
            () if b == node => Some(*a),
            () => None,
        });
        let is_in_each = faulty.iter().all(|(a, b)| a == node || b == node);
        is_in_each && others.collect::<BTreeSet<_>>().len() + 1 == all.len()
    };
    if all.len() < 3 { None } else { all.iter().copied().find(is_culprit) }
}

/// Names each item once: `n1, n2 and n3`.
fn list<T: Display + Ord>(items: impl IntoIterator<Item = T>) -> String {
    let items: BTreeSet<T> = items.into_iter().collect();
    crate::words::list(&items.iter().collect::<Vec<_>>())
}

#[cfg(test)]
mod tests;
