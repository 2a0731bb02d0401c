//! First labels, the listing, the volumes that stay behind, and the start of services.

use std::collections::BTreeSet;
use std::time::Duration;

use super::*;
use crate::copies::Measure;
use crate::left_behind::{Departure, warnings};
use crate::listing::{RowState, rows};
use crate::{Start, StartWatch, new_pins};

/// The node that gets the label of `data`, or the problem.
fn first(catalog: &Catalog) -> String {
    let specs = [database().pinned().swarm.services[0].spec().clone()];
    let silent: Vec<_> = catalog.states.keys().filter(|node| !catalog.answers(node)).cloned().collect();
    // Only the names of the volumes are known.
    let catalog =
        Catalog { swarm: catalog.swarm.clone(), volumes: catalog.volumes.clone(), ..Catalog::default() };
    let new_pins::NewPins { labels, mut problems, undecided, .. } =
        new_pins::plan(&BTreeSet::from(["data".to_owned()]), &specs, &catalog, &silent);
    problems.extend(undecided.into_iter().map(|(_, question)| question));
    labels.into_iter().map(|label| label.node).chain(problems.into_iter().map(|it| it.message)).collect()
}

#[test]
fn a_first_deployment_finds_the_data_and_never_guesses() {
    assert_eq!(first(&swarm()), "n1");
    assert_eq!(
        first(&swarm().node("n1", |it| it["Spec"]["Labels"]["skep.volume.other"] = "here".into())),
        "n2"
    );
    assert_eq!(first(&swarm().has("n3", "data")), "n3");
    assert_eq!(first(&database().off("n3")), "n2");
    assert_eq!(first(&database().has("n1", "data")), "n1 and n2 have a volume data");
    assert_eq!(first(&swarm().has("n1", "data").has("n3", "data")), "n1 and n3 have a volume data");
    assert!(first(&swarm().off("n3")).ends_with("and n3 may have its data"));
    assert_eq!(
        first(&swarm().service("db", &["data"])),
        "a service uses the volume data, but no node has it"
    );
}

#[test]
fn empty_copies_need_no_choice_unless_the_volume_has_had_data() {
    let problems = |mut catalog: Catalog, files| {
        for node in ["n1", "n3"] {
            catalog = catalog.has(node, "data");
            catalog.measures.insert((node.into(), "data".into()), Measure { files, ..Measure::default() });
        }
        let specs = [database().pinned().swarm.services[0].spec().clone()];
        let found = new_pins::plan(&BTreeSet::from(["data".to_owned()]), &specs, &catalog, &[]);
        assert_eq!(found.labels.len() + found.problems.len(), 1);
        found.problems.len()
    };
    assert_eq!(problems(swarm(), 0), 0);
    assert_eq!(problems(swarm(), 1), 1);
    assert_eq!(problems(swarm().backup("n2", "data", Presence::Gone), 0), 1);
}

#[test]
fn the_listing_knows_old_copies_and_lost_nodes() {
    let catalog = database().label("n2", "here").has("n1", "data").backup("n1", "gone", Presence::Gone);
    let catalog =
        catalog.backup("n3", "photos", Presence::Here).backup("n3", "data", Presence::Gone).off("n3");
    let states: Vec<_> = rows(&catalog).iter().map(|row| row.state).collect();
    assert_eq!(states, [RowState::OldCopy, RowState::Removed, RowState::Current, RowState::NodeOff]);
}

#[test]
fn volumes_that_stay_behind_are_named_with_their_backups_and_a_command() {
    let warned = |catalog: &Catalog, departure| {
        let all = warnings(catalog, &["n2".into(), "n3".into()], departure);
        all.iter().map(|it| format!("{}; {}", it.message, it.help())).collect::<String>()
    };
    let catalog = database().has("n2", "new");
    assert_eq!(
        warned(&catalog, Departure::Drain),
        "these volumes stay on n2: data (backup 5 h old), new (no backup); to take each along, stop here and run \
         `skep volume move data n1`"
    );
    assert!(warned(&catalog, Departure::Shutdown).ends_with("`skep volume backup` copies them now"));
    assert!(
        warned(&catalog.off("n2"), Departure::Removal)
            .contains("`skep volume restore --all --of n2 --on n1`")
    );
    assert_eq!(warned(&swarm(), Departure::Drain), "");
}

#[test]
fn a_service_counts_as_back_once_one_task_has_run_for_a_while() {
    let (node, after) = ("n2".into(), Duration::from_secs);
    let mut watch = StartWatch::new("db", &node);
    let (none, mut runs) = (database().stopped().swarm, database().swarm);
    runs.tasks[0].edit(|task| task["Spec"] = runs.services[0].spec().template().0.clone());
    runs.at = jiff::Timestamp::MAX;
    let checking = Start::Waits("checking that it keeps running".to_owned());
    assert_eq!(watch.look(&none, after(0)), Start::Waits("no task".to_owned()));
    assert_eq!(watch.look(&none, after(5)), Start::NeedsRestart);
    assert_eq!(watch.look(&runs, after(6)), checking);
    runs.tasks[0].edit(|json| json["ID"] = "second".into());
    assert_eq!(watch.look(&runs, after(11)), checking);
    assert_eq!(watch.look(&runs, after(16)), Start::Runs);

    let mut slow = runs.clone();
    slow.services[0].edit(|json| json["Spec"]["UpdateConfig"]["Monitor"] = 60_000_000_000_u64.into());
    let mut patient = StartWatch::new("db", &node);
    let states = [0, 59, 60].map(|at| patient.look(&slow, after(at)));
    assert_eq!(states, [checking.clone(), checking, Start::Runs], "`update_config.monitor` counts");

    let failed = |id| {
        let status = json!({"State": "failed", "Err": "no"});
        json!({"ID": id, "ServiceID": "db", "NodeID": "n2", "Spec": runs.tasks[0].json()["Spec"], "Status": status})
    };
    runs.tasks = ["a", "b", "c"].map(failed).map(Into::into).into();
    assert!(matches!(watch.look(&runs, after(20)), Start::Fails(_)));
}

#[test]
fn a_service_whose_next_task_waits_for_a_long_delay_is_restarted_once() {
    let policy = json!({"Delay": 30_000_000_000_u64});
    let mut swarm = database().change(|spec| spec["TaskTemplate"]["RestartPolicy"] = policy).swarm;
    let task = |(id, state): (&str, &str)| {
        let spec = &swarm.services[0].spec().template().0;
        let status = json!({"State": state, "Timestamp": "1970-01-01T00:00:00Z"});
        json!({"ID": id, "ServiceID": "db", "NodeID": "n2", "Slot": 1, "Spec": spec, "DesiredState": state, "Status": status})
    };
    swarm.tasks = [("a", "shutdown"), ("b", "ready")].map(task).map(Into::into).into();
    swarm.at = jiff::Timestamp::MAX;
    let node = "n2".into();
    let mut watch = StartWatch::new("db", &node);
    assert_eq!(watch.look(&swarm, Duration::ZERO), Start::NeedsRestart);
    assert_ne!(watch.look(&swarm, Duration::from_secs(1)), Start::NeedsRestart);
}

#[test]
fn a_stopped_update_whose_task_was_rejected_does_not_run() {
    let (node, mut swarm) = ("n2".into(), database().swarm);
    swarm.services[0].edit(|json| json["UpdateStatus"] = json!({"State": "paused"}));
    swarm.tasks[0].edit(|task| task["Spec"] = swarm.services[0].spec().template().0.clone());
    swarm.tasks[0]
        .edit(|json| json["Status"] = json!({"State": "rejected", "Err": "bind source path does not exist"}));
    for desired in ["ready", "shutdown"] {
        swarm.tasks[0].edit(|json| json["DesiredState"] = desired.into());
        let mut watch = StartWatch::new("db", &node);
        let states = [0, 5, 10, 20].map(|at| watch.look(&swarm, Duration::from_secs(at)));
        assert!(!states.contains(&Start::Runs), "{desired}: {states:?}");
    }
}

#[test]
fn only_the_target_knows_whether_a_backup_exists() {
    let removal = |catalog: &Catalog| warnings(catalog, &["n2".into()], Departure::Removal).remove(0).message;
    let fault = skep_agent::host::Fault::new("the target", "it does not answer");
    let mut catalog = database().label("n2", "here");
    catalog.held.insert("n2".to_owned(), Ok(Vec::new()));
    assert!(removal(&catalog).ends_with("data (no backup)"));
    assert!(crate::vanished::warning(&catalog).is_some());

    catalog.held.insert("n2".to_owned(), Err(fault.clone()));
    assert!(removal(&catalog).ends_with("data (backup 5 h old, but the target cannot be read)"));

    let mut catalog = catalog.off("n2");
    catalog.states.remove(&"n2".into());
    catalog.repositories = crate::Repositories::Failed(fault);
    assert!(removal(&catalog).ends_with("data (backup unknown: the target cannot be read)"));
}
