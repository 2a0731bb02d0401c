//! Overlay networks between nodes that reach each other by IPv6 only.

use std::net::IpAddr;

use skep_agent::facts::Engine;
use skep_agent::resource::packages::version::is_older;
use skep_inventory::model::{EngineSource, Inventory, Node};

use crate::cluster::{ClusterView, Finding, Host, advertise};
use crate::plan::Step;
use crate::plan::swarm::SwarmAction;
use crate::rules::distribution;

/// The first release whose overlay networks work between IPv6 addresses. Its release notes say "Add support for overlay
/// networks over IPv6 transport" (moby's commit 33564a0c03, in no earlier tag). Older engines make VXLAN links that
/// only accept IPv4 peers: all nodes are ready, but they send no packets to each other.
const FIRST: &str = "25.0.0";

/// Warns of nodes that are about to advertise an IPv6 address, although their engine has overlay networks over IPv4
/// only.
pub(super) fn warnings(view: &ClusterView<'_>, steps: &[Step]) -> Vec<Finding> {
    let joins = steps.iter().filter_map(|step| match step.action.of_swarm()? {
        SwarmAction::Init { advertise, .. } | SwarmAction::Join { advertise, .. } => {
            Some((&step.node, *advertise))
        }
        _ => None,
    });
    let mut warnings: Vec<Finding> = Vec::new();
    for (name, address) in joins {
        let (Some(node), Some(host)) = (view.inventory.node(name), view.hosts.get(name)) else { continue };
        let Some(found) = finding(view.inventory, node, host, address) else { continue };
        // One finding is enough for all nodes: the help for one shows what to write for the others.
        found.merge_into(&mut warnings);
    }
    warnings
}

/// What is wrong with a node that advertises `address`, or is about to. Nothing if it is the only node, because it has
/// no peers.
pub fn finding(inventory: &Inventory, node: &Node, host: &Host, address: IpAddr) -> Option<Finding> {
    if address.is_ipv4() || inventory.nodes.len() < 2 {
        return None;
    }
    let engine = old_engine(inventory, host)?;
    let newer = "write `engine: {source: docker}` to the inventory, then `skep up --replace-engine`: Docker \
                 25.0 and newer support IPv6";
    let other = advertise::own(&host.facts.network).map(|own| own.addr()).find(IpAddr::is_ipv4);
    let help = match other.filter(|_| !is_member(host)) {
        Some(other) => format!(
            "before the node joins, write its IPv4 address to the inventory, such as `advertise: {other}` to \
             {}; or {newer}",
            node.name
        ),
        None => newer.to_owned(),
    };
    Some(Finding::of(
        &node.name,
        format!(
            "the advertised address is an IPv6 address, but {engine} has overlay networks over IPv4 only: \
             containers cannot reach containers on other nodes"
        ),
        help,
    ))
}

fn is_member(host: &Host) -> bool {
    matches!(&host.facts.engine, Engine::Running(running) if !running.swarm.node_id.is_empty())
}

/// The engine that a host has or is about to get, if it is too old.
fn old_engine(inventory: &Inventory, host: &Host) -> Option<String> {
    let wanted = inventory.engine.version.as_ref().filter(|_| inventory.engine.source != EngineSource::Keep);
    let version = match (&host.facts.engine, wanted) {
        (Engine::Running(running), _) => Some(&running.version),
        (_, wanted) => installed(host).or(wanted),
    };
    match version {
        Some(version) => is_older(version, FIRST).then(|| format!("Docker {version}")),
        None => {
            let distros = inventory.engine.source == EngineSource::Distro;
            (distros && distribution::has_old_engine(&host.facts.system))
                .then(|| format!("the engine of {}", host.facts.system.pretty_name))
        }
    }
}

fn installed(host: &Host) -> Option<&String> {
    host.installed(distribution::DOCKER_ENGINE).or_else(|| host.installed(distribution::ENGINE))
}

#[cfg(test)]
mod tests {
    use skep_agent::facts::SwarmState;

    use super::*;
    use crate::plan::swarm::steps::steps;
    use crate::world::{World, interface, outside};

    /// The warnings for a manager with these addresses and a worker, both with an engine of that version, or bare.
    fn told(addresses: &[&str], version: Option<&str>, codename: &str) -> Vec<Finding> {
        let mut world = World::new("home").manager("n1").worker("n2");
        world.node_mut("n1").address = "fd00::1".to_owned();
        for name in ["n1", "n2"] {
            if let Some(version) = version {
                world = world.sees(name, outside(SwarmState::Inactive));
                let Engine::Running(running) = &mut world.facts_mut(name).engine else { panic!("it runs") };
                running.version = version.to_owned();
            }
            world.facts_mut(name).system.codename = codename.to_owned();
        }
        world.facts_mut("n1").network = vec![interface("eth0", addresses)];
        let view = world.view();
        warnings(&view, &steps(&view).steps)
    }

    #[test]
    fn only_old_engines_that_advertise_ipv6_are_warned_of() {
        let both: &[&str] = &["fd00::1/64", "192.168.2.1/24"];
        let table = [
            (both, Some("20.10.24+dfsg1"), "bookworm", Some("Docker 20.10.24+dfsg1 has overlay")),
            (both, Some("24.0.9"), "bookworm", Some("Docker 24.0.9")),
            (both, Some("25.0.0"), "bookworm", None),
            (both, Some("29.1.3"), "bookworm", None),
            (both, None, "bookworm", Some("the engine of Debian has overlay")),
            (both, None, "trixie", None),
            (&["192.168.2.1/24"], Some("20.10.24"), "bookworm", None),
        ];
        for (addresses, version, codename, expected) in table {
            let found = told(addresses, version, codename);
            assert_eq!(found.len(), usize::from(expected.is_some()), "{version:?} {codename}: {found:#?}");
            for (finding, expected) in found.iter().zip(expected) {
                assert_eq!(finding.nodes, ["n1".into()]);
                assert!(finding.message.contains(expected), "{}", finding.message);
                assert!(finding.help().contains("`advertise: 192.168.2.1` to n1"), "{}", finding.help());
            }
        }
    }

    #[test]
    fn a_host_without_ipv4_is_told_to_get_a_newer_engine() {
        let found = told(&["fd00::1/64"], Some("20.10.24"), "bookworm");
        assert!(found[0].help().starts_with("write `engine: {source: docker}`"), "{}", found[0].help());
    }
}
