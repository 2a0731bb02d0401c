use proptest::prelude::*;
use serde_json::json;
use skep_inventory::model::Role::{Manager, Worker};

use super::*;
use crate::world::{World, interface};

fn route(to: &str, link: &str, router: Option<&str>) -> Route {
    let to: IpNet = to.parse().expect("a network");
    let router = router.map(|router| router.parse().expect("an address"));
    Route { to: (to.addr(), to.prefix_len()), link: link.into(), router }
}

/// Two bare hosts. `n2` has these routes in addition to the route of its own network.
fn world(routes: &[Route]) -> World {
    let mut world = World::new("home").manager("n1").worker("n2");
    for name in ["n1", "n2"] {
        let way_out =
            [route("0.0.0.0/0", "eth0", Some("192.168.2.254")), route("192.168.2.0/24", "eth0", None)];
        world.facts_mut(name).surroundings.routes = way_out.into();
    }
    world.facts_mut("n2").surroundings.routes.extend_from_slice(routes);
    world
}

fn vpn(router: Option<&str>) -> World {
    world(&["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"].map(|net| route(net, "wg0", router)))
}

/// Checks that each warning and its help contain these words.
#[track_caller]
fn expect(world: &World, expected: &[(&str, &str)]) {
    let found = warnings(&world.view());
    assert_eq!(found.len(), expected.len(), "{found:#?}");
    for (finding, (message, help)) in found.iter().zip(expected) {
        assert!(finding.message.contains(message), "{message:?} is not in {finding:#?}");
        assert!(finding.help().contains(help), "{help:?} is not in {finding:#?}");
    }
}

#[test]
fn a_vpn_that_takes_all_private_networks_leaves_none_for_the_engine() {
    expect(&world(&[]), &[]);
    let starved = "10.0.0.0/8 at wg0 lies in it";
    let outside = "base: 198.18.0.0/16";
    let pool = "address_pool: [198.19.0.0/16]";
    expect(
        &vpn(None),
        &[
            ("no network of Docker's own address pools is free, because of the routes to", outside),
            (starved, pool),
        ],
    );
    // The engine avoids only networks that the host is directly connected to, but container networks also hide those
    // behind a router.
    expect(&vpn(Some("10.8.0.1")), &[(starved, pool)]);
    // A tunnel that takes all traffic with two routes.
    let halves = |router| world(&["0.0.0.0/1", "128.0.0.0/1"].map(|net| route(net, "tun0", router)));
    expect(&halves(Some("10.8.0.1")), &[]);
    expect(
        &halves(None),
        &[
            ("because of the routes", "no private network is left"),
            ("0.0.0.0/1 at tun0", "no private network is left"),
        ],
    );
}

#[test]
fn a_member_that_has_its_bridges_needs_no_further_network() {
    let mut member = vpn(None).swarm("s1", Some("home"), &[("n1", Manager), ("n2", Worker)]);
    expect(&member, &[("because of the routes", "default-address-pools")]);
    let bridges = ["docker0", "docker_gwbridge"].map(|name| interface(name, &["172.17.0.1/16"]));
    member.facts_mut("n2").network.extend(bridges);
    expect(&member, &[]);
    let view = member.view();
    let name = "n2".into();
    let (trouble, _) = of_engine(&view, &name, &view.hosts[&name]).expect("no network is free");
    assert_eq!(trouble, Trouble::NoFurther);
}

#[test]
fn pools_that_somebody_wrote_are_held_against_the_routes() {
    let wants = |mut world: World, pool: &str, size: u8| {
        let pools = json!([{ "base": pool, "size": size }]);
        world.inventory.engine.options.insert(OPTION.into(), pools);
        world
    };
    let office = || world(&[route("10.20.0.0/16", "eth1", Some("192.168.2.9"))]);
    expect(&wants(office(), "10.30.0.0/16", 24), &[]);
    expect(
        &wants(office(), "10.16.0.0/12", 24),
        &[(
            "`default-address-pools` has 10.16.0.0/12, and 10.20.0.0/16 at eth1 lies in it",
            "base: 172.24.0.0/16",
        )],
    );
    // The pool has only one network, but the engine needs two.
    expect(
        &wants(world(&[]), "10.30.0.0/24", 24),
        &[("too few networks fit into `default-address-pools`", "base: 172")],
    );

    let swarm = |pool: &str| {
        let mut world = office();
        world.inventory.swarm.address_pool = vec![pool.parse().expect("a network")];
        world
    };
    expect(&swarm("10.30.0.0/16"), &[]);
    let expected =
        ("taken from 10.16.0.0/12, and 10.20.0.0/16 at eth1 lies in it", "address_pool: [10.200.0.0/16]");
    expect(&swarm("10.16.0.0/12"), &[expected]);
    // The pool of an existing swarm is fixed, so a warning would be too late.
    expect(&swarm("10.16.0.0/12").swarm("s1", Some("home"), &[("n1", Manager), ("n2", Worker)]), &[]);
}

proptest! {
    #[test]
    fn no_pool_that_is_advised_overlaps_a_route_an_address_or_a_name_server(
        nets in prop::collection::vec((prop::sample::select(vec![10_u8, 172, 192, 198, 100]), any::<[u8; 3]>(), 8..=32_u8, 0..4_u8), 0..12),
    ) {
        let mut world = world(&[]);
        let mut used: Vec<Ipv4Net> = Vec::new();
        for (first, [b, c, d], prefix, kind) in nets {
            let b = match first { 172 => 16 + b % 16, 192 => 168, 198 => 18 + b % 2, 100 => 64 + b % 64, _ => b };
            let ip = Ipv4Addr::new(first, b, c, d);
            let net = Ipv4Net::new(ip, prefix).expect("a prefix length");
            let facts = world.facts_mut("n2");
            match kind {
                0 => facts.surroundings.routes.push(route(&net.trunc().to_string(), "wg0", None)),
                1 => facts.surroundings.routes.push(route(&net.trunc().to_string(), "eth0", Some("192.168.2.9"))),
                2 => facts.network.push(interface("eth1", &[&net.to_string()])),
                _ => facts.surroundings.name_servers.push(ip.to_string()),
            }
            used.push(if kind == 3 { ip.into() } else { net.trunc() });
        }
        let pools = [Purpose::Bridges, Purpose::Overlays].map(|purpose| propose(&world.view(), purpose));
        for pool in pools.into_iter().flatten() {
            prop_assert!(used.iter().all(|own| !overlap(own, &pool)), "{pool} of {pools:?}: {used:?}");
        }
        if let [Some(bridges), Some(overlays)] = pools {
            prop_assert!(!overlap(&bridges, &overlays), "{pools:?}");
        }
    }
}

#[test]
fn no_swarm_is_made_whose_pool_has_the_bridges_of_an_engine() {
    for (base, is_refused) in [("10.0.0.0/16", true), ("10.200.0.0/16", false)] {
        let mut world = World::new("home").manager("n1");
        world
            .inventory
            .engine
            .options
            .insert(OPTION.to_owned(), serde_json::json!([{"base": base, "size": 24}]));
        assert_eq!(refusal(&world.view()).is_some(), is_refused, "{base}");
    }
}
