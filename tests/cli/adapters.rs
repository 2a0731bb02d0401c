//! The promised items of the library that take raw JSON keep their signatures and their answers.

#![cfg_attr(clippy, expect(deprecated, reason = "only the program itself must not call them"))]

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use skep::stack::converge::{Sent, ServiceWatcher, State};
use skep::stack::convert::{Service, Stack};
use skep::stack::health::{Condition, ServiceHealth};
use skep::stack::plan::{Observed, Options, Planned, ServiceAction, of_stack, plan};
use skep::stack::troubles::Troubles;
use skep::stack::{local_files, pins, placement, spread, tasks};
use skep::volumes::{Catalog, first_label, listing};

fn spec() -> Value {
    let container =
        json!({"Image": "db:1", "Mounts": [{"Type": "volume", "Source": "data", "Target": "/data"}]});
    json!({
        "Name": "web_db",
        "Labels": {"com.docker.stack.namespace": "web"},
        "Mode": {"Replicated": {"Replicas": 2}},
        "TaskTemplate": {"ContainerSpec": container},
    })
}

/// Both tasks of `web_db` run on n1. n2 is free, and n3 is drained.
fn swarm() -> Observed {
    let node = |name: &str, availability: &str| json!({"ID": name, "Spec": {"Availability": availability, "Labels": {"skep.node": name}}, "Status": {"State": "ready"}});
    let task = |slot: u8| {
        json!({"ID": slot.to_string(), "ServiceID": "s", "NodeID": "n1", "Slot": slot, "DesiredState": "running",
               "Spec": spec()["TaskTemplate"], "Status": {"State": "running"}})
    };
    Observed {
        services: vec![json!({"ID": "s", "Spec": spec()})],
        tasks: vec![task(1), task(2)],
        nodes: vec![node("n1", "active"), node("n2", "active"), node("n3", "drain")],
        at: "2027-01-01T00:00:00Z".parse().unwrap(),
        ..Observed::default()
    }
}

#[test]
fn objects_are_read_as_json() {
    let swarm = swarm();
    let service: &Value = swarm.service("web_db").unwrap();
    let task = swarm.tasks_of(service).next().unwrap();
    assert_eq!(tasks::task_name(tasks::name(service), task), "web_db.1");
    assert_eq!(tasks::state(task), "running");
    assert!(swarm.runs(task));
    assert_eq!(swarm.node_of(task).map(tasks::node_name), Some("n1"));
    assert_eq!(of_stack(&swarm.services, "web").count(), 1);
    assert_eq!(local_files::moves_between(&spec(), &swarm.nodes), [&swarm.nodes[0], &swarm.nodes[1]]);

    let mut pinned = spec();
    assert!(pins::add(&mut pinned, &["data".to_owned()]));
    assert!(placement::eligible(&pinned, &swarm.nodes).is_empty());
    assert!(placement::why_none(&pinned, &swarm.nodes).is_some());
    assert!(pins::of(&pins::without(&pinned, &["data".to_owned()])).is_empty());
}

#[test]
fn services_are_judged_from_json() {
    let mut swarm = swarm();
    let service = &swarm.services[0].clone();
    assert_eq!(Troubles::of(service, &swarm).health.condition, Condition::Running);
    let state = ServiceWatcher::new(spec(), Sent::Nothing).look(service, &swarm, Duration::ZERO);
    assert_eq!(state, State::Done("2/2 running".to_owned()));
    let uneven = spread::uneven(&[service], &swarm.tasks, &swarm.nodes);
    assert_eq!((uneven[0].service, uneven[0].now["n1"], uneven[0].has_local_data), (service, 2, true));

    swarm.nodes.drain(..2);
    for task in &mut swarm.tasks {
        task["Status"] = json!({"State": "pending", "Err": "no suitable node"});
    }
    assert_eq!(ServiceHealth::of(service, &swarm).finding().unwrap().help(), "run `skep node activate n3`");
}

#[test]
fn plans_and_catalogs_have_json() {
    let swarm = swarm();
    let mut service = Service::default();
    service.name = "web_db".into();
    service.image = "db:1".into();
    service.spec = spec();
    service.spec["Mode"]["Replicated"]["Replicas"] = 1.into();
    let stack = Stack { name: "web".into(), services: vec![service], ..Stack::default() };
    let Planned { shown, work, .. } =
        plan(&stack, &swarm, &Default::default(), &Default::default(), &Options::default());
    assert_eq!(shown.services[0].fate, ServiceAction::Updated);
    assert_eq!(work[0].spec["Mode"]["Replicated"]["Replicas"], 1);
    assert_eq!(work[0].running.as_ref(), swarm.services.first());

    let data = BTreeSet::from(["data".to_owned()]);
    let (labels, _) = first_label::choose(&data, &stack, &swarm, &[("n1".into(), Some(data.clone()))].into());
    assert_eq!(labels[0].node, "n1");
    let volume = skep::backup::volume::Volume { name: "data".into(), ..Default::default() };
    let catalog = Catalog { swarm, volumes: [("n1".into(), vec![volume])].into(), ..Catalog::default() };
    assert_eq!(listing::rows(&catalog)[0].services, ["web_db"]);
}
