//! Tests the state that follows from the services and tasks that a manager reports.

use serde_json::Value;
use serde_json::json;
use skep_docker::SwarmSnapshot;

use super::*;
use crate::health::Assessment;
use crate::tasks::without_passwords;

/// A swarm with one service, at second 1000. n1 is up, and n2 is down.
fn swarm(replicas: u64, update: &str, tasks: &[Value]) -> SwarmSnapshot {
    let node = |id, state| json!({"ID": id, "Spec": {"Availability": "active"}, "Status": {"State": state}, "Description": {"Hostname": id}});
    let spec = json!({"Mode": {"Replicated": {"Replicas": replicas}}, "TaskTemplate": {}});
    SwarmSnapshot {
        services: vec![json!({"Spec": spec, "UpdateStatus": {"State": update}}).into()],
        members: vec![node("n1", "ready").into(), node("n2", "down").into()],
        tasks: skep_docker::read_all(tasks.to_vec()),
        at: jiff::Timestamp::from_second(1000).unwrap(),
        ..SwarmSnapshot::default()
    }
}

/// A task that was made at this second.
fn task(second: i64, slot: u64, state: &str) -> Value {
    let at = jiff::Timestamp::from_second(second).unwrap();
    let (desired, error) = match state {
        "failed" => ("shutdown", Some("task: non-zero exit (3)")),
        "complete" => ("shutdown", None),
        "pending" => ("running", Some("no suitable node")),
        _ => ("running", None),
    };
    json!({"ID": second.to_string(), "Slot": slot, "NodeID": "n1", "Spec": {}, "CreatedAt": at, "DesiredState": desired, "Status": {"State": state, "Err": error, "Timestamp": at}})
}

fn with(mut task: Value, key: &str, value: impl Into<Value>) -> Value {
    task[key] = value.into();
    task
}

fn old(slot: u64) -> Value {
    with(task(0, slot, "running"), "Spec", json!({"ForceUpdate": 9}))
}

fn restarting(mut swarm: SwarmSnapshot, policy: &Value) -> SwarmSnapshot {
    swarm.services[0].edit(|json| json["Spec"]["TaskTemplate"]["RestartPolicy"] = policy.clone());
    swarm.tasks.iter_mut().for_each(|task| task.edit(|json| json["Spec"]["RestartPolicy"] = policy.clone()));
    swarm
}

/// Looks at each of these at its second. Returns the last state as text.
fn watched(sent: Sent, looks: &[(u64, &SwarmSnapshot)]) -> String {
    let mut watcher = ServiceWatcher::new(looks[0].1.services[0].json()["Spec"].clone().into(), sent);
    let states: Vec<_> = looks
        .iter()
        .map(|(at, seen)| watcher.look(&seen.services[0], seen, Duration::from_secs(*at)))
        .collect();
    match states.last().unwrap() {
        State::Underway(_) => "underway".to_owned(),
        State::Resumable => "resumable".to_owned(),
        State::Done(how) => how.clone(),
        State::Failed { cause, .. } => format!("failed: {cause}"),
    }
}

fn health(seen: &SwarmSnapshot) -> (Condition, String) {
    let health = Assessment::of(&seen.services[0], seen).health;
    (health.condition, health.summary())
}

#[test]
fn a_task_that_waits_for_the_port_of_its_predecessor_has_not_failed() {
    let (port, drain) = ("host-mode port already in use on 1 node", "1 node not available for new tasks");
    for (stopped_at, why, has_failed) in [(999, port, false), (900, port, true), (999, drain, true)] {
        let mut pending = task(1000, 1, "pending");
        pending["Status"]["Err"] = format!("no suitable node ({why})").into();
        let stopped = with(task(stopped_at, 1, "shutdown"), "DesiredState", "shutdown");
        let (condition, _) = health(&swarm(1, "updating", &[stopped, pending]));
        assert_eq!(condition == Condition::Failed, has_failed, "{condition:?}");
    }
}

#[test]
fn a_stopping_task_excuses_only_a_lack_of_room() {
    for (why, has_failed) in
        [("insufficient resources on 1 node", false), ("1 node not available for new tasks", true)]
    {
        let mut pending = task(1000, 1, "pending");
        pending["Status"]["Err"] = format!("no suitable node ({why})").into();
        let stopping = with(task(900, 1, "running"), "DesiredState", "shutdown");
        let (condition, _) = health(&swarm(1, "", &[stopping, pending]));
        assert_eq!(condition == Condition::Failed, has_failed, "{condition:?}");
    }
}

#[test]
fn a_task_that_the_scheduler_has_forgotten_needs_a_restart() {
    // One node is down now.
    for (unavailable, is_forgotten) in [("1 node", false), ("2 nodes", true)] {
        let mut pending = task(900, 1, "pending");
        pending["Status"]["Err"] =
            format!("no suitable node ({unavailable} not available for new tasks)").into();
        let seen = swarm(1, "", &[pending]);
        let finding = Assessment::of(&seen.services[0], &seen).finding().unwrap();
        assert_eq!(finding.help().contains("stack restart"), is_forgotten);
        assert_eq!(finding.next.is_some(), is_forgotten);
    }
}

#[test]
fn tasks_that_stay_up_are_done() {
    let up = [task(1, 1, "running"), task(2, 2, "running")];
    for (seen, at, state) in [
        (swarm(2, "", &up), 4, "underway"),
        (swarm(2, "", &up), 5, "2/2 running"),
        (swarm(3, "", &up), 50, "underway"),
        (swarm(2, "updating", &up), 50, "underway"),
        (swarm(0, "", &[]), 0, "0/0 running"),
    ] {
        assert_eq!(watched(Sent::NewTasks, &[(0, &seen), (at, &seen)]), state);
    }
}

#[test]
fn a_task_that_was_replaced_has_to_prove_itself_again() {
    let [first, second] = [1, 2].map(|at| swarm(1, "", &[task(at, 1, "running")]));
    assert_eq!(watched(Sent::NewTasks, &[(0, &first), (5, &second)]), "underway");
    assert_eq!(watched(Sent::NewTasks, &[(0, &first), (5, &second), (10, &second)]), "1/1 running");
}

#[test]
fn old_tasks_have_to_be_gone() {
    assert_eq!(health(&swarm(1, "", &[old(1), task(1, 1, "running")])).0, Condition::Starting);
}

#[test]
fn a_service_between_two_crashes_is_not_well_until_it_outlives_them() {
    let since = |at: i64| {
        swarm(
            1,
            "",
            &[
                task(at - 60, 1, "failed"),
                task(at - 40, 1, "failed"),
                task(at - 20, 1, "failed"),
                task(at, 1, "running"),
            ],
        )
    };
    assert_eq!(health(&since(990)), (Condition::Failed, "0/1 running: non-zero exit (3)".into()));
    assert_eq!(watched(Sent::Settings, &[(0, &since(970))]), "1/1 running");
}

#[test]
fn failures_end_the_wait_with_their_first_cause() {
    let crashes = [1, 2, 3].map(|at| task(at, 1, "failed"));
    for (seen, part) in [
        (swarm(1, "", &crashes), "non-zero exit (3)"),
        (swarm(1, "", &[task(1, 1, "pending")]), "no suitable node"),
        (swarm(1, "paused", &crashes[..1]), "stopped, and nothing runs: non-zero exit (3)"),
        (swarm(2, "rollback_completed", &crashes[..1]), "gone back to the old version: non-zero exit (3)"),
        (
            swarm(1, "updating", &[old(1), with(task(1, 1, "assigned"), "NodeID", "n2")]),
            "n2 went down, so the update hangs",
        ),
    ] {
        let state = watched(Sent::NewTasks, &[(0, &swarm(1, "", &[])), (1, &seen), (11, &seen)]);
        assert!(state.starts_with("failed") && state.contains(part), "{part}: {state}");
    }
    for policy in [json!({"Condition": "none"}), json!({"MaxAttempts": 2})] {
        let seen = restarting(swarm(1, "", &crashes), &policy);
        assert_eq!(watched(Sent::Nothing, &[(0, &seen)]), "failed: non-zero exit (3)");
    }
}

#[test]
fn a_task_without_a_node_names_the_constraint_that_none_meets() {
    let mut seen = swarm(1, "", &[task(1, 1, "pending")]);
    let placement = json!({"Constraints": ["node.labels.skep.node == old"]});
    seen.services[0].edit(|json| json["Spec"]["TaskTemplate"]["Placement"] = placement.clone());
    seen.tasks[0].edit(|json| json["Spec"]["Placement"] = placement);
    assert_eq!(health(&seen).1, "0/1 running: no node meets `node.labels.skep.node == old`");
}

#[test]
fn a_task_may_wait_for_the_port_of_one_that_stops() {
    let mut pending = task(1, 1, "pending");
    pending["Status"]["Err"] = "no suitable node (host-mode port already in use on 1 node)".into();
    let seen = swarm(1, "updating", &[with(old(1), "DesiredState", "shutdown"), pending]);
    assert_eq!(watched(Sent::NewTasks, &[(0, &seen), (90, &seen)]), "underway");
}

#[test]
fn an_update_goes_on_only_if_its_new_tasks_run() {
    for (state, then) in [("running", "resumable"), ("ready", "underway")] {
        let seen = swarm(2, "paused", &[old(2), task(1, 1, "failed"), task(2, 1, state)]);
        assert_eq!(watched(Sent::Nothing, &[(0, &seen), (5, &seen)]), then);
    }
}

#[test]
fn what_ends_by_itself_is_finished() {
    let once = restarting(swarm(1, "paused", &[task(1, 1, "complete")]), &json!({"Condition": "none"}));
    assert_eq!(health(&once).1, "finished, 1 task");
    let hourly = swarm(1, "", &[task(1, 1, "complete"), task(2, 1, "complete"), task(3, 1, "ready")]);
    assert_eq!(health(&hourly).0, Condition::Failed);
    assert_eq!(health(&restarting(hourly, &json!({"Delay": 3_600_000_000_000_u64}))).0, Condition::Finished);
    for (state, condition) in [("running", Condition::Starting), ("complete", Condition::Finished)] {
        let tasks = [(0, 4, "complete"), (1, 4, state), (1, 3, "complete")];
        let mut job =
            swarm(0, "", &tasks.map(|(slot, run, state)| with(task(1, slot, state), "JobIteration", run)));
        job.services[0].edit(|json| json["Spec"]["Mode"] = json!({"ReplicatedJob": {"TotalCompletions": 2}}));
        job.services[0].edit(|json| json["JobStatus"]["JobIteration"] = 4.into());
        assert_eq!(health(&job).0, condition);
    }
}

#[test]
fn a_global_service_needs_the_nodes_that_can_run_it() {
    let mut seen = swarm(0, "", &[task(1, 0, "running"), with(task(2, 0, "running"), "NodeID", "n2")]);
    seen.services[0].edit(|json| json["Spec"]["Mode"] = json!({"Global": {}}));
    assert_eq!(watched(Sent::Nothing, &[(0, &seen)]), "1/1 running; n2 went down");
    seen.services[0].edit(|json| {
        json["Spec"]["TaskTemplate"]["Placement"] = json!({"Platforms": [{"Architecture": "s390x"}]})
    });
    assert_eq!(health(&seen).1, "0/0 running");
}

#[test]
fn somebody_else_may_be_faster() {
    assert!(
        watched(Sent::NewTasks, &[(0, &swarm(1, "", &[])), (1, &swarm(2, "", &[]))])
            .contains("somebody else")
    );
}

#[test]
fn passwords_of_mounts_are_never_told() {
    let told = without_passwords("data: username=me,password=a b=c,vers=3.0: denied, pass=x");
    assert_eq!(told, "data: username=me,password=*** b=c,vers=3.0: denied, pass=***");
    assert_eq!(without_passwords("password=open barley,vers=3.0"), "password=***,vers=3.0");
    assert_eq!(without_passwords("password=open barley: no such device"), "password=***: no such device");
    assert!(without_passwords("password=barley: no such device").ends_with(" no such device"));
}

#[test]
fn old_tasks_count_as_running_but_not_as_progress() {
    let seen = swarm(2, "updating", &[old(1), old(2), task(1, 1, "starting")]);
    assert_eq!(health(&seen), (Condition::Starting, "2/2 running: old tasks are being replaced".into()));
    let mut watcher = ServiceWatcher::new(seen.services[0].json()["Spec"].clone().into(), Sent::NewTasks);
    let state = watcher.look(&seen.services[0], &seen, Duration::ZERO);
    assert!(matches!(state, State::Underway(ServiceHealth { running: 0, .. })), "{state:?}");
    let stuck = swarm(2, "updating", &[old(1), old(2), task(1, 1, "pending")]);
    assert_eq!(health(&stuck).1, "2/2 running: the new version fails: no suitable node");
}

#[test]
fn the_only_node_of_a_task_is_named_if_it_is_drained_or_down() {
    let mut seen = swarm(1, "", &[task(1, 1, "pending")]);
    assert_eq!(health(&seen).1, "0/1 running: no suitable node");
    seen.members[0].edit(|json| json["Spec"]["Availability"] = "drain".into());
    assert_eq!(health(&seen).1, "0/1 running: n1 takes no tasks until `skep node activate n1`");
    assert_eq!(Assessment::of_all(&seen)[0].finding().unwrap().help(), "run `skep node activate n1`");
    seen.members[0].edit(|json| json["Status"]["State"] = "down".into());
    seen.tasks[0].edit(|json| json["NodeID"] = Value::Null);
    assert_eq!(health(&seen).1, "0/1 running: waits for n1, which is down");
}

#[test]
fn a_rollback_has_failed_only_if_its_task_gets_no_node_for_a_while() {
    let mut sent = swarm(1, "updating", &[]);
    sent.services[0].edit(|json| json["Spec"]["TaskTemplate"]["ForceUpdate"] = 9.into());
    let waiting = swarm(1, "rollback_started", &[task(900, 1, "pending")]);
    assert_eq!(watched(Sent::NewTasks, &[(0, &sent), (1, &waiting), (4, &waiting)]), "underway");
    let state = watched(Sent::NewTasks, &[(0, &sent), (1, &waiting), (11, &waiting)]);
    assert!(state.contains("could not go back"), "{state}");
}

#[test]
fn a_rollback_is_seen_also_if_a_busy_swarm_ends_it_as_an_update() {
    let failed = with(task(900, 1, "failed"), "Spec", json!({"ForceUpdate": 9}));
    for (began, is_seen) in [(905, true), (990, false)] {
        let mut seen = swarm(1, "completed", &[failed.clone(), task(began, 1, "running")]);
        seen.services[0].edit(|json| {
            json["UpdateStatus"]["StartedAt"] = json!(jiff::Timestamp::from_second(began).unwrap())
        });
        let troubles = crate::troubles::Troubles::of(&seen.services[0], &seen);
        assert_eq!(troubles.rolled_back.is_some(), is_seen);
    }
}

#[test]
fn a_rollback_keeps_its_cause_if_the_old_version_fails_to_start_once() {
    let new = with(task(900, 1, "failed"), "Spec", json!({"ForceUpdate": 9}));
    let seen = swarm(1, "rollback_completed", &[new, task(905, 1, "rejected"), task(910, 1, "running")]);
    let troubles = crate::troubles::Troubles::of(&seen.services[0], &seen);
    assert_eq!(troubles.rolled_back.map(|(_, why)| why).as_deref(), Some("non-zero exit (3)"));
}

#[test]
fn a_rollback_keeps_its_cause_if_the_next_try_fails_in_its_clean_up() {
    let new = |second| with(task(second, 1, "failed"), "Spec", json!({"ForceUpdate": 9}));
    let status =
        json!({"State": "rejected", "Err": "error while removing network: unknown network web id 1"});
    let seen = swarm(
        1,
        "rollback_completed",
        &[new(900), with(new(901), "Status", status), task(910, 1, "running")],
    );
    let troubles = crate::troubles::Troubles::of(&seen.services[0], &seen);
    assert_eq!(troubles.rolled_back.map(|(_, why)| why).as_deref(), Some("non-zero exit (3)"));
}

#[test]
fn a_start_that_a_rollback_has_cancelled_is_not_its_cause() {
    let new = |second| with(task(second, 1, "failed"), "Spec", json!({"ForceUpdate": 9}));
    let status = json!({"State": "failed", "Err": "starting container failed: context canceled"});
    let cancelled = with(new(901), "Status", status);
    let why = |tasks: &[_]| {
        let seen = swarm(1, "rollback_completed", &[tasks, &[task(910, 1, "running")]].concat());
        crate::troubles::Troubles::of(&seen.services[0], &seen).rolled_back.map(|(_, why)| why)
    };
    assert_eq!(why(&[new(900), cancelled.clone()]).as_deref(), Some("non-zero exit (3)"));
    assert_eq!(why(&[cancelled]).as_deref(), Some("a new task ended early"));
}

#[test]
fn a_rollback_without_a_failure_is_seen_unless_somebody_asked_for_it() {
    let new = with(task(900, 1, "shutdown"), "Spec", json!({"ForceUpdate": 9}));
    for (began, why) in [(899, Some("a new task ended early")), (909, None)] {
        let mut seen = swarm(1, "rollback_completed", &[new.clone(), task(910, 1, "running")]);
        seen.services[0].edit(|json| {
            json["UpdateStatus"]["StartedAt"] = json!(jiff::Timestamp::from_second(began).unwrap())
        });
        let troubles = crate::troubles::Troubles::of(&seen.services[0], &seen);
        assert_eq!(troubles.rolled_back.map(|(_, why)| why).as_deref(), why);
    }
}

#[test]
fn tasks_that_a_move_has_ended_are_no_crashes() {
    let status = json!({"State": "rejected", "Err": "assigned node no longer meets constraints"});
    let moved = |second| with(task(second, 1, "failed"), "Status", status.clone());
    let seen = swarm(1, "", &[moved(970), moved(980), moved(990), task(999, 1, "starting")]);
    assert_eq!(health(&seen), (Condition::Starting, "0/1 running: starting".to_owned()));
    assert_eq!(watched(Sent::Nothing, &[(0, &swarm(1, "", &[])), (1, &seen)]), "underway");
}

#[test]
fn a_task_runs_after_its_engine_has_stopped_the_two_before_it() {
    for (code, error, runs) in
        [(143, "", true), (143, "dockerexec: unhealthy container", false), (1, "", false)]
    {
        let ended = |second| {
            let mut task = task(second, 1, "failed");
            task["Status"]["ContainerStatus"] = json!({"ContainerID": "c", "ExitCode": code});
            task["Status"]["Err"] = json!(format!("task: non-zero exit ({code}): {error}"));
            task
        };
        let seen = swarm(1, "", &[ended(800), ended(900), task(990, 1, "running")]);
        assert_eq!(health(&seen).0 == Condition::Running, runs, "{code} {error}");
    }
}

#[test]
fn a_task_in_an_unallocated_network_has_failed() {
    let mut seen = swarm(1, "", &[task(999, 1, "new")]);
    seen.tasks[0].edit(|json| json["Spec"] = json!({"Networks": [{"Target": "n"}]}));
    seen.services[0].edit(|json| json["Spec"]["TaskTemplate"] = seen.tasks[0].json()["Spec"].clone());
    assert_eq!(health(&seen).0, Condition::Starting);
    seen.networks.push(json!({"Id": "n", "Name": "six", "Scope": "swarm", "Driver": "", "IPAM": {"Driver": "", "Config": null}}).into());
    assert_eq!(health(&seen).0, Condition::Failed);
    let end = watched(Sent::NewTasks, &[(0, &seen), (10, &seen)]);
    assert!(end.starts_with("failed: the swarm cannot allocate the network `six`"), "{end}");
}

#[test]
fn a_lost_node_is_not_blamed_for_a_program_that_ends_by_itself() {
    let lost = with(task(1, 1, "running"), "NodeID", "n2");
    let moved = swarm(1, "", &[lost.clone(), task(990, 1, "starting")]);
    assert_eq!(health(&moved).1, "0/1 running: starting; n2 went down");
    let crashes =
        swarm(1, "", &[lost, task(980, 1, "failed"), task(985, 1, "failed"), task(990, 1, "starting")]);
    assert_eq!(health(&crashes).1, "0/1 running: non-zero exit (3)");
}

#[test]
fn an_update_does_not_go_on_between_two_rejected_tasks() {
    let rejected = with(task(1, 1, "rejected"), "DesiredState", "shutdown");
    let seen = swarm(2, "paused", &[old(2), rejected]);
    assert_eq!(watched(Sent::Nothing, &[(0, &seen), (5, &seen)]), "underway");
}

#[test]
fn the_help_for_a_missing_path_names_the_device_and_the_update_that_waits() {
    let help = |update: &str, path: &str| {
        let mut rejected = with(task(1, 1, "rejected"), "DesiredState", "shutdown");
        rejected["Status"]["Err"] = format!("bind source path does not exist: {path}").into();
        let mut seen = swarm(1, update, &[rejected, task(2, 1, "ready")]);
        seen.services[0].edit(|service| service["Spec"]["Labels"][skep_docker::NAMESPACE] = "web".into());
        Assessment::of(&seen.services[0], &seen).finding_with(String::new()).help()
    };
    assert_eq!(
        help("", "/dev/stick"),
        "connect that device to the node of the task; the swarm tries again by itself"
    );
    let stopped = help("paused", "/srv/app.ini");
    assert!(
        stopped.starts_with("copy or create that path") && stopped.contains("then deploy web again"),
        "{stopped}"
    );
}

#[test]
fn a_stopped_update_names_the_lack_of_a_node_before_its_old_failure() {
    let failed = with(task(1, 1, "failed"), "DesiredState", "shutdown");
    let mut pending = task(900, 1, "pending");
    pending["Status"]["Err"] = "no suitable node".into();
    let (_, summary) = health(&swarm(1, "paused", &[failed, pending]));
    assert_eq!(summary, "0/1 running: the update was stopped, and nothing runs: no suitable node");
}

#[test]
fn a_server_that_was_told_to_stop_is_never_finished() {
    let on_failure = json!({"Condition": "on-failure"});
    let mut ended = task(0, 1, "complete");
    ended["Status"]["Timestamp"] = "1970-01-01T00:10:00Z".into();
    let seen = restarting(swarm(1, "", &[ended]), &on_failure);
    let is_abandoned = |seen: &SwarmSnapshot| Assessment::of(&seen.services[0], seen).is_abandoned();
    assert_eq!(health(&seen).0, Condition::Finished);

    let mut with_port = seen.clone();
    with_port.services[0].edit(|json| json["Spec"]["EndpointSpec"]["Ports"] = json!([{"TargetPort": 80}]));
    assert!(is_abandoned(&with_port));
    for (node_is_back, expected) in [("00:09:58", true), ("00:09:00", false), ("00:10:02", false)] {
        let mut seen = seen.clone();
        seen.members[0].edit(|json| json["UpdatedAt"] = format!("1970-01-01T{node_is_back}Z").into());
        assert_eq!(is_abandoned(&seen), expected, "{node_is_back}");
    }
}

#[test]
fn a_task_on_a_lost_node_that_gets_no_successor_is_an_error() {
    let lost = with(with(task(1, 1, "running"), "NodeID", "n2"), "DesiredState", "shutdown");
    let seen = restarting(swarm(1, "", &[lost]), &json!({"Condition": "none"}));
    let reason = "0/1 running: its task was stopped; its `restart_policy` allows no new task now";
    assert_eq!(health(&seen), (Condition::Failed, reason.to_owned()));
}

#[test]
fn a_task_whose_container_is_gone_needs_no_long_delay() {
    for (error, is_abandoned) in [("No such container: web.1.x", true), ("task: non-zero exit (3)", false)] {
        let mut failed = task(1, 1, "failed");
        failed["Status"]["Err"] = error.into();
        let tasks = [failed, with(task(2, 1, "ready"), "DesiredState", "ready")];
        let seen = restarting(swarm(1, "", &tasks), &json!({"Delay": 3_600_000_000_000_u64}));
        assert_eq!(Assessment::of(&seen.services[0], &seen).is_abandoned(), is_abandoned, "{error}");
    }
}

#[test]
fn the_only_node_on_which_a_service_fails_is_named() {
    let on_n2 = |second, state| with(task(second, 2, state), "NodeID", "n2");
    let mut seen =
        swarm(2, "", &[task(1, 1, "running"), on_n2(2, "failed"), on_n2(3, "failed"), on_n2(4, "ready")]);
    seen.members[1].edit(|json| json["Status"]["State"] = "ready".into());
    assert_eq!(health(&seen).1, "1/2 running: non-zero exit (3); it fails only on n2");
}

#[test]
fn a_task_in_a_full_network_has_failed() {
    let mut seen = swarm(4, "", &[task(1, 1, "new")]);
    seen.services[0].edit(|json| json["Spec"]["TaskTemplate"]["Networks"] = json!([{"Target": "n"}]));
    seen.tasks[0].edit(|json| json["Spec"]["Networks"] = json!([{"Target": "n"}]));
    for (subnet, expected) in [("10.9.0.0/29", Condition::Failed), ("10.9.0.0/28", Condition::Starting)] {
        seen.networks =
            vec![json!({"Id": "n", "Driver": "overlay", "IPAM": {"Config": [{"Subnet": subnet}]}}).into()];
        assert_eq!(health(&seen).0, expected, "{subnet}");
    }
}

#[test]
fn no_deployment_waits_a_day_for_the_next_try() {
    let tasks = [task(1, 1, "failed"), with(task(2, 1, "ready"), "DesiredState", "ready")];
    for (seconds, state) in [(60_u64, "underway"), (86_400, "failed: non-zero exit (3)")] {
        let seen = restarting(swarm(1, "", &tasks), &json!({"Delay": seconds * 1_000_000_000}));
        assert_eq!(watched(Sent::Nothing, &[(0, &seen)]), state);
    }
}

#[test]
fn a_replica_that_has_finished_is_not_called_running() {
    let seen = swarm(2, "", &[task(1, 1, "running"), task(2, 2, "complete")]);
    let seen = restarting(seen, &json!({"Condition": "on-failure"}));
    assert_eq!(health(&seen), (Condition::Running, "1 running, 1 finished".to_owned()));
}
