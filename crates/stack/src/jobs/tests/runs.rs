//! Single runs that meet trouble.

use super::{Model, time};
use crate::ledger::fingerprint;

/// A job of each hour, half a minute after its first time.
fn due() -> Model {
    let mut model = Model::new("@hourly", "UTC");
    model.settle();
    assert_eq!(model.ask(|job| job.health().summary()), "no run yet; next run Fri 1 Jan 00:00 UTC");
    model.wait(1);
    model
}

fn running() -> Model {
    let mut model = due();
    model.settle();
    model
}

#[test]
fn another_manager_carries_on_after_any_step() {
    for steps in 0..5 {
        let mut model = due();
        for _ in 0..steps {
            model.step();
            model.end_task("complete");
        }
        model.wait(2);
        model.settle();
        model.end_task("complete");
        model.settle();
        assert_eq!((model.starts.len(), model.finding()), (1, String::new()), "after {steps} steps");
        assert_eq!(model.task, None);
    }
}

#[test]
fn the_times_during_a_run_are_left_out() {
    let mut model = running();
    model.wait(130);
    model.settle();
    assert_eq!(model.finding(), "");
    model.end_task("complete");
    model.settle();
    assert_eq!(model.ask(|job| job.health().summary()), "succeeded 0 s ago; next run Fri 1 Jan 03:00 UTC");
    assert_eq!(model.starts.len(), 1);
}

#[test]
fn each_bad_end_is_reported_and_not_repeated() {
    type Trouble = fn(&mut Model);
    let lose_node = |model: &mut Model| {
        model.node["Status"]["State"] = "down".into();
        model.end_task("running");
    };
    let cases: [(Trouble, _); 5] = [
        (|model| model.end_task("failed"), "has failed on n1: non-zero exit (3)"),
        (|model| model.end_task("shutdown"), "was stopped on n1, as by a drain or a move of its data"),
        (|model| model.wait(181), "has reached its time limit of 3 h on n1"),
        (|model| model.scale(1, 0), "was stopped by a change of the service"),
        (lose_node, "has no result: n1 went down"),
    ];
    for (trouble, words) in cases {
        let mut model = running();
        trouble(&mut model);
        model.settle();
        assert_eq!(model.finding(), format!("t_job: its run of Fri 1 Jan 00:00 UTC {words}"));
        assert_eq!((model.starts.len(), model.task), (1, None));
    }
}

#[test]
fn a_run_that_a_power_cut_has_ended_does_not_hide_the_times_of_the_outage() {
    let mut model = running();
    model.wait(130);
    model.end_task("failed");
    model.task.as_mut().unwrap()["Status"]["ContainerStatus"]["ExitCode"] = 255.into();
    model.settle();
    assert_eq!(model.starts.len(), 2);
}

#[test]
fn a_run_waits_for_its_node_and_is_overdue_meanwhile() {
    let mut model = due();
    model.node["Spec"]["Availability"] = "drain".into();
    model.settle();
    assert_eq!(model.finding(), "");
    model.wait(200);
    model.settle();
    assert!(
        model.finding().ends_with("00:00 UTC is overdue: n1 takes no tasks until `skep node activate n1`")
    );
    model.node["Spec"]["Availability"] = "active".into();
    assert!(model.finding().ends_with("`skep serve` has not started it"));
    model.settle();
    assert_eq!(model.starts, [model.now]);
}

#[test]
fn a_clock_that_goes_back_repeats_no_run_and_a_wrong_year_stops_none() {
    let mut model = running();
    model.end_task("complete");
    model.settle();
    model.wait(-90);
    model.settle();
    assert_eq!(model.ask(|job| job.due()), Some(time("2027-01-01T01:00Z")));
    model.now = time("2026-01-01T00:30Z");
    model.settle();
    assert_eq!(model.ask(|job| job.due()), Some(time("2026-01-01T01:00Z")));
}

#[test]
fn a_run_is_neither_a_change_nor_a_version() {
    let resting = due().swarm().services.remove(0);
    let running = running().swarm().services.remove(0);
    assert_eq!(fingerprint(&resting), fingerprint(&running));
    assert_eq!((resting.spec(), running.previous()), (running.spec(), None));
}

#[test]
fn version_1_is_read_whole_and_a_newer_record_stays() {
    let stored = include_str!("../../../../../tests/fixtures/serve/job-v1.json").trim();
    let mut model = Model { record: Some(stored.to_owned()), ..due() };
    let json = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
    assert_eq!(json(&model.ask(|job| job.record.label())), json(stored));
    assert!(model.finding().ends_with("non-zero exit (3)\n| disk full"));
    model.record = Some(stored.replace(r#""version":1"#, r#""version":2"#));
    assert!(!model.step() && model.finding().contains("newer skep"));
}

#[test]
fn a_job_that_was_switched_off_gets_no_late_run() {
    let mut model = due();
    for (tasks, outlook) in [("0", "switched off by `replicas: 0`"), ("1", "next run Fri 1 Jan 04:00 UTC")] {
        model.service["Spec"]["Labels"][skep_docker::JOB_TASKS] = tasks.into();
        model.scale(0, 0);
        model.settle();
        assert_eq!(model.ask(|job| job.outlook()), outlook);
        model.wait(200);
    }
    assert_eq!(model.starts, []);
}
