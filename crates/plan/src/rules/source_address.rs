//! Nodes that advertise one address, and send from another one.
//!
//! The packets of overlay networks leave with the address that the kernel's route chooses. The other nodes drop them, or
//! answer to the wrong address, although each port is open.

use ipnet::IpNet;
use skep_inventory::model::{Inventory, Node};

use crate::cluster::{ClusterView, Finding, Host, advertise};

/// The errors of all nodes.
pub fn findings(view: &ClusterView<'_>) -> Vec<Finding> {
    view.seen().filter_map(|(node, host)| finding(view.inventory, node, host)).collect()
}

/// None if a node sends from the address that it advertises or will advertise, or has no other node to send to.
pub fn finding(inventory: &Inventory, node: &Node, host: &Host) -> Option<Finding> {
    if inventory.nodes.len() < 2 {
        return None;
    }
    let advertised: IpNet = advertise::current(node, &host.facts).ok()?;
    let own = advertised.addr();
    let source = host.facts.surroundings.other_sources.get(&own)?;
    let interface = &host.facts.network.iter().find(|interface| interface.has(own))?.name;
    let name = &node.name;
    let message =
        format!("{name} advertises {own}, but sends from {source}, so its tasks reach no other node");
    let help = format!(
        "take {source} off {name}, or write `advertise: {source}` to {name} and run `skep up`; until its next boot, this \
         helps at once: `skep ssh {name} sudo ip route replace {} dev {interface} src {own}`",
        advertised.trunc()
    );
    Some(Finding::of(name, message, help))
}
