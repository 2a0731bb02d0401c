//! Nodes that ask a DNS server which runs in their own swarm.

use std::net::IpAddr;

use skep_base::words::list;
use skep_inventory::model::NodeName;

use crate::cluster::{ClusterView, Finding, Host};

/// Whether this is a floating address, or that of a node.
pub(crate) fn is_in_swarm(view: &ClusterView<'_>, server: IpAddr) -> bool {
    let mut interfaces = view.hosts.values().flat_map(|host| &host.facts.network);
    view.inventory.floating.iter().any(|floating| server == floating.address)
        || view.inventory.nodes.iter().any(|node| node.address.parse() == Ok(server))
        || interfaces.any(|interface| interface.has(server))
}

/// A resolver on the host only passes the questions on.
pub(crate) fn of_host(host: &Host) -> impl Iterator<Item = IpAddr> {
    host.facts.name_servers().filter(|server| !server.is_loopback())
}

/// The warning about those of these nodes that have no name server outside of the swarm.
pub fn only_in_swarm<'n>(
    view: &ClusterView<'_>,
    nodes: impl IntoIterator<Item = &'n NodeName>,
) -> Option<Finding> {
    let depends =
        |host: &Host| of_host(host).next().is_some() && of_host(host).all(|server| is_in_swarm(view, server));
    let nodes =
        Vec::from_iter(nodes.into_iter().filter(|node| view.hosts.get(node).is_some_and(depends)).cloned());
    if nodes.is_empty() {
        return None;
    }
    let message = format!(
        "the only name server of {} runs on the nodes themselves: while it is down, they get no images, packages or time",
        list(&nodes)
    );
    let help = "add a second name server, such as your router, to the network settings of each node";
    Some(Finding::warning(message).remedy(help).about(nodes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::World;

    #[test]
    fn one_server_elsewhere_is_enough() {
        let mut world = World::new("home").manager("n1").worker("n2");
        let own = &*world.node_mut("n1").address.clone();
        for (servers, warns) in [
            (&[own][..], true),
            (&["127.0.0.53", own], true),
            (&[own, "10.9.9.9"], false),
            (&["127.0.0.53"], false),
        ] {
            world.facts_mut("n2").surroundings.name_servers =
                servers.iter().map(ToString::to_string).collect();
            assert_eq!(only_in_swarm(&world.view(), world.hosts.keys()).is_some(), warns, "{servers:?}");
        }
    }
}
