use std::path::Path;

use skep_agent::host::failing::Failing;
use skep_docker::{Availability, SwarmSnapshot};
use skep_inventory::Surroundings;
use skep_inventory::model::{NodeName, Role};

use super::Reassignment;
use crate::world::{World, know};

const BEFORE: &str = "name: home
defaults: {role: worker}
nodes:
  n1: {address: 10.0.0.1, role: manager}
  n2: {address: 10.0.0.2}
  n3: 10.0.0.3
shares:
  media:
    server: n1 # Größe
    path: /srv/media
    clients: [10.0.0.0/24]
    mount:
      at: /mnt/media
      on:
      - n2
      - n3
stacks:
  n1: {files: [n1], 'compose_on': \"n1\"}
serve: {on: n1}
hooks:
  - {name: both, when: after, phase: all, run: n1, on: [n1, n2]}
";

const AFTER: &str = "name: home
defaults: {role: worker}
nodes:
  n2: {address: 10.0.0.2, role: manager}
  n3: 10.0.0.3
shares:
  media:
    server: n3 # Größe
    path: /srv/media
    clients: [10.0.0.0/24]
    mount:
      at: /mnt/media
      on: [n2]
stacks:
  n1: {files: [n1], 'compose_on': \"n3\"}
serve: {on: n2}
hooks:
  - {name: both, when: after, phase: all, run: n1, on: [n2]}
";

#[test]
fn only_the_places_of_a_lost_node_change() {
    let reassignment =
        Reassignment { successors: [("n1".into(), "n3".into())].into(), managers: vec!["n2".into()] };
    let path = Path::new("skep.yml");
    for (start, line_end) in [("", "\n"), ("\u{feff}", "\r\n")] {
        let saved = |text: &str| format!("{start}{}", text.replace('\n', line_end));
        let inventory =
            skep_inventory::read(path, &saved(BEFORE), &Surroundings::of(path)).unwrap().inventory;
        assert_eq!(reassignment.edit(&inventory, path, &saved(BEFORE)).unwrap(), saved(AFTER));
    }
}

/// A swarm whose first nodes are managers. n1 is off.
fn home(managers: usize, nodes: usize) -> World {
    let role = |place| if place < managers { Role::Manager } else { Role::Worker };
    let names = ["n1", "n2", "n3", "n4", "n5"];
    let members = Vec::from_iter((0..nodes).map(|place| (names[place], role(place))));
    let add = |world: World, (name, role): &(&str, Role)| match role {
        Role::Manager => world.manager(name),
        Role::Worker => world.worker(name),
    };
    members.iter().fold(World::new("home"), add).swarm("x1", Some("home"), &members).off("n1")
}

fn without_n1(world: &World, chosen: Option<&str>) -> Result<Reassignment, String> {
    let chosen = chosen.map(NodeName::from);
    Reassignment::of(&world.view_without_audit(), &SwarmSnapshot::default(), &["n1".into()], chosen.as_ref())
        .map_err(|refusal| refusal.message)
}

fn successor(world: &World, chosen: Option<&str>) -> Result<String, String> {
    Ok(without_n1(world, chosen)?.successors[&NodeName::from("n1")].0.clone())
}

#[test]
fn the_successor_is_the_sound_node_with_the_fewest_drawbacks() {
    let mut world = home(3, 5);
    for (node, gib) in [("n2", 10), ("n3", 20), ("n4", 30), ("n5", 40)] {
        world.facts_mut(node).swarm_files.free = Some(gib << 30);
    }
    assert_eq!(successor(&world, None).as_deref(), Ok("n5"));
    world.facts_mut("n5").kernel.machine = "riscv64".to_owned();
    assert_eq!(successor(&world, None).as_deref(), Ok("n4"));
    let mut world = know(world, "id-n4", |record| record.availability = Availability::Drain);
    assert_eq!(successor(&world, None).as_deref(), Ok("n3"));
    world.facts_mut("n3").surroundings.hardware.failing = Some(Failing::HungEngine);
    assert_eq!(successor(&world, None).as_deref(), Ok("n2"));

    assert_eq!(successor(&world, Some("n4")).as_deref(), Ok("n4"));
    assert!(successor(&world, Some("n3")).unwrap_err().starts_with("n3 cannot take the work of n1"));
    assert!(successor(&home(1, 2).off("n2"), None).unwrap_err().starts_with("no other node works"));
}

#[test]
fn the_number_of_managers_stays_odd_and_the_first_one_answers() {
    for (world, expected) in [
        (home(1, 3), &["n2"][..]),
        (home(3, 3), &["n2"]),
        (home(3, 5), &["n2", "n3", "n4"]),
        (home(3, 5).off("n4"), &["n2", "n3", "n5"]),
        (home(3, 4).off("n2"), &["n3", "n4", "n2"]),
    ] {
        let managers = without_n1(&world, None).unwrap().managers;
        assert_eq!(Vec::from_iter(managers.iter().map(|node| &*node.0)), expected);
    }
}
