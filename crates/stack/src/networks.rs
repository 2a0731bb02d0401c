//! Networks that a swarm accepts, but that do not work.

use ipnet::IpNet;
use skep_docker::{Member, Network, Spec, SwarmSnapshot};
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::may_start_on;
use skep_plan::plan::upgrade::known::{self, release};

use super::plan::advice;

const NO_IPV6: &str = "Docker 29 allocates no overlay network with an IPv6 subnet (moby issue 52469)";

/// Its subnets. Engine 29 does not return them as they were written.
pub(super) fn subnets(network: &Network) -> Vec<IpNet> {
    network.subnets().iter().filter_map(|subnet| Some(subnet.parse::<IpNet>().ok()?.trunc())).collect()
}

fn has_ipv6(network: &Network) -> bool {
    network.is_overlay() && subnets(network).iter().any(|subnet| subnet.addr().is_ipv6())
}

fn lacks_ipv6(swarm: &SwarmSnapshot) -> bool {
    let managers = swarm.members.iter().filter(|node| node.is_manager());
    !managers.filter_map(|node| release(node.engine_version())).all(known::allocates_ipv6)
}

/// The warning for a network, if the managers have or get engine 29.
pub fn ipv6_warning(network: &Network) -> Option<Finding> {
    let message = format!("{NO_IPV6}, so no task starts in `{}`", network.name());
    let help = "take that subnet out of its file, and give the network a new name there";
    has_ipv6(network).then(|| advice(message, help))
}

/// What the engines of this swarm do wrong with a network.
pub(super) fn warnings(network: &Network, swarm: &SwarmSnapshot) -> Vec<Finding> {
    let engines =
        swarm.members.iter().filter_map(|node| Some((release(node.engine_version())?, node.name())));
    let engines: Vec<_> = engines.collect();
    let parted = (network.is_encrypted() && known::parts_encrypted_networks(&engines)).then(|| {
        let (name, engines) = (network.name(), known::listed(&engines));
        let message =
            format!("the encrypted network `{name}` carries no traffic between these engines: {engines}");
        advice(message, skep_plan::checks::engines::fixed_in("29.2.1", None))
    });
    ipv6_warning(network).filter(|_| lacks_ipv6(swarm)).into_iter().chain(parted).collect()
}

/// Refuses subnets that cannot hold the tasks even on one node. Four addresses go to that node and the network itself.
pub(super) fn too_small<'s>(network: &Network, services: impl Iterator<Item = &'s Spec>) -> Option<Finding> {
    let users = services.filter(|spec| spec.template().networks().any(|name| name == network.name()));
    let tasks: u64 = users.map(|spec| spec.replicas().unwrap_or(1)).sum();
    let message = format!(
        "the subnet of `{}` has too few addresses for {}",
        network.name(),
        if tasks == 1 { "its task" } else { "its tasks" }
    );
    (network.is_overlay() && (1..tasks + 4).contains(&size(network)))
        .then(|| advice(message, "choose a larger one; each node needs an address there too"))
}

/// The warning if a network has fewer addresses than these services need: one for each task, each service and each node.
pub fn too_full<'s>(
    network: &Network,
    services: impl Iterator<Item = &'s Spec>,
    members: &[Member],
) -> Option<Finding> {
    /// Its first and last address, and its gateway.
    const OWN: u64 = 3;
    let is_user =
        |spec: &&Spec| spec.template().networks().any(|name| name == network.name() || name == network.id());
    let replicas =
        |spec: &Spec| spec.tasks_at_once().unwrap_or_else(|| may_start_on(spec, members).len() as u64);
    let users: Vec<_> = services.filter(is_user).collect();
    let tasks: u64 = users.iter().copied().map(replicas).sum();
    let virtual_addresses = users.iter().filter(|spec| spec.has_virtual_address()).count() as u64;
    let needed = tasks + virtual_addresses + tasks.min(members.len() as u64);
    let free = size(network).checked_sub(OWN)?;
    let message = format!(
        "the network `{}` has {free} addresses, and its tasks, services and nodes need up to {needed}",
        network.name()
    );
    let help = "give the network a new name and a larger subnet in its file, or run fewer tasks in it";
    (network.is_overlay() && needed > free).then(|| advice(message, help))
}

/// How many IPv4 addresses it has. 0 if the swarm has yet to choose its subnet.
fn size(network: &Network) -> u64 {
    subnets(network).iter().filter(|it| it.addr().is_ipv4()).map(|it| 1 << (32 - it.prefix_len())).sum()
}

/// Why a network has no addresses. The swarm does not say that, and lists such a network without its subnets. So the
/// cause is exact only for the specification of a network.
pub fn unallocated(network: &Network, swarm: &SwarmSnapshot) -> String {
    let own = subnets(network);
    let overlap = swarm.networks.iter().find_map(|other| {
        let theirs = subnets(other)
            .into_iter()
            .find(|it| own.iter().any(|own| own.contains(it) || it.contains(own)))?;
        Some(format!("its subnet overlaps {theirs} of `{}`", other.name()))
    });
    let usual = "its subnet overlaps that of another network, or the swarm's address pool is used up";
    let cause = overlap.unwrap_or_else(|| match lacks_ipv6(swarm) {
        true if has_ipv6(network) => NO_IPV6.to_owned(),
        true if own.is_empty() => format!("{usual}; also, {NO_IPV6}"),
        _ => usual.to_owned(),
    });
    format!("the swarm cannot allocate the network `{}`: {cause}", network.name())
}

/// The same for the first such network of a service. None if it has none.
pub(super) fn unallocated_of(spec: &Spec, swarm: &SwarmSnapshot) -> Option<String> {
    let is_used = |network: &&Network| spec.template().networks().any(|id| id == network.id());
    let mut used = swarm.networks.iter().filter(is_used);
    if let Some(network) = used.clone().find(|network| network.is_unallocated()) {
        return Some(unallocated(network, swarm));
    }
    // Another task may be about to give its address back.
    if swarm.has_stopping_tasks() {
        return None;
    }
    used.find_map(|network| too_full(network, swarm.specs(), &swarm.members)).map(|finding| finding.message)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn swarm(versions: [&str; 2]) -> SwarmSnapshot {
        let node = |version| json!({"Spec": {"Role": "manager"}, "ManagerStatus": {}, "Description": {"Engine": {"EngineVersion": version}}});
        let ingress = json!({"Name": "ingress", "IPAM": {"Config": [{"Subnet": "10.0.0.0/24"}]}});
        SwarmSnapshot {
            members: versions.map(node).map(Into::into).into(),
            networks: vec![ingress.into()],
            ..SwarmSnapshot::default()
        }
    }

    #[test]
    fn the_cause_follows_from_the_subnets_and_the_engines() {
        for (subnet, version, cause, warned) in [
            ("FD00:1::/64", "29.7.2", "`web`: Docker 29", 1),
            ("fd00:1::/64", "26.1.5", "pool is used up", 0),
            ("10.0.0.0/16", "29.7.2", "overlaps 10.0.0.0/24 of `ingress`", 0),
        ] {
            let network =
                json!({"Name": "web", "Driver": "overlay", "IPAM": {"Config": [{"Subnet": subnet}]}});
            let swarm = swarm([version; 2]);
            assert!(unallocated(&network.clone().into(), &swarm).contains(cause), "{subnet} {version}");
            assert_eq!(warnings(&network.clone().into(), &swarm).len(), warned, "{subnet} {version}");
        }
    }

    #[test]
    fn a_subnet_must_hold_the_tasks() {
        let spec = json!({"Mode": {"Replicated": {"Replicas": 3}}, "TaskTemplate": {"Networks": [{"Target": "web"}]}});
        let is_refused = |subnet| {
            let network =
                json!({"Name": "web", "Driver": "overlay", "IPAM": {"Config": [{"Subnet": subnet}]}});
            too_small(&network.clone().into(), [Spec::of(&spec)].into_iter()).is_some()
        };
        assert_eq!(["10.9.0.0/30", "10.9.0.0/29", "fd00::/64"].map(is_refused), [true, false, false]);
    }

    #[test]
    fn an_encrypted_network_needs_engines_that_fit_together() {
        let network = json!({"Name": "web", "Options": {"encrypted": ""}});
        let warned = |versions| warnings(&network.clone().into(), &swarm(versions)).len();
        assert_eq!([["26.1.5", "29.1.3"], ["29.1.3", "29.1.3"], ["26.1.5", "29.7.2"]].map(warned), [1, 0, 0]);
    }
}
