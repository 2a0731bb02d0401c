//! The addresses from which the members of a swarm send.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use skep_agent::facts::SwarmNode;
use skep_agent::resource::own_unit;
use skep_inventory::model::{Node, NodeName};

use super::{NAME, RULES};
use crate::checks::member_settings::{Endpoints, MemberSettings};
use crate::cluster::new_address::NewAddress;
use crate::cluster::{ClusterView, advertise};
use crate::plan::floating;

/// The name of all members that the inventory lacks. No node can have it.
pub(super) const OTHERS: &str = "(not in the inventory)";

/// The start of a rule that admits VRRP from a hardware address.
pub(super) const VRRP_FROM: &str = "ip protocol 112 ether saddr";

/// What all nodes must know of the swarm.
#[derive(Debug, Default)]
pub(in crate::plan) struct Members {
    /// Addresses by the name of their node.
    pub(super) addresses: BTreeMap<String, BTreeSet<IpAddr>>,
    /// The hardware addresses from which they send VRRP. These stay when a node gets another IP address.
    macs: BTreeMap<String, BTreeSet<String>>,
    pub(super) data_path: u16,
    /// The port at which each node listens as a manager.
    pub(super) control_ports: BTreeMap<NodeName, u16>,
}

impl Members {
    /// What cannot be read now stays as the other nodes have it. So a node that is off changes no rule.
    pub(in crate::plan) fn of(view: &ClusterView<'_>, leaving: &[NodeName]) -> Self {
        let (membership, mut noted) = (view.membership(), Self::noted(view));
        let (mut addresses, mut macs) = (BTreeMap::new(), BTreeMap::new());
        let settings = MemberSettings::of(view);
        let control_port = |(node, host): (&Node, _)| {
            Some((node.name.clone(), settings.endpoints(node, host)?.control_port))
        };
        let control_ports = view.seen().filter_map(control_port).collect();
        for node in view.inventory.nodes.iter().filter(|node| !leaving.contains(&node.name)) {
            let known = seen(view, &settings, node).or_else(|| noted.addresses.remove(&node.name.0));
            let guessed = || {
                let on_record = membership.named(&node.name).and_then(address);
                on_record.or(node.advertise).or(node.address.parse().ok()).into_iter().collect()
            };
            addresses.insert(node.name.0.clone(), known.unwrap_or_else(guessed));
            let known = seen_macs(view, node).or_else(|| noted.macs.remove(&node.name.0));
            macs.extend(known.map(|known| (node.name.0.clone(), known)));
        }
        let is_other = |record: &&SwarmNode| membership.name_of(record).is_none();
        let (others, data_path): (BTreeSet<_>, _) = match membership.ours.is_none() && noted.data_path > 0 {
            true => (noted.addresses.remove(OTHERS).unwrap_or_default(), noted.data_path),
            false => (
                membership.records().filter(is_other).filter_map(address).collect(),
                membership.data_path_port(),
            ),
        };
        // The old record of a node that joins again has the address of that node.
        let others = others
            .into_iter()
            .filter(|ip| addresses.values().all(|own: &BTreeSet<_>| !own.contains(ip)))
            .collect();
        addresses.insert(OTHERS.to_owned(), others);
        Self { addresses, macs, data_path, control_ports }
    }

    /// What the nodes' files have.
    fn noted(view: &ClusterView<'_>) -> Self {
        let (mut noted, path) = (Self::default(), own_unit::folder(NAME).join(RULES));
        let texts = view.hosts.values().filter_map(|host| host.own_unit(NAME)?.files.get(&path));
        for line in texts.flat_map(|text| text.lines()) {
            if let Some((rule, name)) = line.split_once(" accept # node ")
                && let Some((start, address)) = rule.trim().rsplit_once(' ')
            {
                if let Ok(address) = address.parse() {
                    noted.addresses.entry(name.to_owned()).or_default().insert(address);
                } else if start == VRRP_FROM && is_mac(address) {
                    noted.macs.entry(name.to_owned()).or_default().insert(address.to_owned());
                }
            }
            let port = line.strip_prefix("define data_path = ").and_then(|port| port.parse().ok());
            noted.data_path = port.unwrap_or(noted.data_path);
        }
        noted
    }

    /// The rules that admit them.
    pub(super) fn rules(&self) -> impl Iterator<Item = String> {
        self.addresses.keys().flat_map(|name| self.rules_of(name))
    }

    pub(super) fn rules_of(&self, name: &str) -> impl Iterator<Item = String> {
        let addresses = self.addresses.get(name).into_iter().flatten();
        let addresses = addresses.map(|address| format!("{} saddr {address}", super::family(*address)));
        let macs = self.macs.get(name).into_iter().flatten().map(|mac| format!("{VRRP_FROM} {mac}"));
        addresses.chain(macs).map(move |source| format!("{source} accept # node {name}"))
    }
}

fn is_mac(text: &str) -> bool {
    text.len() == 17 && text.split(':').all(|byte| u8::from_str_radix(byte, 16).is_ok())
}

fn seen_macs(view: &ClusterView<'_>, node: &Node) -> Option<BTreeSet<String>> {
    let host = view.hosts.get(&node.name)?;
    let links =
        floating::of_node(view.inventory, &node.name).filter_map(|it| floating::link(node, host, it.address));
    let interfaces = links.filter_map(|(name, _)| host.facts.network.iter().find(|it| it.name == name));
    Some(interfaces.map(|it| it.mac.clone()).filter(|mac| is_mac(mac)).collect())
}

/// A node with a cable and Wi-Fi in one network may send from either, but only from the first address of each. Further ones may
/// move to other machines, as those of the user's own keepalived do.
fn seen(view: &ClusterView<'_>, settings: &MemberSettings<'_>, node: &Node) -> Option<BTreeSet<IpAddr>> {
    let host = view.hosts.get(&node.name)?;
    let facts = &host.facts;
    // VRRP comes from the address in the network of a floating one.
    let floats =
        floating::of_node(view.inventory, &node.name).filter_map(|it| floating::link(node, host, it.address));
    let Endpoints { address: advertised, data_path, .. } = settings.endpoints(node, host)?;
    let is_alike =
        |(ip, prefix): &&(IpAddr, u8)| advertised.contains(ip) && *prefix == advertised.prefix_len();
    let links =
        facts.network.iter().filter(|link| !link.name.contains(':') && !advertise::is_containers(&link.name));
    Some(
        links
            .filter_map(|link| Some(link.addresses.iter().find(is_alike)?.0))
            .chain([advertised.addr(), data_path])
            .chain(NewAddress::of(node, host).and_then(|moved| moved.new.ok()))
            .chain(floats.map(|(_, own)| own.addr().into()))
            .collect(),
    )
}

fn address(record: &SwarmNode) -> Option<IpAddr> {
    record.addr.parse().ok().filter(|address: &IpAddr| !address.is_unspecified() && !address.is_loopback())
}
