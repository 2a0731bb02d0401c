//! Switches forwarding on so that a host keeps its network.
//!
//! An engine that has to switch forwarding on itself also lets `FORWARD` drop all other packets, which cuts off virtual machines on
//! a bridge (docker/for-linux#949). A kernel that forwards IPv6 ignores routers, unless `accept_ra` is 2 (docker/for-linux#1373).

use skep_agent::resource::{Change, Kind, sysctl};
use skep_inventory::model::Inventory;

use crate::cluster::Host;
use crate::rules::engine_options;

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
    if will_forward && links.is_ipv6_host && !links.bridges.is_empty() {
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
}
