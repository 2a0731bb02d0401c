//! Tests the plans for the firewall and for floating addresses.

use std::net::Ipv4Addr;

use skep_agent::facts::Support;
use skep_agent::resource::{Change, Key, Observed, file, own_unit};
use skep_inventory::firewall::{Firewall, Limit};
use skep_inventory::floating::{Floating, Probe};
use skep_inventory::model::Position;
use skep_inventory::model::Role::{Manager, Worker};

use crate::cluster::floating::findings;
use crate::plan::tests::{on_settled_hosts, share};
use crate::plan::{Action, PhaseName, Plan, firewall, floating, make};
use crate::world::{World, down, interface, know};

const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 2, 50);

/// n1 and n2 are a swarm, and n3 is new.
fn world() -> World {
    let world = World::new("home").manager("n1").worker("n2").worker("n3");
    let mut world = world.swarm("c1", Some("home"), &[("n1", Manager), ("n2", Worker)]);
    world.inventory.firewall = Some(Firewall::default());
    world.inventory.floating = vec![Floating {
        name: "home".to_owned(),
        place: Position { line: 7, column: 21 },
        address: ADDRESS,
        probe: Probe::Port(443),
        on: vec!["n1".into(), "n2".into()],
    }];
    on_settled_hosts(world)
}

fn changes(plan: &Plan, wanted: PhaseName) -> Vec<(&str, &own_unit::Change)> {
    let steps = plan.steps().filter(|(phase, _)| *phase == wanted);
    steps
        .filter_map(|(_, step)| match &step.action {
            Action::Change(Change::OwnUnit(change)) => Some((step.node.0.as_str(), change)),
            _ => None,
        })
        .collect()
}

fn nodes(world: &World, phase: PhaseName) -> Vec<String> {
    changes(&make(&world.view()), phase).iter().map(|(node, _)| (*node).to_owned()).collect()
}

fn configuration(change: &own_unit::Change) -> &str {
    change.after.files.iter().find(|(path, _)| path.extension().is_some_and(|end| end == "conf")).unwrap().1
}

fn rules(world: &World) -> String {
    configuration(changes(&make(&world.view()), PhaseName::Firewall)[0].1).to_owned()
}

fn applied(mut world: World) -> World {
    let plan = make(&world.view());
    for (node, change) in
        [PhaseName::Firewall, PhaseName::Floating].iter().flat_map(|phase| changes(&plan, *phase))
    {
        let observed =
            Observed::OwnUnit(own_unit::Observed { files: change.after.files.clone(), runs: true });
        world.host_mut(node).observed.insert(Key::OwnUnit(change.after.name.clone()), Ok(observed));
    }
    world
}

fn with_own_keepalived(mut world: World, text: &str) -> World {
    let state =
        file::FileState { text: Some(text.to_owned()), sha256: String::new(), mode: 0, uid: 0, gid: 0 };
    let observed = Ok(Observed::File(file::Observed::File(state)));
    world.host_mut("n1").observed.insert(Key::File(floating::USERS_FILE.into()), observed);
    world
}

#[test]
fn both_are_set_up_once_and_removed_with_their_keys() {
    assert_eq!(nodes(&world(), PhaseName::Firewall), ["n1", "n2", "n3"]);
    assert_eq!(nodes(&world(), PhaseName::Floating), ["n1", "n2"]);
    let mut world = applied(world());
    assert!(nodes(&world, PhaseName::Firewall).is_empty() && nodes(&world, PhaseName::Floating).is_empty());
    (world.inventory.firewall, world.inventory.floating) = Default::default();
    for (name, host) in on_settled_hosts(world.clone()).hosts {
        let packages = host.observed.into_iter().filter(|(key, _)| matches!(key, Key::Packages(_)));
        world.host_mut(&name.0).observed.extend(packages);
    }
    let plan = make(&world.view());
    let removed = [changes(&plan, PhaseName::Firewall), changes(&plan, PhaseName::Floating)].concat();
    assert_eq!(removed.iter().filter(|(_, change)| change.after.files.is_empty()).count(), 5);
}

#[test]
fn a_node_that_is_off_changes_no_rule() {
    let mut world = world();
    world.facts_mut("n2").network.push(interface("wlan0", &["192.168.2.102/24", "2001:db8::2/64"]));
    assert!(rules(&world).contains("ip saddr 192.168.2.102 accept") && !rules(&world).contains("2001:"));
    let world = applied(world).off("n2").off("n1");
    assert_eq!(nodes(&world, PhaseName::Firewall), [""; 0]);
}

#[test]
fn addresses_that_may_move_to_another_machine_are_not_admitted() {
    let mut world = world();
    let network = &mut world.facts_mut("n1").network;
    network[0]
        .addresses
        .extend([("192.168.2.77".parse().unwrap(), 32), ("192.168.2.78".parse().unwrap(), 24)]);
    network.push(interface("eth0:1", &["192.168.2.79/24"]));
    assert!(!rules(&world).contains("192.168.2.7"), "{}", rules(&world));
}

#[test]
fn old_addresses_are_named() {
    let mut world = applied(world());
    assert_eq!(floating::outdated(&world.view()), None);
    world.inventory.floating[0].address = Ipv4Addr::new(192, 168, 2, 52);
    assert_eq!(floating::outdated(&world.view()).unwrap().nodes.len(), 2);
    assert!(
        make(&world.off("n2").view()).warnings.iter().any(|it| it.message.contains("the keepalived of n2"))
    );
}

#[test]
fn members_admit_a_new_node_also_outside_the_limit() {
    let mut world = world();
    let n3 = world.inventory.nodes.pop().unwrap();
    let mut world = applied(world);
    world.inventory.nodes.push(n3);
    world.choices.limit = Some(["n3".into()].into());
    assert_eq!(nodes(&world, PhaseName::Firewall), ["n1", "n2", "n3"]);
    world.choices.limit = Some(["n2".into()].into());
    assert_eq!(nodes(&world, PhaseName::Firewall), ["n2"]);
}

#[test]
fn members_close_to_a_node_that_leaves() {
    let world = applied(world());
    let plan = Plan::new(vec![firewall::after_removal(&world.view(), &["n2".into()])]);
    for (node, change) in changes(&plan, PhaseName::Firewall) {
        assert_eq!(change.after.files.is_empty(), node == "n2");
        assert!(node == "n2" || !configuration(change).contains("192.168.2.2 "));
    }
    assert_eq!(plan.steps().count(), 3);
}

#[test]
fn nfs_follows_the_clients_and_stays_open_for_a_name() {
    let mut world = world();
    share(&mut world.inventory);
    world.inventory.shares[0].clients.push("10.2.0.0/255.255.0.0".to_owned());
    let mut world = on_settled_hosts(world);
    for rule in ["ip saddr 10.1.0.7/32 accept", "ip saddr 10.2.0.0/16 accept", "counter drop"] {
        assert!(rules(&world).contains(&format!("tcp dport 2049 {rule}")), "{rule}");
    }
    world.inventory.shares[0].clients.push("tv.lan".to_owned());
    assert!(!rules(&world).contains("2049"));
    assert!(
        make(&world.view())
            .warnings
            .iter()
            .any(|warning| warning.message.contains("`tv.lan` is not an address"))
    );
}

#[test]
fn a_bridge_of_the_user_is_not_taken_for_one_of_docker() {
    let mut world = world();
    let limits = vec![Limit { ports: 80..=81, protocols: &["tcp"], from: vec!["fd00::/8".parse().unwrap()] }];
    world.inventory.firewall = Some(Firewall { limits, is_auto: false });
    world.facts_mut("n1").network[0].name = "br-lan".to_owned();
    let rules = rules(&world);
    assert!(rules.contains(r#"iifname "br-*" iifname != "br-lan" accept"#), "{rules}");
    assert!(rules.contains("tcp dport 80-81 ip6 saddr fd00::/8 accept\n    tcp dport 80-81 counter drop"));
}

#[test]
fn the_keepalived_of_the_user_keeps_its_peers() {
    assert!(rules(&world()).contains("meta l4proto 112 counter drop"));
    let world = with_own_keepalived(world(), "virtual_router_id 51 # not 192.168.2.50\n");
    assert!(rules(&world).contains("ip protocol 112 @th,8,8 50 counter drop"));
    assert_eq!(make(&world.view()).refusals, []);
}

#[test]
fn what_cannot_work_is_refused_with_its_place() {
    let at = |address: &str| {
        let mut world = world();
        world.inventory.floating[0].address = address.parse().unwrap();
        world
    };
    let mut old_kernel = world();
    old_kernel.facts_mut("n1").kernel.options.insert("NF_TABLES".to_owned(), Support::Missing);
    for (world, cause) in [
        (at("192.168.3.50"), ":7:21): the address is outside its network 192.168.2.0/24"),
        (at("192.168.2.255"), "no host of 192.168.2.0/24 can have"),
        (at("192.168.2.1"), "one of its own addresses"),
        (with_own_keepalived(world(), "  virtual_router_id  50\n"), "the router ID 50"),
        (with_own_keepalived(world(), "192.168.2.50/24 dev eth0"), "has that address"),
        (old_kernel, "lacks CONFIG_NF_TABLES"),
    ] {
        let refusals = make(&world.view()).refusals;
        assert!(refusals[0].message.contains(cause), "{refusals:?}");
    }
}

#[test]
fn an_address_needs_one_carrier() {
    let said =
        |world: &World| Vec::from_iter(findings(&world.view()).into_iter().map(|finding| finding.message));
    let mut world = world();
    assert_eq!(said(&world), ["no node holds the address 192.168.2.50"]);
    world.facts_mut("n2").surroundings.floating.held.push(ADDRESS);
    assert_eq!(said(&world), [""; 0]);
    world.facts_mut("n1").surroundings.floating.held.push(ADDRESS);
    assert_eq!(said(&world), ["several nodes hold the address 192.168.2.50: n1 and n2"]);
    world.facts_mut("n1").surroundings.floating.held.clear();
    let world = world.off("n2");
    assert_eq!(said(&world), [""; 0], "it may be on the member that skep cannot read");
    assert_eq!(said(&know(world, "id-n2", |record| *record = down(record.clone()))).len(), 1);
}

#[test]
fn vrrp_is_admitted_by_hardware_address_and_a_new_one_is_no_fault() {
    let mut world = world();
    for (node, mac) in [("n2", "02:00:00:00:00:02"), ("n3", "02:00:00:00:00:03")] {
        world.facts_mut(node).network[0].mac = mac.to_owned();
    }
    assert!(rules(&world).contains("ip protocol 112 ether saddr 02:00:00:00:00:02 accept # node n2"));
    assert!(!rules(&world).contains(":03"), "n3 may hold no address");
    let mut world = applied(world);
    assert_eq!(nodes(&world.clone().off("n2"), PhaseName::Firewall), [""; 0]);
    world.facts_mut("n2").network[0].mac = "02:00:00:00:00:09".to_owned();
    assert_eq!(firewall::outdated(&world.view()), None);
    assert_eq!(nodes(&world, PhaseName::Firewall), ["n1", "n2", "n3"]);
}
