use super::*;
use crate::restore::{Restore, plan, routes};
use crate::restored;
use crate::snapshots::Listed;

fn planned(catalog: &Catalog, wanted: &Restore) -> Plan {
    let image = Some("db:16".to_owned());
    let snapshot = Listed {
        id: "a".repeat(64),
        time: jiff::ZonedDateTime::default(),
        image,
        repository: None,
        top: "/_data".to_owned(),
        contents: None,
        generation: None,
    };
    let chosen = routes(catalog, wanted).into_iter().map(|route| Ok((route?, snapshot.clone())));
    plan(catalog, wanted, chosen.collect())
}

fn data() -> Restore {
    Restore { volumes: vec!["data".to_owned()], ..Restore::default() }
}

/// A node with data of its own begins no generation.
const OWN: &str = "n2=restoring, stopped on n2, swap data, n2=here, await db, copy data on n2";
const SWAP: &str = "n2=restoring, stopped on n2, swap data, begin on n2, n2=here, await db, copy data on n2";

#[test]
fn a_service_stops_only_when_the_backup_is_beside_its_volume() {
    assert_eq!(steps(&planned(&database(), &data())), format!("fetch data n2>n2, n2=here, pin db, {SWAP}"));
    let killed = database().pinned().stopped().label("n2", "restoring");
    for wanted in [data(), Restore::default()] {
        assert_eq!(steps(&planned(&killed, &wanted)), format!("fetch data n2>n2, {SWAP}"));
    }
}

#[test]
fn a_second_volume_stops_nothing_and_replaces_nothing() {
    let wanted = Restore { into: Some("look".to_owned()), ..data() };
    assert_eq!(steps(&planned(&database(), &wanted)), "fetch look n2>n2, swap look");
    assert_refused(&planned(&database().has("n2", "look"), &wanted), "n2 has a volume look already");
}

#[test]
fn the_volume_of_a_lost_node_comes_back_on_another_one() {
    let lost = database().pinned().label("n2", "here").off("n2");
    assert_refused(&planned(&lost, &data()), "choose another node with `--on`");
    assert_refused(&planned(&lost, &Restore::default()), "skep node replace n2 HOST");
    let moved = "fetch data n2>n3, n2=, n3=restoring, stopped on n3, swap data, begin on n3, n3=here, await db, copy data on n3";
    for wanted in [data(), Restore::default()] {
        assert_eq!(steps(&planned(&lost, &Restore { on: Some("n3".into()), ..wanted })), moved);
    }
}

#[test]
fn the_backup_of_a_volume_that_has_started_empty_is_not_taken_for_the_lost_one() {
    let again = database().off("n2").has("n1", "data").runs("db", "n1").backup("n1", "data", Presence::Here);
    assert_refused(&planned(&again, &data()), "n1 and n2 have backups of data");
    let steps = steps(&planned(&again, &Restore { of: Some("n2".into()), ..data() }));
    assert!(steps.starts_with("fetch data n2>n1, n1=here, pin db, n1=restoring"), "{steps}");
}

#[test]
fn all_means_what_is_lost_and_not_what_was_removed_or_has_moved() {
    let catalog = database().backup("n1", "removed", Presence::Gone).backup("n1", "data", Presence::Awaited);
    let catalog = catalog.label("n2", "here");
    assert_eq!(steps(&planned(&catalog, &Restore::default())), "");
    let catalog = catalog.backup("n3", "photos", Presence::Awaited);
    assert!(steps(&planned(&catalog, &Restore::default())).starts_with("fetch photos n3>n3"));
}

#[test]
fn a_service_for_several_nodes_must_be_stopped_by_the_user() {
    let spread = || database().has("n1", "data").runs("db", "n1");
    let wanted = Restore { on: Some("n2".into()), ..data() };
    assert_refused(&planned(&spread(), &wanted), "docker service scale db=0");
    let global = || spread().change(|spec| spec["Mode"] = json!({"Global": {}}));
    assert_refused(&planned(&global(), &wanted), "skep node drain n2");
    let drained =
        global().stopped().runs("db", "n1").node("n2", |it| it["Spec"]["Availability"] = "drain".into());
    assert_eq!(steps(&planned(&drained, &wanted)), "fetch data n2>n2, swap data, copy data on n2");
    let off = spread().stopped().change(|spec| spec["Mode"]["Replicated"]["Replicas"] = 0.into());
    assert_eq!(steps(&planned(&off, &wanted)), "fetch data n2>n2, swap data, begin on n2, copy data on n2");
}

#[test]
fn a_global_service_keeps_its_other_labelled_nodes_also_after_a_kill() {
    let global = database().has("n1", "data").pinned().change(|spec| spec["Mode"] = json!({"Global": {}}));
    let global = global.runs("db", "n1").label("n1", "here");
    let killed = global.clone().label("n2", "restoring").backup("n1", "data", Presence::Here);
    assert_eq!(steps(&planned(&killed, &Restore::default())), format!("fetch data n2>n2, {OWN}"));
    let both = global.clone().label("n2", "here").backup("n1", "data", Presence::Here);
    let own = steps(&planned(&both, &Restore { on: Some("n1".into()), ..data() }));
    assert!(own.starts_with("fetch data n1>n1"), "{own}");
    for value in ["here", "restoring"] {
        let plan = planned(&global.clone().label("n2", value), &Restore { on: Some("n2".into()), ..data() });
        assert_eq!(steps(&plan), format!("fetch data n2>n2, {OWN}"));
    }
}

#[test]
fn another_image_and_a_volume_that_stays_are_named() {
    assert_eq!(planned(&database(), &data()).warnings, []);
    let changed = database().has("n2", "wal").change(|spec| {
        let container = &mut spec["TaskTemplate"]["ContainerSpec"];
        container["Image"] = "db:17".into();
        container["Mounts"].as_array_mut().unwrap().push(json!({"Type": "volume", "Source": "wal"}));
    });
    let warnings: Vec<_> = planned(&changed, &data()).warnings.into_iter().map(|it| it.message).collect();
    let image = "db runs db:17, but db:16 has written this backup of data";
    assert_eq!(warnings, [image, "db also uses wal, which is not restored"]);
}

#[test]
fn a_restored_swarm_follows_the_volumes_and_not_its_old_labels() {
    let house =
        || swarm().has("n2", "data").service("db", &["data"]).backup("n2", "data", Presence::Restored);
    let follow = |catalog: Catalog| steps(&restored::plan(&catalog, &"n1".into()));
    assert_eq!(follow(house()), "begin on n2, n2=here, pin db");
    assert_eq!(follow(house().pinned().label("n1", "here")), "n1=, begin on n2, n2=here");
    assert_eq!(follow(house().pinned().label("n2", "here")), "");
    assert_eq!(follow(house().backup("n3", "data", Presence::Restored)), "", "each node has its own");
}

#[test]
fn without_a_backup_the_files_that_are_there_are_not_given_up() {
    let mut catalog = database().pinned().label("n2", "here");
    catalog.states.clear();
    let help = planned(&catalog, &data()).refusals[0].help();
    assert_eq!(help, "its files are on n2; `skep volume backup data` makes its first backup");
}
