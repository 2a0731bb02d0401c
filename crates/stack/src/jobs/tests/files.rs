//! The labels in compose files.

use jiff::tz::TimeZone;
use proptest::prelude::*;
use serde_json::json;
use skep_docker::SwarmSnapshot;
use skep_inventory::Inventory;

use super::{stack, time};
use crate::jobs::schedule::Schedule;
use crate::jobs::{add_next_runs, complete, cronjob, runs_now};
use crate::plan::{Options, StackPlan, plan};

fn inventory(rest: &str) -> Inventory {
    let file = tempfile::NamedTempFile::new().unwrap();
    let node = "{address: 192.0.2.1, role: manager, first_login: {time_zone: Asia/Tokyo}}";
    std::fs::write(&file, format!("name: t\nnodes: {{n1: {node}}}\n{rest}")).unwrap();
    skep_inventory::load(file.path()).unwrap().inventory
}

fn next_run(stack: &crate::convert::Stack) -> Option<String> {
    let mut plan = StackPlan::in_new_swarm(stack);
    add_next_runs(&mut plan, stack.services.iter().map(|service| service.spec()), time("2027-01-01T00:00Z"));
    plan.services[0].changes.pop()?.after
}

#[test]
fn a_wrong_label_is_refused_with_its_place() {
    for (label, words) in [
        ("skep.schedule=30 24 * * *", "`24` is wrong; hours go from 0 to 23"),
        ("skep.schedule=30 3 * *", "it needs five fields"),
        ("skep.schedule=0 30 3 * * *", "only five fields"),
        ("skep.schedule=@reboot", "it needs five fields"),
        ("skep.schedule=0 0 30 2 *", "a day that does not exist"),
        ("skep.schedule=*/90 * * * *", "@every 90m"),
        ("skep.schedule=0 22-2 * * *", "a range goes upwards"),
        ("skep.timezone=UTC", "did you mean `skep.time-zone`?"),
        ("skep.time-limit=10", "has no unit"),
        ("skep.time-zone=Berlin", "`Berlin` is not known"),
        ("skep.time-limit=soon", "`soon` is not a time limit"),
    ] {
        let first = if label.starts_with("skep.schedule") { "a=b" } else { "skep.schedule=@Daily" };
        let (_, problems) =
            stack(&format!("mode: replicated-job\n      labels:\n      - {first}\n      - {label}"));
        assert!(problems.contains(words) && problems.contains(":8:"), "{problems}");
    }
    assert!(stack("labels: {skep.schedule: '@daily'}").1.contains("only a job"));
}

#[test]
fn a_job_needs_serve_and_gets_the_time_zone_of_the_inventory() {
    let (mut stack, _) = stack("{mode: replicated-job, labels: {skep.schedule: '30 3 * * *'}}");
    assert_eq!(next_run(&stack).unwrap(), "Fri 1 Jan 03:30 UTC");
    assert!(complete(&mut stack, &inventory(""))[0].message.contains("has no `serve`"));
    assert!(complete(&mut stack, &inventory("serve: {on: n1}")).is_empty());
    assert_eq!(next_run(&stack).unwrap(), "Sat 2 Jan 03:30 JST");
}

#[test]
fn the_labels_of_swarm_cronjob_count_with_serve_and_without_that_program() {
    for (schedule, serve, image, next) in [
        ("0 30 3 * * *", "serve: {on: n1}", "nginx", Some("Sat 2 Jan 03:30 JST")),
        ("CRON_TZ=Europe/Paris 0/15 3 * * ?", "serve: {on: n1}", "nginx", Some("Fri 1 Jan 03:00 CET")),
        ("@daily", "serve: {on: n1}", "localhost/crazymax/swarm-cronjob:1", None),
        ("@daily", "", "nginx", None),
    ] {
        let labels = format!("swarm.cronjob.enable: 'true', swarm.cronjob.schedule: '{schedule}'");
        let (stack, _) = stack(&format!("{{replicas: 0, labels: {{{labels}}}}}"));
        let other = json!({"Spec": {"TaskTemplate": {"ContainerSpec": {"Image": image}}}});
        let swarm = SwarmSnapshot { services: vec![other.into()], ..SwarmSnapshot::default() };
        let inventory = inventory(serve);
        let (stack, warnings) = cronjob::adopted(&stack, &inventory, &swarm, &Options::default());
        assert_eq!((next_run(&stack).as_deref(), warnings), (next, Vec::new()), "{schedule}");
    }
}

#[test]
fn a_job_of_swarm_cronjob_is_named_if_it_gets_another_time_zone() {
    let (stack, _) =
        stack("{replicas: 0, labels: {swarm.cronjob.enable: 'true', swarm.cronjob.schedule: '@daily'}}");
    let warnings = |zone: &str| {
        let container = json!({"Image": "localhost/swarm-cronjob", "Env": [format!("TZ={zone}")]});
        let program = json!({"Spec": {"Mode": {"Replicated": {"Replicas": 0}}, "TaskTemplate": {"ContainerSpec": container}}});
        let services = vec![program.into(), json!({"Spec": stack.services[0].spec().json()}).into()];
        let swarm = SwarmSnapshot { services, ..SwarmSnapshot::default() };
        cronjob::adopted(&stack, &inventory("serve: {on: n1}"), &swarm, &Options::default()).1
    };
    assert_eq!(warnings("Asia/Tokyo"), []);
    assert!(warnings("Europe/Paris")[0].help().contains("`skep.time-zone: Europe/Paris`"));
}

#[test]
fn a_job_that_was_restarted_and_then_gets_a_schedule_does_not_run_now() {
    let mut running =
        stack("{mode: replicated-job, restart_policy: {condition: none}}").0.services[0].spec().clone();
    running.force_update();
    let swarm =
        SwarmSnapshot { services: vec![json!({"Spec": running.json()}).into()], ..SwarmSnapshot::default() };
    let (wanted, _) = stack("{mode: replicated-job, labels: {skep.schedule: '@daily'}}");
    let work =
        plan(&wanted, &swarm, &Default::default(), &Default::default(), &Options::default()).work.remove(0);
    assert!(work.replace && !runs_now(&work.spec));
}

proptest! {
    #[test]
    fn any_text_is_refused_or_has_a_later_time(text in r"((\*|[0-9]{1,2}|[*0-9LW#é,/-]{1,5}) ){5}|@every -?[0-9]{1,20}[smhd]") {
        let now = time("2027-10-31T00:30:00.5Z");
        if let Ok(schedule) = Schedule::read(&text, TimeZone::get("Europe/Berlin").unwrap()) {
            prop_assert!(schedule.next_after(now) > Some(now));
        }
    }
}
