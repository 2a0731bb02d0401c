//! Checks of the network between the nodes, and of the network settings of each node.

pub(super) mod addresses;
pub(super) mod bridges;
pub(super) mod firewall;
pub(super) mod floating;
pub(super) mod forwarding;
pub(super) mod holders;
pub(super) mod links;
pub(super) mod managers;
pub(super) mod mtu;
pub(super) mod names;
mod opening;
pub(super) mod ports;
pub(super) mod strangers;

pub(super) use bridges::neighbour;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::IpAddr;

use skep_inventory::model::NodeName;
use skep_plan::checks::member_settings::{Endpoints, MemberSettings};
use skep_plan::cluster::ClusterView;
use skep_plan::cluster::advertise::{self, Address};
use skep_plan::rules::InspectedHost;

use super::{CheckInput, Try};

/// The address at which the other nodes reach this one. Returns `None` if it is unknown.
fn address(subject: &InspectedHost<'_>) -> Option<Address> {
    advertise::current(subject.node, subject.facts()).ok()
}

/// The addresses that the nodes advertise, or will.
fn addresses(case: &CheckInput<'_>) -> BTreeMap<NodeName, Address> {
    endpoints(case.view).into_iter().map(|(node, endpoints)| (node, endpoints.address)).collect()
}

/// Where each node is reached.
pub(crate) fn endpoints(view: &ClusterView<'_>) -> BTreeMap<NodeName, Endpoints> {
    let settings = MemberSettings::of(view);
    view.seen()
        .filter_map(|(node, host)| Some((node.name.clone(), settings.endpoints(node, host)?)))
        .collect()
}

/// The address from which a try was sent.
pub(crate) fn source(tried: &Try, endpoints: &BTreeMap<NodeName, Endpoints>) -> Option<IpAddr> {
    let (from, to) = (endpoints.get(&tried.from)?, endpoints.get(&tried.to)?);
    let is_on_data_path = tried.address == to.data_path && to.data_path != to.address.addr();
    Some(if is_on_data_path { from.data_path } else { from.address.addr() })
}

/// The interface with that address.
fn link<'a>(subject: &InspectedHost<'a>) -> Option<&'a str> {
    Some(&subject.interface_with(address(subject)?.addr())?.name)
}

/// The node that causes all faults between pairs of nodes: it is an end of every faulty pair, and has a fault with each
/// other node. Returns `None` if no node is, or if there are fewer than three nodes.
fn culprit<'n>(
    faulty: &[(&'n NodeName, &'n NodeName)],
    all: &BTreeSet<&'n NodeName>,
) -> Option<&'n NodeName> {
    let is_culprit = |node: &&NodeName| {
        let others = faulty.iter().map(|(a, b)| if a == node { *b } else { *a });
        let is_in_each = faulty.iter().all(|(a, b)| a == node || b == node);
        is_in_each && others.collect::<BTreeSet<_>>().len() + 1 == all.len()
    };
    if all.len() < 3 { None } else { all.iter().copied().find(is_culprit) }
}

/// Names each item once: `n1, n2 and n3`.
fn list<T: Display + Ord>(items: impl IntoIterator<Item = T>) -> String {
    let items: BTreeSet<T> = items.into_iter().collect();
    skep_base::words::list(&items.iter().collect::<Vec<_>>())
}

#[cfg(test)]
mod tests;
