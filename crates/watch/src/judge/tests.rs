use serde_json::{Value, json};
use skep_agent::facts::Usage;
use skep_agent::facts::projects::ProjectContainer;
use skep_agent::host::failing::Failing;
use skep_inventory::model::Role;
use skep_world::{World, down, know, lead};

use super::*;
use crate::next_step::{Checkout, NextStep};
use ProblemKind::*;

const NOW: i64 = 1_800_000_000;

fn ago(seconds: i64) -> Timestamp {
    Timestamp::from_second(NOW - seconds).unwrap()
}

fn three() -> World {
    let members = ["n1", "n2", "n3"].map(|name| (name, Role::Manager));
    let mut world =
        World::new("home").manager("n1").manager("n2").manager("n3").swarm("c", Some("home"), &members);
    members.iter().for_each(|(name, _)| world.facts_mut(name).usage = Some(Box::default()));
    world
}

fn usage<'w>(world: &'w mut World, name: &str) -> &'w mut Usage {
    world.facts_mut(name).usage.as_mut().unwrap()
}

fn look_at(world: &World, running: Option<SwarmSnapshot>, ledger: &Ledger) -> Look {
    let (view, mut meter) = (world.view(), Meter::default());
    meter.read(view.hosts, ago(0));
    let off = view.inventory.nodes.iter().filter(|node| !view.hosts.contains_key(&node.name));
    let silent = &off.map(|node| (node.name.clone(), Fault::new(&node.name, "no route"))).collect();
    let (health, running) = (&Health::of(&view), running.map(Ok));
    judge(&LookInput {
        at: ago(0),
        view: &view,
        health,
        silent,
        meter: &meter,
        running: running.as_ref(),
        ledger,
        risks: &[],
    })
}

fn look(world: &World) -> Look {
    look_at(world, Some(SwarmSnapshot::default()), &Ledger::default())
}

fn kinds(look: &Look) -> Vec<ProblemKind> {
    look.problems.iter().map(|problem| problem.kind).collect()
}

/// A service with this many replicas. Its tasks are a slot, a state, and the seconds since they got it.
fn service(replicas: u64, update: &str, tasks: &[(u64, &str, i64)]) -> Look {
    let task = |(slot, state, age): &(u64, &str, i64)| {
        let (state, spec) =
            state.strip_prefix("other ").map_or((*state, json!({})), |it| (it, json!({"ForceUpdate": 1})));
        let (desired, error) = if state == "failed" {
            ("shutdown", json!("non-zero exit (3)"))
        } else if state == "rejected" {
            ("shutdown", json!("No such image: localhost/web"))
        } else {
            ("running", Value::Null)
        };
        json!({
            "Slot": slot, "NodeID": "n1", "Spec": spec, "CreatedAt": ago(*age), "DesiredState": desired,
            "Status": {"State": state, "Err": error, "Timestamp": ago(*age)},
        })
    };
    let spec = json!({"Name": "web", "Mode": {"Replicated": {"Replicas": replicas}}, "TaskTemplate": {}});
    let changed = ago(tasks.iter().map(|(_, _, age)| *age).max().unwrap_or(9000));
    let observed = SwarmSnapshot {
        services: vec![json!({"Spec": spec, "UpdatedAt": changed, "UpdateStatus": {"State": update}}).into()],
        members: vec![
            json!({"ID": "n1", "Spec": {"Availability": "active"}, "Status": {"State": "ready"}}).into(),
        ],
        tasks: tasks.iter().map(task).map(Into::into).collect(),
        at: ago(0),
        ..SwarmSnapshot::default()
    };
    look_at(&three(), Some(observed), &Ledger::default())
}

#[test]
fn a_healthy_swarm_has_no_problem() {
    let look = look(&three());
    assert_eq!(
        (kinds(&look), look.is_complete, look.unread.len(), look.busy),
        (vec![], true, 0, Busy::default())
    );
}

#[test]
fn a_dead_manager_is_one_problem_and_its_effect() {
    let world = three();
    let id = world.member("n3", Role::Manager).id;
    let look = look(&know(world, &id, |node| *node = down(node.clone())).off("n3"));
    assert_eq!(kinds(&look), [NodeDown, NoSpareManager]);
    assert_eq!(look.problems[0].finding.message, "n3 is down, not ready");
    assert_eq!(Vec::from_iter(look.unread), ["n3".into()]);
}

#[test]
fn a_frozen_node_is_down_although_the_swarm_has_it_as_ready() {
    assert_eq!(kinds(&look(&three().off("n2"))), [NodeDown]);
}

#[test]
fn without_a_manager_the_nodes_and_the_services_are_unknown() {
    let look = look_at(&three().off("n1").off("n2").off("n3"), None, &Ledger::default());
    assert_eq!((kinds(&look), look.is_complete), (vec![NothingAnswers], false));
}

#[test]
fn the_fullest_disk_counts_by_bytes_or_inodes() {
    let with = |second: [u64; 4]| {
        let mut world = three();
        usage(&mut world, "n2").disks = vec![("/".into(), [50, 50, 0, 0]), ("/my data".into(), second)];
        look(&world).problems.pop().map(|problem| (problem.kind, problem.finding.message))
    };
    assert_eq!(with([89, 11, 1, 9]), None);
    assert_eq!(with([90, 10, 1, 9]), Some((DiskNearlyFull, "the disk /my data of n2 is 90 % full".into())));
    assert_eq!(
        with([1, 9, 96, 4]),
        Some((DiskFull, "the disk /my data of n2 has used 96 % of its inodes".into()))
    );
}

#[test]
fn a_run_of_skep_makes_all_nodes_busy_also_one_that_reboots() {
    let mut world = three();
    usage(&mut world, "n1").run = Some("skep reboot".to_owned());
    usage(&mut world, "n2").under_voltage = true;
    let look = look(&world.off("n3"));
    assert_eq!((look.busy.nodes.len(), kinds(&look)), (3, vec![NodeDown, UnderVoltage]));
}

#[test]
fn old_failures_finished_jobs_and_no_replicas_are_not_problems() {
    let history = [(1, "failed", 5000), (1, "failed", 4000), (1, "failed", 3000), (1, "running", 2000)];
    assert_eq!(kinds(&service(1, "", &history)), []);
    assert_eq!(kinds(&service(0, "", &history[..3])), []);
}

#[test]
fn a_missing_image_is_over_once_the_task_runs() {
    let rejected = [(1, "rejected", 90), (1, "rejected", 80), (1, "rejected", 70)];
    assert_eq!(kinds(&service(1, "", &[&rejected[..], &[(1, "running", 60)]].concat())), []);
    assert!(kinds(&service(1, "", &rejected)).contains(&Crashes));
}

#[test]
fn tasks_may_start_for_a_minute() {
    assert_eq!(kinds(&service(1, "", &[(1, "preparing", 30)])), []);
    assert_eq!(kinds(&service(1, "", &[(1, "preparing", 90)])), [NoTask]);
    assert_eq!(kinds(&service(2, "", &[(1, "preparing", 90), (2, "running", 90)])), [FewTasks]);
    let updating = service(1, "updating", &[(1, "other running", 900), (1, "preparing", 90)]);
    assert_eq!((kinds(&updating), updating.busy.services.len()), (vec![], 1));
}

#[test]
fn a_service_that_crashes_is_shown_once() {
    let look = service(1, "", &[(1, "failed", 30), (1, "failed", 20), (1, "failed", 10), (1, "ready", 5)]);
    assert_eq!((kinds(&look), look.shown().count()), (vec![NoTask, Crashes], 1));
    let slowly =
        service(1, "", &[(1, "failed", 590), (1, "failed", 400), (1, "failed", 200), (1, "running", 190)]);
    assert_eq!(
        slowly.problems[0].finding.message,
        "web: a task has failed 3 times in ten minutes: non-zero exit (3)"
    );
}

#[test]
fn only_a_recent_rollback_after_a_failure_is_a_problem() {
    let after =
        |state, age| kinds(&service(1, "rollback_completed", &[(1, state, age), (1, "running", age - 9)]));
    assert_eq!(after("other failed", 60), [RolledBack]);
    assert_eq!([after("other failed", 4000), after("other shutdown", 60)], [[]; 2]);
}

#[test]
fn a_rollback_is_known_whatever_state_it_ends_with() {
    for update in ["completed", ""] {
        assert_eq!(kinds(&service(1, update, &[(1, "other failed", 60), (1, "running", 50)])), [RolledBack]);
    }
}

#[test]
fn an_unfinished_restore_hides_all_services_but_those_whose_data_are_lost() {
    let label = skep_plan::cluster::restoring::RESTORING_LABEL.to_owned();
    let world = three().options(|swarm| drop(swarm.labels.insert(label.clone(), ago(900).to_string())));
    let with_label = |place: &str| {
        let placement = json!({"Constraints": [skep_stack::pins::constraint("rows")]});
        let spec = json!({"Name": "db", "Mode": {"Replicated": {"Replicas": 1}}, "TaskTemplate": {"Placement": placement}});
        let labels = json!({"skep.name": "n1", "skep.volume.rows": place});
        let member = json!({
            "ID": "n1", "Spec": {"Availability": "pause", "Labels": labels},
            "Description": {"Hostname": "n1"}, "Status": {"State": "ready"},
        });
        let swarm = SwarmSnapshot {
            services: vec![json!({"Spec": spec, "UpdatedAt": ago(900)}).into()],
            members: vec![member.into()],
            at: ago(0),
            ..SwarmSnapshot::default()
        };
        let look = look_at(&world, Some(swarm), &Ledger::default());
        let next = NextStep::of(&world.view(), &look, None, Checkout::None);
        (kinds(&look), next.unwrap().to_string())
    };
    assert_eq!(with_label("here"), (vec![Differs], "skep up".to_owned()));
    assert_eq!(with_label("lost"), (vec![NoTask, Differs], "follow the help of the first error".to_owned()));
}

#[test]
fn a_machine_that_is_back_beside_its_successor_is_named_and_up_is_not_advised() {
    let members = ["n1", "n2", "n3"].map(|name| (name, Role::Manager));
    let world = World::new("home").manager("n1").manager("n2").manager("n3").worker("n4");
    let mut records = Vec::from_iter(members.map(|(name, role)| world.member(name, role)));
    let mut old = world.member("n4", Role::Worker);
    (old.id, old.addr) = ("old".to_owned(), "192.168.2.99".to_owned());
    records.push(old);
    let world = world.roster("c", Some("home"), lead(records));

    let look = look(&world);
    let [problem] = &look.problems[..] else { panic!("{:?}", look.problems) };
    assert!(problem.finding.message.starts_with("another machine has the name n4"), "{problem:?}");
    assert_eq!(NextStep::of(&world.view(), &look, None, Checkout::None), Some(NextStep::FollowHelp));
}

#[test]
fn a_backup_is_old_after_eight_days() {
    let made = |days: i64| {
        let label = ago(days * 86_400).to_string();
        kinds(&look(
            &three().options(|swarm| drop(swarm.labels.insert(BACKUP_LABEL.to_owned(), label.clone()))),
        ))
    };
    assert_eq!((made(7), made(9)), (vec![], vec![OldBackup]));
}

#[test]
fn a_certificate_is_a_problem_in_its_last_14_days() {
    let mut world = three();
    world.facts_mut("n1").swarm_files.certificate =
        include_str!("../../../../tests/fixtures/audit/swarm-node.crt").into();
    let (view, meter, ledger) = (&world.view(), &Meter::default(), &Ledger::default());
    let until = certificate(&view.hosts[&"n1".into()]).unwrap().until_ms;
    let before = |days: i64| {
        let at = Timestamp::from_millisecond(until - days * 86_400_000).unwrap();
        let (health, silent) = (&Health::of(view), &BTreeMap::new());
        kinds(&judge(&LookInput { at, view, health, silent, meter, running: None, ledger, risks: &[] }))
    };
    assert_eq!((before(15), before(13)), (vec![], vec![Certificate]));
}

#[test]
fn what_serve_could_not_do_is_a_problem() {
    let ledger =
        Ledger { failure: Some("git: no route\n  help: plug it in".to_owned()), ..Ledger::default() };
    let look = look_at(&three(), Some(SwarmSnapshot::default()), &ledger);
    assert_eq!(kinds(&look), [DeployFailed]);
    assert_eq!(look.problems[0].finding.message, "`skep serve` cannot look for updates: git: no route");
    assert_eq!(look.problems[0].finding.help(), "plug it in; then `skep serve now`");
}

#[test]
fn a_stack_of_the_inventory_without_services_is_named() {
    let mut world = three();
    let (files, env_files, needs, was) = Default::default();
    world.inventory.stacks.push(skep_inventory::model::Stack {
        compose_on: None,
        folder: None,
        name: "web".to_owned(),
        files,
        env_files,
        needs,
        was,
    });
    let finding = look(&world).problems.remove(0).finding;
    assert_eq!(finding.message, "the stack web is in the inventory, but does not run");
    assert_eq!(finding.severity, Severity::Warning);
}

#[test]
fn an_old_container_beside_its_service_is_found_in_the_facts_of_that_node() {
    let observed = SwarmSnapshot {
        services: vec![json!({"Spec": {"Name": "blog_db", "Labels": {"skep.replaces": "db=always"}}}).into()],
        members: vec![json!({"ID": "n1", "Spec": {"Labels": {"skep.node": "n1"}}}).into()],
        tasks: vec![json!({"NodeID": "n1", "DesiredState": "running"}).into()],
        ..SwarmSnapshot::default()
    };
    for (node, container, is_found) in [("n1", "db", true), ("n1", "other", false), ("n2", "db", false)] {
        let mut world = three();
        usage(&mut world, node).standalone.push(container.to_owned());
        let look = look_at(&world, Some(observed.clone()), &Ledger::default());
        assert_eq!(kinds(&look).contains(&TwoWriters), is_found, "{container} on {node}");
    }
}

#[test]
fn a_failing_board_is_an_error_that_gets_a_message() {
    for (failing, kind) in [
        (Failing::ReadOnly("/".into()), DiskFailed),
        (Failing::Errors("/".into()), DiskFailed),
        (Failing::Full("/".into(), Vec::new()), DiskFull),
        (Failing::HungEngine, NodeDown),
    ] {
        let mut world = three();
        world.facts_mut("n2").surroundings.hardware.failing = Some(failing);
        let look = look(&world);
        assert_eq!(kinds(&look), [kind]);
        assert_eq!(look.problems[0].finding.severity, Severity::Error);
    }
}

#[test]
fn a_further_fault_of_the_backups_is_another_cause_and_other_words_are_not() {
    let cause = |failure: Option<&str>| {
        let mut world = three();
        let state = &mut world.facts_mut("n2").backup.insert(Box::default()).state;
        state.damage = Some(Fault::new("nodes/n2", "invalid data"));
        state.failure = failure.map(|words| Fault::new("nas", words));
        look(&world).problems.iter().find(|problem| problem.kind == BackupFailed).unwrap().finding.cause
    };
    assert_ne!(cause(None), cause(Some("no route")));
    assert_eq!(cause(Some("timed out")), cause(Some("no route")));
}

#[test]
fn the_old_containers_of_a_moved_project_are_an_error_only_while_they_run() {
    for (status, severity) in [
        ("Up 2 minutes", Severity::Error),
        ("Restarting (1) 2 seconds ago", Severity::Error),
        ("Exited (137) 2 minutes ago", Severity::Warning),
    ] {
        let mut world = three();
        let has = &mut world.facts_mut("n1").surroundings.projects;
        has.notes.push(include_str!("../../../../tests/fixtures/project/note-v1.json").to_owned());
        has.containers.push(ProjectContainer {
            project: "home".to_owned(),
            status: status.to_owned(),
            ..ProjectContainer::default()
        });
        let heir = json!({"Spec": {"Labels": {"skep.node": "n2", compose::label_key("home"): "{}"}}});
        let swarm = SwarmSnapshot { members: vec![heir.into()], ..SwarmSnapshot::default() };
        let look = look_at(&world, Some(swarm), &Ledger::default());
        let left =
            look.problems.iter().find(|it| it.finding.message.contains("still has containers of home"));
        assert_eq!(left.unwrap().finding.severity, severity, "{status}");
    }
}
