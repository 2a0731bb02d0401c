//! Where people reach a service: at its published ports, and at the host names in Traefik's labels.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, SocketAddrV4};

use skep_docker::{Labels, Member, Port, Service, SwarmSnapshot};

/// The addresses of a service, with one node for each port. A service that a floating address follows is reached at that one.
pub fn with_floating(
    service: &Service,
    swarm: &SwarmSnapshot,
    floating: &BTreeSet<SocketAddrV4>,
) -> Vec<String> {
    let running = swarm.tasks_of(service).filter(|task| swarm.runs(task));
    let placed = running.filter_map(|task| Some((task, swarm.member_of(task)?)));
    let Some((task, own)) = placed.min_by_key(|(_, node)| node.name()) else { return Vec::new() };
    let first =
        swarm.members.iter().filter(|node| !node.is_down()).min_by_key(|node| node.name()).unwrap_or(own);
    let follows =
        |socket: &&SocketAddrV4| service.ports().any(|port| port.number == u64::from(socket.port()));
    let floating = floating.iter().find(follows).map(|socket| IpAddr::V4(*socket.ip()));
    let at = |node: &Member, port: Port<'_>| at(floating.or_else(|| of_node(node))?, port);
    let mut addresses = routes(service.labels());
    addresses.extend(service.ports().filter(|port| !port.on_host).filter_map(|port| at(first, port)));
    // A task does not always report its ports again after its node has lost the managers.
    let fixed = service.ports().filter(|port| port.on_host && port.number > 0);
    addresses.extend(task.ports().chain(fixed).filter_map(|port| at(own, port)));
    addresses.sort();
    addresses.dedup();
    addresses
}

/// The IP address of a node. Managers sometimes report `0.0.0.0` as their own.
pub fn of_node(node: &Member) -> Option<IpAddr> {
    let as_manager = node.manager_address().parse::<SocketAddr>();
    as_manager.map(|address| address.ip()).or_else(|_| node.address().parse()).ok()
}

pub(crate) fn at(address: IpAddr, port: Port<'_>) -> Option<String> {
    let address = SocketAddr::new(address, port.number.try_into().ok()?);
    Some(match (port.protocol, port.target) {
        ("tcp", 443 | 8443 | 9443) => format!("https://{address}"),
        ("tcp", 80 | 81 | 3000 | 3001 | 5000 | 8000..=8200 | 9000 | 9090) => format!("http://{address}"),
        (protocol, _) => format!("{address}/{protocol}"),
    })
}

pub(crate) fn routes(labels: Labels<'_>) -> Vec<String> {
    if labels.get("traefik.enable") == Some("false") {
        return Vec::new();
    }
    let mut routes = Vec::new();
    for (key, rule) in labels.pairs() {
        let Some(router) = key.strip_suffix(".rule").filter(|key| key.starts_with("traefik.http.routers."))
        else {
            continue;
        };
        let has_tls =
            labels.pairs().any(|(key, value)| key.starts_with(&format!("{router}.tls")) && value != "false");
        let is_secure =
            has_tls || matches!(labels.get(&format!("{router}.entrypoints")), Some("websecure" | "https"));
        let scheme = if is_secure { "https" } else { "http" };
        for choice in rule.split("||") {
            let path = arguments(choice, "PathPrefix(").next().unwrap_or_default();
            routes.extend(arguments(choice, "Host(").map(|host| format!("{scheme}://{host}{path}")));
        }
    }
    routes
}

/// The arguments of the first call of a function in a rule, unless it is negated.
fn arguments<'r>(rule: &'r str, call: &str) -> impl Iterator<Item = &'r str> {
    let found = rule.split_once(call).filter(|(before, _)| !before.ends_with('!'));
    let inside = found.and_then(|(_, rest)| rest.split(')').next()).unwrap_or_default();
    inside.split(['`', '"']).skip(1).step_by(2)
}

#[cfg(test)]
mod tests {
    #[test]
    fn rules_become_addresses() {
        let labels = serde_json::json!({
            "traefik.http.routers.a.rule": "Host(`a.lan`, `b.lan`) || (Host(`c.lan`) && PathPrefix(`/x`))",
            "traefik.http.routers.b.rule": "Host(`d.lan`) && !PathPrefix(`/admin`)",
            "traefik.http.routers.b.tls.certresolver": "acme",
        });
        assert_eq!(
            super::routes(super::Labels(&labels)),
            ["http://a.lan", "http://b.lan", "http://c.lan/x", "https://d.lan"]
        );
    }
}
