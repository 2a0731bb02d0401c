//! The comparison alone, with no forecast behind it: the plan has said that `web` moves from n2 to n3.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use skep_docker::{Availability, SwarmSnapshot, read_all};

use crate::promises::Fate;
use crate::{Comparison, Expectations, Moment, Next};

fn swarm(template: &Value, tasks: &[Value]) -> SwarmSnapshot {
    let member = |id| json!({"ID": id, "Spec": {"Availability": "active", "Labels": {"skep.node": id}}, "Status": {"State": "ready"}});
    let spec = json!({"Name": "web", "Mode": {"Replicated": {"Replicas": 1}}, "TaskTemplate": template});
    let mut tasks = tasks.to_vec();
    tasks.iter_mut().for_each(|task| task["Spec"] = template.clone());
    SwarmSnapshot {
        services: vec![json!({"ID": "web", "Spec": spec}).into()],
        members: read_all(["n2", "n3"].map(member).to_vec()),
        tasks: read_all(tasks),
        at: "2026-01-01T00:01:00Z".parse().unwrap(),
        ..SwarmSnapshot::default()
    }
}

/// `states` is the desired state, the real one, and an error if it has one.
fn task(number: u8, node: &str, states: &str) -> Value {
    let mut words = states.splitn(3, ' ');
    json!({
        "ID": number.to_string(), "ServiceID": "web", "Slot": 1, "NodeID": node, "CreatedAt": format!("2026-01-01T00:00:0{number}Z"),
        "DesiredState": words.next(), "Status": {"State": words.next(), "Err": words.next()},
    })
}

/// What happens, and in which second, if the swarm stays as it is in `after`. A cure changes nothing here.
fn story(fate: Fate, template: &Value, restarted: &[&str], after: &[Value]) -> String {
    let expected = Expectations { fates: [("web".to_owned(), fate)].into(), ..Expectations::default() };
    let promises = expected.promises(&swarm(template, &[task(1, "n2", "running running")]));
    let restarted: BTreeSet<_> = restarted.iter().map(|&node| node.into()).collect();
    let mut comparison = Comparison::new(&promises, Moment::AllAreBack, &restarted);
    let mut story = String::new();
    for second in 0..1000 {
        match comparison.judge(&swarm(template, after), Duration::from_secs(second)) {
            Next::Wait(_) => {}
            Next::Cure(_, cure) => story += &format!("{second}: {cure:?}; "),
            Next::Over(differences) => {
                let end = differences.first().map_or("kept", |difference| &difference.finding.message);
                return format!(
                    "{story}{second}: {}",
                    end.trim_start_matches("web: it ran before this run, and ")
                );
            }
        }
    }
    panic!("the comparison does not end");
}

fn moved(template: &Value, successors: &[Value]) -> String {
    story(Fate::Replaced, template, &[], &[&[task(1, "n2", "shutdown shutdown")], successors].concat())
}

#[test]
fn a_successor_counts_after_one_second_and_an_old_task_at_once() {
    assert_eq!(moved(&json!({}), &[task(2, "n3", "running running")]), "1: kept");
    assert_eq!(story(Fate::Untouched, &json!({}), &[], &[task(1, "n2", "running running")]), "0: kept");
}

#[test]
fn a_successor_that_an_earlier_comparison_has_watched_is_not_watched_again() {
    let expected =
        Expectations { fates: [("web".to_owned(), Fate::Replaced)].into(), ..Expectations::default() };
    let promises = expected.promises(&swarm(&json!({}), &[task(1, "n2", "running running")]));
    let mut slow = task(2, "n3", "running running");
    slow["Status"]["Timestamp"] = "2026-01-01T00:00:59Z".into();
    let after = swarm(&json!({}), &[task(1, "n2", "shutdown shutdown"), slow]);
    let no_nodes = BTreeSet::new();
    for (watched_task, seconds, is_over) in [("2", 6, true), ("2", 5, false), ("1", 6, false)] {
        let watched = [(watched_task.to_owned(), Duration::from_secs(seconds))].into();
        let mut comparison =
            Comparison::new(&promises, Moment::AllAreBack, &no_nodes).having_watched(watched);
        assert_eq!(comparison.judge(&after, Duration::ZERO) == Next::Over(Vec::new()), is_over);
    }
}

#[test]
fn a_successor_that_was_slow_to_start_must_run_as_long() {
    for (running_since, story) in [("05", "3: kept"), ("59", "6: kept")] {
        let mut slow = task(2, "n3", "running running");
        slow["Status"]["Timestamp"] = format!("2026-01-01T00:00:{running_since}Z").into();
        assert_eq!(moved(&json!({}), &[slow]), story);
    }
}

#[test]
fn a_global_service_needs_its_task_on_each_node_that_had_one() {
    let global = |tasks: &[Value]| {
        let mut swarm = swarm(&json!({}), tasks);
        swarm.services[0].edit(|json| json["Spec"]["Mode"] = json!({"Global": {}}));
        swarm
    };
    let expected =
        Expectations { fates: [("web".to_owned(), Fate::Replaced)].into(), ..Expectations::default() };
    let promises = expected.promises(&global(&[task(1, "n2", "running running")]));
    let no_nodes = BTreeSet::new();
    for (on_n2, on_n3, is_over) in [("starting", "running", false), ("running", "starting", true)] {
        let after = global(&[
            task(1, "n2", "shutdown shutdown"),
            task(2, "n3", &format!("running {on_n3}")),
            task(3, "n2", &format!("running {on_n2}")),
        ]);
        let mut comparison = Comparison::new(&promises, Moment::AllAreBack, &no_nodes);
        comparison.judge(&after, Duration::ZERO);
        assert_eq!(comparison.judge(&after, Duration::from_secs(9)) == Next::Over(Vec::new()), is_over);
    }
}

#[test]
fn a_global_service_may_go_on_failing_on_one_node_while_another_is_drained() {
    let global = |tasks: &[Value]| {
        let mut swarm = swarm(&json!({}), tasks);
        swarm.services[0].edit(|json| json["Spec"]["Mode"] = json!({"Global": {}}));
        swarm
    };
    let rejected = task(2, "n3", "running rejected no network");
    let expected =
        Expectations { fates: [("web".to_owned(), Fate::Replaced)].into(), ..Expectations::default() };
    let promises = expected.promises(&global(&[task(1, "n2", "running running"), rejected.clone()]));
    let mut after = global(&[task(1, "n2", "shutdown shutdown"), rejected]);
    after.members[0].set_availability(Availability::Drain);
    let no_nodes = BTreeSet::new();
    let mut comparison = Comparison::new(&promises, Moment::NodeIsAway, &no_nodes);
    assert_eq!(comparison.judge(&after, Duration::ZERO), Next::Over(Vec::new()));
}

#[test]
fn a_task_without_a_successor_is_cured_once() {
    for policy in [json!({"Condition": "none"}), json!({"MaxAttempts": 3})] {
        assert_eq!(
            moved(&json!({"RestartPolicy": policy}), &[]),
            "1: ForcedUpdate; 12: now has 0/1 running: its task was stopped; its `restart_policy` allows no new task now"
        );
    }
}

#[test]
fn an_update_gets_the_time_to_reach_a_replica_without_a_task() {
    let template = json!({"RestartPolicy": {"Condition": "none"}});
    let expected =
        Expectations { fates: [("web".to_owned(), Fate::Replaced)].into(), ..Expectations::default() };
    let promises = expected.promises(&swarm(&template, &[task(1, "n2", "running running")]));
    let mut after = swarm(&template, &[task(1, "n2", "shutdown shutdown")]);
    after.services[0].edit(|json| json["UpdateStatus"] = json!({"State": "updating"}));
    let restarted = BTreeSet::new();
    let mut comparison = Comparison::new(&promises, Moment::AllAreBack, &restarted);
    for second in [0, 2, 60, 300] {
        assert_eq!(comparison.judge(&after, Duration::from_secs(second)), Next::Wait(vec!["web".to_owned()]));
    }
}

#[test]
fn a_service_that_the_plan_has_not_named_is_only_reported() {
    let never = json!({"RestartPolicy": {"Condition": "none"}});
    let story = story(Fate::Untouched, &never, &[], &[task(1, "n2", "shutdown failed boom")]);
    assert_eq!(story, "10: now has 0/1 running: boom");
}

#[test]
fn a_service_that_waits_keeps_a_task_for_later() {
    let stopped = task(1, "n2", "shutdown shutdown");
    let waiting = [stopped.clone(), task(2, "", "running pending no suitable node")];
    assert_eq!(story(Fate::Waits, &json!({}), &[], &waiting), "0: kept");
    let never = json!({"RestartPolicy": {"Condition": "none"}});
    assert_eq!(story(Fate::Waits, &never, &[], &[stopped]), "1: WaitingTask; 2: kept");
}

#[test]
fn a_server_that_has_ended_with_its_engine_has_not_finished() {
    let on_failure = json!({"RestartPolicy": {"Condition": "on-failure"}});
    let ended = [task(1, "n2", "shutdown complete")];
    assert!(
        story(Fate::Replaced, &on_failure, &["n2"], &ended)
            .starts_with("1: ForcedUpdate; 12: its `restart_policy`")
    );
    assert_eq!(story(Fate::Untouched, &on_failure, &[], &ended), "0: kept");

    let daily = json!({"RestartPolicy": {"Delay": 86_400_000_000_000_u64}});
    let delayed = [task(1, "n2", "shutdown failed exit (143)"), task(2, "n2", "ready ready")];
    assert!(story(Fate::Replaced, &daily, &["n2"], &delayed).starts_with("1: ForcedUpdate"));
}

#[test]
fn the_old_task_of_a_restarted_engine_does_not_count_at_once() {
    assert_eq!(story(Fate::Replaced, &json!({}), &["n2"], &[task(1, "n2", "running running")]), "15: kept");
}

#[test]
fn each_filter_of_the_scheduler_is_a_difference() {
    for filter in ["insufficient resources", "host-mode port already in use", "max replicas per node"] {
        let pending = task(2, "", &format!("running pending no suitable node ({filter})"));
        assert_eq!(
            moved(&json!({}), &[pending]),
            format!("10: now has 0/1 running: no suitable node ({filter})")
        );
    }
}

#[test]
fn a_missing_image_gets_the_login_of_today() {
    let tries = [task(2, "n3", "shutdown rejected No such image: web"), task(3, "n3", "ready preparing")];
    assert!(moved(&json!({}), &tries).starts_with("1: Login; 47: now has 0/1 running: No such image"));
}

#[test]
fn a_task_away_from_its_files_is_a_difference() {
    let template =
        json!({"ContainerSpec": {"Mounts": [{"Type": "volume", "Source": "web_data", "Target": "/data"}]}});
    assert_eq!(
        moved(&template, &[task(2, "n3", "running running")]),
        "0: web: it runs on n3 now, without its files in web_data, which are on n2"
    );
}

#[test]
fn a_node_gets_two_reports_to_name_a_plugin_that_has_restarted() {
    let pending = task(2, "n3", "running pending missing plugin on 1 node");
    assert_eq!(moved(&json!({}), &[pending]), "45: now has 0/1 running: missing plugin on 1 node");
}

#[test]
fn a_task_that_its_engine_has_killed_needs_a_successor() {
    let killed = task(1, "n2", "shutdown failed non-zero exit (137)");
    let replaced = [killed.clone(), task(2, "n2", "running running")];
    assert_eq!(story(Fate::Replaced, &json!({}), &["n2"], &replaced), "1: kept");
    let never = json!({"RestartPolicy": {"Condition": "none"}});
    assert!(story(Fate::Replaced, &never, &["n2"], &[killed]).starts_with("1: ForcedUpdate"));
}

#[test]
fn a_successor_that_waits_in_the_wrapper_does_not_count() {
    let story = moved(&json!({}), &[task(2, "n3", "running starting")]);
    assert!(story.starts_with("600: now has 0/1 running"), "{story}");
}
