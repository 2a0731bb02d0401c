//! Each row, for a swarm of n1 and n2 that gets n3.

use skep_agent::facts::inspection::network::Route;
use skep_docker::Availability;
use skep_inventory::model::Role;

use super::*;
use crate::plan::swarm::steps::steps;
use crate::world::{World, interface, know};

fn world() -> World {
    let world = World::new("home").manager("n1").worker("n2").worker("n3");
    let mut world = world.swarm("c1", Some("home"), &[("n1", Role::Manager), ("n2", Role::Worker)]);
    for member in ["n1", "n2"] {
        world.facts_mut(member).swarm_files.certificate = "a certificate".to_owned();
    }
    world
}

fn with_members(change: impl Fn(u8, &mut MemberNetwork)) -> World {
    let mut world = world();
    for number in 1..=2 {
        change(number, &mut world.facts_mut(&format!("n{number}")).surroundings.hardware.member);
    }
    world
}

/// Gives the first nodes an address in a second network.
fn connect(world: &mut World, nodes: u8, link: &str, prefix: u8) {
    for number in 1..=nodes {
        let second = interface(link, &[&format!("10.9.0.{number}/{prefix}")]);
        world.facts_mut(&format!("n{number}")).network.push(second);
    }
}

fn with_data_path() -> World {
    with_members(|number, own| own.data_path = Some([10, 9, 0, number].into()))
}

/// What the plan says about n3.
fn said(world: &World) -> String {
    let plan = steps(&world.view());
    let of_n3 = |finding: &&Finding| finding.nodes == ["n3".into()];
    plan.refusals.iter().chain(&plan.warnings).filter(of_n3).map(|finding| finding.message.clone()).collect()
}

fn options(world: &World) -> JoinOptions {
    MemberSettings::of(&world.view()).join_options(&world.inventory.nodes[2], &world.hosts[&"n3".into()])
}

fn route(to: [u8; 4], prefix: u8, link: &str) -> Route {
    Route { to: (to.into(), prefix), link: link.to_owned(), router: None }
}

#[test]
fn a_usual_swarm_needs_no_word() {
    let bridge = BridgeSettings { subnets: vec!["172.18.0.0/16".to_owned()], ..Default::default() };
    let world = with_members(|_, own| own.gateway_bridge = Some(bridge.clone()));
    assert_eq!(said(&world), "");
    assert_eq!(options(&world), JoinOptions::default());
}

#[test]
fn a_newcomer_advertises_in_the_network_of_the_members() {
    for (link, prefix) in [("eth1", 24), ("tailscale0", 32)] {
        let mut world = world();
        connect(&mut world, 3, link, prefix);
        world.engine_view("n1").node_addr = "10.9.0.1".to_owned();
        world.engine_view("n2").node_addr = "10.9.0.2".to_owned();
        let join = |world: &World| steps(&world.view()).steps[0].action.describe().title;
        assert_eq!(join(&world), "join as worker, advertised at 10.9.0.3");
        world.node_mut("n3").advertise = Some([192, 168, 2, 3].into());
        assert_eq!(join(&world), "join as worker, advertised at 192.168.2.3");
    }
}

#[test]
fn a_newcomer_needs_an_address_in_the_data_path_or_a_route_to_it() {
    let mut world = with_data_path();
    connect(&mut world, 2, "eth1", 24);
    assert!(said(&world).starts_with("n3 has no address in 10.9.0.0/24"), "{}", said(&world));
    assert_eq!(steps(&world.view()).steps, []);
    world.facts_mut("n3").network.push(interface("eth1", &["10.8.0.3/24"]));
    world.facts_mut("n3").surroundings.routes.push(route([10, 9, 0, 0], 24, "eth1"));
    assert_eq!(options(&world).data_path, Some([10, 8, 0, 3].into()));
    world.facts_mut("n3").network.push(interface("eth2", &["10.9.0.3/24"]));
    assert_eq!(said(&world), "n3 joins like the members, with --data-path-addr 10.9.0.3");
}

#[test]
fn a_member_without_the_data_path_is_found() {
    let mut world = with_data_path();
    connect(&mut world, 2, "eth1", 24);
    world.facts_mut("n2").surroundings.hardware.member.data_path = None;
    let view = world.view();
    let settings = MemberSettings::of(&view);
    let found = view.seen().filter_map(|(node, host)| settings.lacks_data_path(node, host));
    assert_eq!(Vec::from_iter(found.flat_map(|finding| finding.nodes)), ["n2".into()]);
}

#[test]
fn the_port_is_that_of_the_managers() {
    let world = with_members(|number, own| own.control_port = Some(if number == 1 { 2400 } else { 2377 }));
    assert_eq!(options(&world).control_port, 2400);
    let view = world.view();
    let settings = MemberSettings::of(&view);
    let ports = view.seen().map(|(node, host)| settings.endpoints(node, host).unwrap().control_port);
    assert_eq!(Vec::from_iter(ports), [2400, 2377, 2400]);
}

#[test]
fn a_gateway_bridge_that_was_made_by_hand_is_made_again_if_its_subnet_is_free() {
    let bridge = BridgeSettings { subnets: vec!["10.11.0.0/16".to_owned()], ..Default::default() };
    let mut world = with_members(|_, own| own.gateway_bridge = Some(bridge.clone()));
    assert_eq!(options(&world).gateway_bridge, Some(bridge));
    world.facts_mut("n3").surroundings.routes.push(route([10, 11, 4, 0], 24, "wg0"));
    assert_eq!(options(&world).gateway_bridge, None);
    assert!(said(&world).contains("gets another subnet, because it has 10.11.4.0/24 at wg0"));
}

#[test]
fn what_skep_does_not_carry_over_is_named() {
    let mut flags = world();
    for member in ["n1", "n2"] {
        flags.facts_mut(member).engine_setup.flags =
            ["-H", "--containerd", "--insecure-registry"].map(String::from).into();
    }
    assert_eq!(
        said(&flags),
        "the engines of all members have `insecure-registries`, but that of n3 will not"
    );

    let mut pool = world();
    pool.facts_mut("n3").surroundings.routes.push(route([10, 0, 1, 0], 24, "wg0"));
    assert!(said(&pool).contains("may hide 10.0.1.0/24 at wg0"), "{}", said(&pool));

    let mut drained = know(world(), "id-n1", |record| record.availability = Availability::Drain);
    drained.node_mut("n2").role = Role::Manager;
    drained.node_mut("n3").role = Role::Manager;
    assert_eq!(said(&drained), "all managers are drained, but n3 will run tasks");
}

#[test]
fn nobody_joins_a_manager_at_an_address_that_each_host_has() {
    for address in ["172.17.0.1", "127.0.0.1"] {
        let mut world = world();
        world.facts_mut("n1").network.push(interface("docker0", &["172.17.0.1/16"]));
        world.engine_view("n1").node_addr = address.to_owned();
        let refusal = steps(&world.view()).refusals.remove(0);
        assert!(
            refusal.message.contains(&format!("advertises {address}, which n3 cannot reach")),
            "{refusal:?}"
        );
        assert!(refusal.help().starts_with("write `advertise: 192.168.2.1`"), "{refusal:?}");
    }
}

#[test]
fn a_newcomer_without_room_for_its_bridges_is_refused() {
    let mut world = world();
    let of_vpn = [route([172, 16, 0, 0], 12, "tun0"), route([192, 168, 0, 0], 16, "tun0")];
    world.facts_mut("n3").surroundings.routes.extend(of_vpn);
    assert!(steps(&world.view()).refusals[0].message.contains("cannot make its bridges"));
}

#[test]
fn a_data_path_is_odd_if_most_members_lack_it() {
    let mut world = with_data_path();
    let is_odd = |world: &World, members: [&str; 3]| {
        let members = members.map(|name| &world.hosts[&name.into()]);
        MemberSettings::read(members.to_vec(), None)
            .has_odd_data_path(&world.inventory.nodes[0], members[0])
            .is_some()
    };
    assert!(!is_odd(&world, ["n1", "n2", "n3"]));
    world.facts_mut("n2").surroundings.hardware.member.data_path = None;
    assert!(is_odd(&world, ["n1", "n2", "n3"]));
}
