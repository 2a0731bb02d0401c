//! Switches forwarding on so that a host keeps its network.
//!
//! An engine that has to switch forwarding on itself also lets `FORWARD` drop all other packets, which cuts off virtual machines on
//! a bridge (docker/for-linux#949). A kernel that forwards IPv6 ignores routers, unless `accept_ra` is 2 (docker/for-linux#1373).
//! An engine with the nftables backend never switches forwarding on, and does not start without it.

use skep_agent::resource::{Change, Key, Kind, Observed, Resource, sysctl};
use skep_inventory::model::Inventory;

use super::next_engine::present_release;
use super::upgrade::known::needed_for_nftables;
use crate::cluster::Host;
use crate::rules::engine_options;

const IPV4: &str = "net.ipv4.ip_forward";

/// Forwarding of IPv4, now and after each boot.
pub(super) fn of_ipv4() -> Resource {
    Resource::Sysctl(sysctl::Desired { key: IPV4.to_owned(), value: "1".to_owned() })
}

/// Whether a host needs [`of_ipv4`]: it has bridges of its own, its engine has the nftables backend, or something has switched
/// forwarding off under its engine.
///
/// Other hosts leave forwarding to the engine. Before Docker 28, only its policy `DROP` keeps neighbours from ports that are
/// not published (moby/moby#50566).
pub(super) fn is_needed(inventory: &Inventory, host: &Host) -> bool {
    let is_off = matches!(
        host.observed.get(&Key::Sysctl(IPV4.to_owned())),
        Some(Ok(Observed::Sysctl(now))) if now.running.as_deref() == Some("0")
    );
    cannot_leave_it_to_engine(inventory, host) || (is_off && host.engine().is_some())
}

fn cannot_leave_it_to_engine(inventory: &Inventory, host: &Host) -> bool {
    let has_bridges = !host.facts.surroundings.hardware.links.bridges.is_empty();
    let options = engine_options::configured(inventory, host);
    // The plan does not give the nftables backend to such an engine.
    let is_too_old =
        present_release(host).is_some_and(|engine| needed_for_nftables(&options, engine).is_some());
    has_bridges || (engine_options::has_nftables(&options) && !is_too_old)
}

/// The changes that must come before an engine starts with its new options.
pub(super) fn of_ipv6(inventory: &Inventory, host: &Host) -> Vec<Change> {
    let links = &host.facts.surroundings.hardware.links;
    // Any network of containers with IPv6 switches forwarding on, not only the engine's option.
    let keep_router =
        |link: &String| set(format!("net.ipv6.conf.{}.accept_ra", link.replace('.', "/")), "1", "2");
    let mut changes = Vec::from_iter(links.advertised_to.iter().filter_map(keep_router));
    let options = engine_options::configured(inventory, host);
    let will_forward = options.get("ipv6").is_some_and(|on| *on == true)
        && options.get("ip-forward").is_none_or(|on| *on == true);
    if will_forward && links.is_ipv6_host && cannot_leave_it_to_engine(inventory, host) {
        changes.extend(set("net.ipv6.conf.all.forwarding".to_owned(), "0", "1"));
    }
    changes
}

/// The survey cannot ask for these parameters, because their names depend on the host. Its facts have their values.
fn set(key: String, before: &str, after: &str) -> Option<Change> {
    let observed = sysctl::Observed { running: Some(before.to_owned()), configured: None };
    let change = sysctl::Sysctl::diff(&sysctl::Desired { key, value: after.to_owned() }, &observed);
    change.ok().flatten().map(Change::Sysctl)
}

#[cfg(test)]
mod tests {
    use skep_agent::facts::links::{Bridge, Forwarding, Links};

    use super::*;
    use crate::plan::tests::{bare, see, titles};
    use crate::plan::{desire, make};
    use crate::world::World;

    #[test]
    fn a_host_with_virtual_machines_and_a_router_is_prepared_before_its_engine() {
        let mut world = World::new("home").manager("n1");
        world.inventory.engine.options.insert("ipv6".to_owned(), true.into());
        let keys = desire::keys(&world.inventory, &world.inventory.nodes[0], &world.choices);
        let host = world.host_mut("n1");
        see(host, keys, bare);
        let off = sysctl::Observed { running: Some("0".to_owned()), configured: None };
        host.observed.insert(Key::Sysctl(IPV4.to_owned()), Ok(Observed::Sysctl(off)));
        host.facts.surroundings.hardware.links = Links {
            bridges: vec![Bridge { name: "br0".to_owned(), forwarding: Forwarding::Passes }],
            is_ipv6_host: true,
            advertised_to: vec!["eth0.7".to_owned()],
            ..Links::default()
        };
        let titles = titles(&make(&world.view()));
        let place = |words: &str| titles.iter().position(|title| title.contains(words)).expect(words);
        let order =
            ["eth0/7.accept_ra to 2", "conf.all.forwarding to 1", "ip_forward to 1", "docker.io"].map(place);
        assert!(order.is_sorted(), "{titles:?}");
    }

    #[test]
    fn other_hosts_leave_forwarding_to_their_engines_unless_it_has_gone_off() {
        for (value, is_planned) in [("1", false), ("0", true)] {
            let members = [("n1", skep_inventory::model::Role::Manager)];
            let mut world = World::new("home").manager("n1").swarm("c1", Some("home"), &members);
            let keys = desire::keys(&world.inventory, &world.inventory.nodes[0], &world.choices);
            let host = world.host_mut("n1");
            see(host, keys, bare);
            let now = sysctl::Observed { running: Some(value.to_owned()), configured: None };
            host.observed.insert(Key::Sysctl(IPV4.to_owned()), Ok(Observed::Sysctl(now)));
            let titles = titles(&make(&world.view()));
            assert_eq!(titles.iter().any(|title| title.contains(IPV4)), is_planned, "{titles:?}");
        }
    }
}
