//! The address at which the other nodes reach a node.

use crate::cluster::Severity;
use std::collections::BTreeMap;

use crate::audit::{Check, CheckInput, Family};
use crate::cluster::advertise::{self, Address};
use crate::cluster::{Finding, data_path};
use crate::inventory::model::NodeName;
use crate::rules::InspectedHost;

pub(in crate::audit) const ADDRESSES: Check = Check {
    id: "addresses",
    family: Family::Network,
    title: "addresses",
    explanation: "Each node advertises one IP address to the others, which is fixed when the node joins. It \
        is `advertise:` of the inventory, otherwise the address that SSH connects to, otherwise the only \
        address of the host. Engines refuse to choose between several addresses, so skep always names one. \
        The check reads the addresses of all interfaces, and the one that a running engine advertises. It is \
        an error if the choice is not clear. It is a warning if the nodes are in networks that have nothing \
        in common, because that works only if routers connect them. The check `unique-address` reports nodes \
        that share an address.",
    examine,
};

fn examine(case: &CheckInput<'_>) -> Vec<Finding> {
    let mut chosen: BTreeMap<NodeName, Address> = BTreeMap::new();
    let mut verdicts = case.each(|subject| [judge(subject)]);
    for subject in case.subjects() {
        chosen.extend(super::address(&subject).map(|address| (subject.node.name.clone(), address)));
    }
    verdicts.extend(advertise::apart(&chosen, data_path::port(case.view)).map(|apart| {
        let seen = |finding: Finding, (node, address): (&NodeName, &Address)| {
            finding.seen(format!("interfaces of {node}"), address.to_string())
        };
        chosen.iter().fold(apart.counted_as(Severity::Warning), seen)
    }));
    verdicts
}

fn judge(subject: &InspectedHost<'_>) -> Finding {
    let facts = subject.facts();
    let finding = match advertise::current(subject.node, facts) {
        Ok(address) => Finding::ok(format!("the other nodes reach it at {}", address.addr())),
        Err(finding) => finding,
    };
    let links = facts.network.iter().map(|interface| {
        let addresses = interface.addresses.iter().map(|(ip, prefix)| format!("{ip}/{prefix}"));
        (interface.name.clone(), addresses.collect::<Vec<_>>().join(", "))
    });
    links.fold(finding, |finding, (name, addresses)| finding.seen(name, addresses))
}
