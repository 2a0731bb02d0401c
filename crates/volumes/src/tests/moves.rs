use super::*;
use crate::moves::{Move, give_up, plan};

fn to(node: &str) -> Move {
    Move { volume: "data".to_owned(), of: None, to: node.into(), force: false }
}

const REST: &str = "n2=moving-to-n3, stopped on n2, copy data on n2, fetch data n2>n3, swap data, begin on n3, n3=here, await db, \
                    copy data on n3, remove data on n2, n2=";

#[test]
fn the_old_copy_goes_only_after_the_service_runs_and_has_a_backup() {
    let first = steps(&plan(&database(), &to("n3")));
    assert_eq!(first, format!("copy data on n2, prepare n3, n2=here, pin db, {REST}"));
}

#[test]
fn a_move_that_was_killed_goes_on_from_the_valid_copy() {
    let held = || database().pinned().stopped().has("n3", "data").label("n2", "moving-to-n3");
    assert_eq!(steps(&plan(&held(), &to("n3"))), format!("copy data on n2, prepare n3, {REST}"));
    assert_eq!(steps(&give_up(&held(), &to("n3"))), "begin on n2, n2=here, await db");

    let arrived = held().label("n3", "here");
    assert_eq!(steps(&plan(&arrived, &to("n3"))), "await db, copy data on n3, remove data on n2, n2=");
    assert_eq!(steps(&give_up(&arrived, &to("n3"))), "", "the service may have written on n3");
    assert_refused(&plan(&arrived, &to("n1")), "run `skep volume move data n3` again");
    assert!(steps(&plan(&arrived, &to("n2"))).contains("fetch data n3>n2"));
}

#[test]
fn a_move_to_the_same_node_only_pins_the_service_and_a_second_one_does_nothing() {
    assert_eq!(steps(&plan(&database(), &to("n2"))), "n2=here, pin db");
    let pinned = database().pinned().label("n2", "here");
    assert_eq!(steps(&plan(&pinned, &to("n2"))), "");
    assert_eq!(steps(&plan(&pinned.stopped(), &to("n2"))), "await db");
}

#[test]
fn volumes_that_services_share_move_together() {
    let catalog = swarm().has("n2", "data").has("n2", "wal").has("n2", "archive").has("n2", "other");
    let catalog = catalog.service("db", &["data", "wal"]).service("archiver", &["wal", "archive"]);
    let steps = steps(&plan(&catalog, &to("n3")));
    assert!(
        steps.starts_with("copy data+wal+archive on n2") && steps.contains("await db+archiver"),
        "{steps}"
    );
}

#[test]
fn what_would_lose_data_or_hang_is_refused() {
    let anonymous = || database().with_volume("n2", VolumeKind::Anonymous, "0f", Some("db"));
    let by_hand = |spec: &mut Value| {
        spec["TaskTemplate"]["Placement"]["Constraints"] = json!(["node.labels.skep.node==n2"])
    };
    let availability =
        |node, value: &'static str| database().node(node, |it| it["Spec"]["Availability"] = value.into());
    for (catalog, cause) in [
        (anonymous(), "has files in the anonymous volume"),
        (database().change(by_hand), "replace it by `node.labels.skep.volume.data == here`"),
        (database().change(|spec| spec["Mode"] = json!({"Global": {}})), "is meant for several nodes"),
        (database().change(|spec| spec["Mode"] = json!({"ReplicatedJob": {}})), "is a job"),
        (swarm().with_volume("n2", VolumeKind::Local, "data", None), "skep cannot stop it"),
        (swarm().with_volume("n2", VolumeKind::Elsewhere, "data", None), "is not a named local volume"),
        (availability("n2", "pause"), "n2 is paused"),
        (availability("n3", "drain"), "n3 takes no tasks"),
        (database().label("n2", "here").off("n2"), "skep volume restore data --on n3"),
        (database().label("n2", "restoring"), "the restore of data is not finished"),
        (database().stopped().has("n1", "data"), "n1 and n2 have a volume data"),
        (swarm().has("n1", "web_data"), "did you mean `web_data`?"),
    ] {
        assert_refused(&plan(&catalog, &to("n3")), cause);
    }
    assert!(!plan(&anonymous(), &Move { force: true, ..to("n3") }).is_empty());
    let old = database().label("n2", "here").has("n1", "data");
    assert_refused(&plan(&old, &Move { of: Some("n1".into()), ..to("n3") }), "n1 has an old copy");
}

#[test]
fn a_disk_that_is_not_mounted_is_named_and_its_data_do_not_count_as_lost() {
    use skep_agent::facts::hardware::{DataDisk, DiskState};
    let mut catalog = database().pinned().label("n2", "here");
    let disk = DataDisk { at: "/mnt/disk".into(), is_own: true, state: DiskState::Missing, pool: None };
    catalog.missing_disks.push(crate::catalog::MissingDisk { node: "n2".into(), disk, has_volumes: true });
    catalog.volumes.insert("n2".into(), Vec::new());
    assert_refused(&plan(&catalog, &to("n3")), "the disk for /mnt/disk on n2 is not mounted");
}

#[test]
fn a_stopped_container_of_the_user_is_named_before_it_goes() {
    let mut catalog = database();
    assert_eq!(plan(&catalog, &to("n3")).warnings, []);
    let volumes = catalog.volumes.get_mut(&NodeName::from("n2")).unwrap();
    let data = volumes.iter_mut().find(|volume| volume.name == "data").unwrap();
    data.users.push(Container {
        id: "0f3a".into(),
        image: "mine".into(),
        is_alive: false,
        ..container(None)
    });
    let warnings = plan(&catalog, &to("n3")).warnings;
    assert_eq!(warnings[0].message, "these stopped containers are removed with data on n2: 0f3a (mine)");
}
