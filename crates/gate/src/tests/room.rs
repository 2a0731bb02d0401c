//! The forecast knows the filters of the scheduler.

use serde_json::{Value, json};
use skep_plan::plan::Action;
use skep_plan::plan::swarm::SwarmAction;

use super::{Home, plan, set, table};
use crate::StackChange;
use crate::decision::check;

/// The row of `web` in a drain of n2. It runs there, and `other` runs on n3. Each node has 1 GB, 4 processors and one GPU.
fn drained(edit: impl Fn(&mut Value)) -> String {
    let home = home(edit);
    table(&home.input(), &[set("drain")]).pop().unwrap()
}

fn home(edit: impl Fn(&mut Value)) -> Home {
    let mut home = Home::new();
    let gpu = json!([{"NamedResourceSpec": {"Kind": "gpu", "Value": "one"}}]);
    let resources =
        json!({"MemoryBytes": 1_000_000_000, "NanoCPUs": 4_000_000_000_u64, "GenericResources": gpu});
    for member in &mut home.swarm.members {
        member.edit(|json| json["Description"]["Resources"] = resources.clone());
    }
    home.add_with("web", "/etc/localtime", &["n2"], &edit);
    home.add_with("other", "/etc/localtime", &["n3"], &edit);
    home
}

fn reserves(what: Value) -> impl Fn(&mut Value) {
    move |spec| spec["TaskTemplate"]["Resources"]["Reservations"] = what.clone()
}

#[test]
fn a_task_waits_if_no_other_node_has_room() {
    let waits = |why: &str| format!("web waits until n2 is back: {why}");
    assert_eq!(drained(reserves(json!({"MemoryBytes": 500_000_000}))), "web moves to n3");
    assert_eq!(
        drained(reserves(json!({"MemoryBytes": 500_000_001}))),
        waits("no other node has the memory that it reserves")
    );
    assert_eq!(
        drained(reserves(json!({"NanoCPUs": 3_000_000_000_u64}))),
        waits("no other node has the processors that it reserves")
    );
    let gpu = json!({"GenericResources": [{"DiscreteResourceSpec": {"Kind": "gpu", "Value": 1}}]});
    assert_eq!(drained(reserves(gpu)), waits("no other node has the gpu that it reserves"));
    let port = |spec: &mut Value| {
        spec["EndpointSpec"]["Ports"] = json!([{"PublishedPort": 80, "PublishMode": "host"}])
    };
    assert_eq!(drained(port), waits("its port 80/tcp is taken on the other nodes"));
}

#[test]
fn a_replica_without_room_is_named() {
    let mut home = Home::new();
    home.add_with("web", "/etc/localtime", &["n2", "n3"], |spec| {
        spec["Mode"]["Replicated"]["Replicas"] = 2.into();
        spec["TaskTemplate"]["Placement"]["MaxReplicas"] = 1.into();
    });
    assert_eq!(
        table(&home.input(), &[set("drain")]).pop().unwrap(),
        "web runs with fewer tasks: the other nodes have its `max_replicas_per_node`"
    );
}

#[test]
fn the_table_names_a_restart_policy_that_gives_no_successor() {
    let never = |spec: &mut Value| spec["TaskTemplate"]["RestartPolicy"]["Condition"] = "none".into();
    assert_eq!(drained(never), "web moves to n3; skep restarts it if the swarm does not");
}

#[test]
fn an_update_that_its_old_task_would_block_is_refused() {
    for (memory, is_refused) in [(500_000_000, false), (600_000_000, true)] {
        let home = home(|spec| {
            reserves(json!({"MemoryBytes": memory}))(spec);
            spec["UpdateConfig"]["Order"] = "start-first".into();
        });
        let restart = StackChange::restart(&[home.swarm.service("web").unwrap()], &home.swarm);
        assert_eq!(check(&restart, &home.input()).allowed().is_none(), is_refused, "{memory}");
    }
}

#[test]
fn an_engine_that_restarts_without_a_drain_ignores_grace_periods() {
    let mut home = Home::new();
    home.add_with("slow", "/srv/slow", &["n2"], |spec| {
        spec["TaskTemplate"]["ContainerSpec"]["StopGracePeriod"] = 40_000_000_000_u64.into()
    });
    let warns =
        |action| {
            let decision = check(&plan("n2", [Action::Swarm(action)]), &home.input());
            decision.plan().warnings.iter().any(|it| {
                it.message == "slow may take 40 s to stop, but the engine of n2 kills it after 10 s"
            })
        };
    assert!(warns(SwarmAction::RestartEngine { node_id: "n2".into() }));
    assert!(!warns(set("drain")));
}
