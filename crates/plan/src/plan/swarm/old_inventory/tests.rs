use jiff::Timestamp;
use skep_inventory::model::Role::{Manager, Worker};

use super::*;
use crate::cluster::REVISIONS_LABEL;
use crate::cluster::revisions::FileState;
use crate::world::{World, down, know};

/// A label of version 1: n1 and n2 at first, then two more managers from another computer.
const LABEL: &str = r#"{"version":1,"nodes":{"n1":"manager","n2":"manager","n3":"manager"},"list":[
{"file":{"computer":"desk","path":"/c.yml","sum":"new","saved":"2026-12-08T10:00:00Z"},"user":"root",
 "when":"2026-12-08T10:05:00Z","changes":["made n2 a manager","added the manager n3"]},
{"file":{"computer":"laptop","path":"/c.yml","sum":"old","saved":"2026-12-01T10:00:00Z"},"user":"pi",
 "when":"2026-12-01T10:05:00Z","changes":[]}]}"#;

fn day(day: u8) -> Timestamp {
    format!("2026-12-{day:02}T10:00:00Z").parse().unwrap()
}

/// The swarm of [`LABEL`], seen with this file.
fn world(computer: &str, sum: &str, saved: u8) -> World {
    let mut world = World::new("home")
        .manager("n1")
        .manager("n2")
        .manager("n3")
        .swarm("c1", Some("home"), &[("n1", Manager), ("n2", Manager), ("n3", Manager)])
        .options(|cluster| drop(cluster.labels.insert(REVISIONS_LABEL.into(), LABEL.into())));
    world.history.file = Some(FileState {
        computer: computer.into(),
        path: "/c.yml".into(),
        sum: sum.into(),
        saved: day(saved),
    });
    world
}

fn without_n3(mut world: World) -> World {
    world.inventory.nodes.pop();
    world.node_mut("n2").role = Worker;
    world.off("n3")
}

fn message(world: &World) -> String {
    doubt(&world.view()).map(|finding| finding.message).unwrap_or_default()
}

#[test]
fn an_old_copy_is_recognised_by_its_content_or_by_its_time() {
    let expected = "cluster.yml is older than the inventory that the swarm follows; root@desk applied /c.yml on \
                    2026-12-08 at 10:05 UTC (made n2 a manager, added the manager n3)";
    for (computer, sum, saved) in [("laptop", "old", 9), ("laptop", "unseen", 2), ("desk", "old", 1)] {
        let mut world = world(computer, sum, saved);
        assert_eq!(message(&world), expected);
        world.choices.trust_inventory = true;
        assert_eq!(message(&world), "");
    }
}

#[test]
fn the_newest_file_and_edits_pass_on_every_computer() {
    for (computer, sum, saved) in [("laptop", "new", 1), ("laptop", "unseen", 9), ("desk", "old", 9)] {
        assert_eq!(message(&world(computer, sum, saved)), "");
    }
}

#[test]
fn only_a_file_that_has_named_a_working_manager_removes_it() {
    assert_eq!(message(&without_n3(world("desk", "unseen", 9))), "");
    assert!(message(&without_n3(world("desk", "old", 9))).contains("is older"));
    let edited = without_n3(world("laptop", "unseen", 9));
    let without_label = edited.clone().options(|cluster| drop(cluster.labels.remove(REVISIONS_LABEL)));
    assert_eq!(message(&know(edited.clone(), "id-n3", |record| *record = down(record.clone()))), "");
    for mut world in [edited, without_label] {
        assert!(message(&world).contains("has never named the manager n3"));
        world.history.nodes.insert("n3".into());
        assert_eq!(message(&world), "");
    }
}

#[test]
fn only_its_own_file_renames_a_swarm_without_adopt() {
    let [own, mut other] = ["desk", "laptop"].map(|computer| {
        let mut world = world(computer, "unseen", 9);
        world.inventory.name = "house".into();
        world
    });
    assert_eq!(message(&own), "");
    assert!(message(&other).contains("belongs to the inventory home"));
    other.choices.adopt = Some("c1".into());
    assert_eq!(message(&other), "");
}

#[test]
fn a_revision_is_added_once_with_its_changes() {
    let world = without_n3(world("desk", "unseen", 9));
    let add = |label: &str| {
        let revisions: Revisions = serde_json::from_str(label).unwrap();
        revisions.label_after(&world.inventory, world.history.file.as_ref().unwrap(), "root", day(9))
    };
    let label = add(LABEL).unwrap();
    assert!(label.contains(r#"["made n2 a worker","took out n3"]"#), "{label}");
    assert_eq!(add(&label), None);
}
