//! Members whose address differs from the one that their swarm knows.

use std::net::IpAddr;

use skep_base::subnets::is_public;
use skep_inventory::model::Node;

use crate::cluster::on_disk::{OnDisk, address, ip};
use crate::cluster::{Finding, Host, NextCommand, advertise};

/// The address that the swarm knows of a member, and the one that it should know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewAddress {
    /// What the member advertises.
    pub old: IpAddr,
    /// The new address, or what the user has to write to the inventory first.
    pub new: Result<IpAddr, String>,
}

impl NewAddress {
    /// None if the host is in no swarm, or can use the address that it advertises.
    pub fn of(node: &Node, host: &Host) -> Option<Self> {
        let (old, network) = (advertised(host)?, &host.facts.network);
        if let Some(new) = real_source(node, host, old) {
            return Some(Self { old, new: Ok(new) });
        }
        advertise::moved(node, network, &old.to_string())?;
        let is_in_inventory = node.address.parse() == Ok(old);
        // A host behind a NAT never has the address at which the others reach it.
        let is_forwarded = (is_in_inventory && node.mac.is_none()) || (old.is_ipv4() && is_public(old));
        if node.advertise.is_none() && (is_forwarded || old.is_loopback()) {
            return None;
        }
        let new = match advertise::choose(node, network) {
            // An interface that is down has no address. A node that leaves the swarm for that may be unable to join again.
            Err(finding) if node.advertise == Some(old) => Err(format!(
                "if {old} belongs to a VPN or another interface that is down, bring that up, and the node heals by itself; otherwise: {}",
                finding.help()
            )),
            Ok(new) if is_in_inventory && node.advertise.is_none() => {
                Err(format!("write `address: {}` to {} in the inventory", new.addr(), node.name))
            }
            chosen => chosen.map(|new| new.addr()).map_err(|finding| finding.help()),
        };
        Some(Self { old, new })
    }

    /// The finding for this node.
    pub fn finding(&self, Node { name, .. }: &Node) -> Finding {
        let has =
            |now: &str| Finding::that(name, format!("has {now}, but the swarm knows it as {}", self.old));
        match &self.new {
            Ok(new) => {
                let next = NextCommand::up("gives the swarm the new addresses and keeps all that it holds");
                has(&format!("the address {new}")).then_run(next)
            }
            Err(first) => has("a new address").remedy(format!("{first}; then run `skep up`")),
        }
    }
}

/// The address of the inventory, if the host sends from it and advertises a second one, as after a restore. Its tasks reach no
/// other node until the swarm has the first one.
fn real_source(node: &Node, host: &Host, advertised: IpAddr) -> Option<IpAddr> {
    let source = *host.facts.surroundings.other_sources.get(&advertised)?;
    (node.advertise.is_none() && node.address.parse() == Ok(source)).then_some(source)
}

/// The address that a member advertises. If that file is damaged, a manager still finds itself in its list.
pub(crate) fn advertised(host: &Host) -> Option<IpAddr> {
    let listed = || ip(host.facts.swarm_files.managers.get(&OnDisk::read(host)?.node_id)?).parse().ok();
    address(host).parse().ok().or_else(listed)
}

/// The address that a member should advertise. None if the user has to name it first.
pub(crate) fn wanted(node: &Node, host: &Host) -> Option<IpAddr> {
    match NewAddress::of(node, host) {
        Some(moved) => moved.new.ok(),
        None => advertised(host).or_else(|| Some(advertise::choose(node, &host.facts.network).ok()?.addr())),
    }
}
