//! What a host does in its network. A plan must not take any of it away.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;
use skep_agent::facts::Facts;
use skep_agent::facts::inspection::network::Route;
use skep_agent::facts::links::{Bridge, Forwarding, is_dockers_bridge};
use skep_base::words::typed_word;
use skep_inventory::model::NodeName;

use crate::cluster::Finding;

/// The routes and bridges of a host at one moment.
#[derive(Debug, Clone, Default)]
pub struct Routing {
    routes: Vec<Route>,
    bridges: Vec<Bridge>,
}

impl Routing {
    /// The routing in these facts.
    pub fn of(facts: &Facts) -> Self {
        let links = &facts.surroundings.hardware.links;
        Self { routes: [facts.routes(), &links.ipv6_defaults].concat(), bridges: links.bridges.clone() }
    }

    /// What a node did with this routing, and does not do `after` a plan. `peers` are the addresses of all nodes.
    pub fn losses(&self, node: &NodeName, after: &Self, peers: &BTreeSet<IpAddr>) -> Vec<Finding> {
        let of_routes = self.lost_default(node, after).or_else(|| self.lost_peer(node, after, peers));
        let of_bridges = after.bridges.iter().filter(|bridge| self.forwards_over(&bridge.name));
        of_routes.into_iter().chain(of_bridges.filter_map(|bridge| blocked_bridge(node, bridge))).collect()
    }

    fn lost_default(&self, node: &NodeName, after: &Self) -> Option<Finding> {
        if let Some(new) = after.defaults().find(|route| is_dockers(route) && !self.routes.contains(route)) {
            let message =
                format!("{node} has got a default route into {}, an interface of containers", new.link);
            return Some(Finding::of(
                node,
                message,
                "keep the host's network service away from Docker's interfaces",
            ));
        }
        let is_kept = |old: &Route| after.defaults().any(|new| new.to == old.to && !is_dockers(new));
        let lost = self.defaults().find(|route| !is_dockers(route) && !is_kept(route))?;
        let family = if lost.to.0.is_ipv4() { "IPv4" } else { "IPv6" };
        let message = format!("{node} has lost its default route of {family}, through {}", lost.link);
        Some(Finding::of(node, message, way_back(node, lost)))
    }

    fn lost_peer(&self, node: &NodeName, after: &Self, peers: &BTreeSet<IpAddr>) -> Option<Finding> {
        peers.iter().find_map(|peer| {
            let old = self.route_to(*peer).filter(|route| !is_dockers(route))?;
            match after.route_to(*peer) {
                Some(new) if is_dockers(new) => {
                    let message = format!(
                        "{node} sends packets for {peer} into {}, an interface of containers",
                        new.link
                    );
                    Some(Finding::of(
                        node,
                        message,
                        "`skep audit` proposes other networks for Docker's bridges",
                    ))
                }
                Some(new) if old.is_default() || !new.is_default() => None,
                _ => {
                    let message = format!("{node} has lost its route to {peer}, through {}", old.link);
                    Some(Finding::of(node, message, way_back(node, old)))
                }
            }
        })
    }

    fn defaults(&self) -> impl Iterator<Item = &Route> {
        self.routes.iter().filter(|route| route.is_default())
    }

    /// The route that the kernel takes: the first one with the longest prefix.
    fn route_to(&self, address: IpAddr) -> Option<&Route> {
        let leads_there =
            |route: &&Route| IpNet::new(route.to.0, route.to.1).is_ok_and(|net| net.contains(&address));
        self.routes.iter().rev().filter(leads_there).max_by_key(|route| route.to.1)
    }

    fn forwards_over(&self, name: &str) -> bool {
        self.bridges.iter().any(|bridge| bridge.name == name && bridge.forwarding == Forwarding::Passes)
    }
}

fn is_dockers(route: &Route) -> bool {
    is_dockers_bridge(&route.link) || route.link.starts_with("veth")
}

fn way_back(node: &NodeName, route: &Route) -> String {
    let via = route.router.map(|router| format!(" via {router}")).unwrap_or_default();
    format!(
        "`skep ssh {node} sudo ip route add {}/{}{via} dev {}` brings it back until the next boot; `skep audit` looks for the cause",
        route.to.0,
        route.to.1,
        typed_word(&route.link)
    )
}

/// The finding for a bridge that is not known to forward its packets. None if it does.
pub fn blocked_bridge(node: &NodeName, bridge: &Bridge) -> Option<Finding> {
    let name = typed_word(&bridge.name);
    match &bridge.forwarding {
        Forwarding::Passes => None,
        Forwarding::Unknown => Some(
            Finding::unknown(format!(
                "skep cannot check that {node} forwards packets over its bridge {name}"
            ))
            .remedy(format!("look at `iptables -S` on {node}"))
            .about([node.clone()]),
        ),
        Forwarding::DroppedBy(program) => Some(Finding::of(
            node,
            format!("{node} drops the packets on its bridge {name}, which cuts off the machines there"),
            format!(
                "run `{program} -I FORWARD -i {name} -o {name} -j ACCEPT` on {node}, and add that rule to its packet filter"
            ),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each route is a network and an interface.
    fn routing(routes: &[&str]) -> Routing {
        let route = |text: &&str| {
            let (net, link) = text.split_once(' ').unwrap();
            let net: IpNet = net.parse().unwrap();
            Route { to: (net.addr(), net.prefix_len()), link: link.to_owned(), router: None }
        };
        Routing { routes: routes.iter().map(route).collect(), bridges: Vec::new() }
    }

    fn losses(before: &Routing, after: &Routing) -> String {
        let peers = ["10.9.0.2", "172.18.0.5"].map(|ip| ip.parse().unwrap()).into();
        before.losses(&"n1".into(), after, &peers).into_iter().map(|finding| finding.message).collect()
    }

    #[test]
    fn lost_and_hidden_routes_are_named() {
        let [default, default6, vpn] = ["0.0.0.0/0 eth0", "::/0 eth0", "10.9.0.0/24 wg0"];
        for (after, loss) in [
            (&[default, default6, vpn, "172.17.0.0/16 docker0"][..], ""),
            (&["0.0.0.0/0 wlan0", default6, vpn], ""),
            (&[default, vpn], "n1 has lost its default route of IPv6, through eth0"),
            (&[default, default6], "n1 has lost its route to 10.9.0.2, through wg0"),
            (
                &[default, default6, vpn, "0.0.0.0/0 veth1"],
                "n1 has got a default route into veth1, an interface of containers",
            ),
            (
                &[default, default6, vpn, "172.18.0.0/16 docker_gwbridge"],
                "n1 sends packets for 172.18.0.5 into docker_gwbridge, an interface of containers",
            ),
        ] {
            assert_eq!(losses(&routing(&[default, default6, vpn]), &routing(after)), loss);
        }
    }

    #[test]
    fn only_a_bridge_that_has_forwarded_before_is_a_loss() {
        let with = |forwarding| Routing {
            bridges: vec![Bridge { name: "br0".to_owned(), forwarding }],
            ..routing(&[])
        };
        let dropped = with(Forwarding::DroppedBy("iptables".to_owned()));
        assert!(losses(&with(Forwarding::Passes), &dropped).contains("drops the packets on its bridge br0"));
        assert!(losses(&with(Forwarding::Passes), &with(Forwarding::Unknown)).contains("cannot check"));
        assert_eq!(losses(&dropped, &dropped), "");
    }
}
