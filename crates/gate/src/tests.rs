//! A home in which each safeguard has something to lose on n2.

mod binds;
mod collected;
mod comparison;
mod placed_files;
mod room;
mod writers;

use std::path::PathBuf;

use serde_json::{Value, json};
use skep_agent::facts::usage::Anonymous;
use skep_agent::server::task_files::TaskFiles;
use skep_docker::{NAMESPACE, Spec, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::plan::layout::{Address, Layout};
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::{Action, PhaseName, Plan, Step};
use skep_volumes::left_behind::Departure;
use skep_world::World;

use super::*;
use crate::decision::check;

struct Home {
    swarm: SwarmSnapshot,
    world: World,
}

impl Home {
    /// `db` has files in a folder. `app` has an anonymous volume, and a stick that n3 lacks. `dns` has an address.
    fn new() -> Self {
        let mut home = Self {
            swarm: SwarmSnapshot::default(),
            world: World::new("home").manager("n1").worker("n2").worker("n3"),
        };
        home.world.facts_mut("n3").surroundings.hardware.missing.push("/dev/stick".into());
        for (node, role) in [("n1", "manager"), ("n2", "worker"), ("n3", "worker")] {
            let spec = json!({"Availability": "active", "Role": role, "Labels": {"skep.node": node, "room": "hall"}});
            home.swarm.members.push(json!({"ID": node, "Spec": spec, "Status": {"State": "ready"}}).into());
        }
        home.add("db", "/srv/db", &["n2"]);
        home.add("app", "/dev/stick", &["n2"]);
        home.add_with("dns", "/etc/localtime", &["n2", "n3"], |dns| {
            dns["Mode"] = json!({"Global": {}});
            dns["EndpointSpec"] = json!({"Ports": [{"PublishedPort": 53, "TargetPort": 53, "Protocol": "udp", "PublishMode": "host"}]});
        });
        home
    }

    fn add(&mut self, name: &str, path: &str, nodes: &[&str]) -> Value {
        self.add_with(name, path, nodes, |_| {})
    }

    /// Adds a service with tasks on these nodes. Returns its specification.
    fn add_with(&mut self, name: &str, path: &str, nodes: &[&str], edit: impl FnOnce(&mut Value)) -> Value {
        let task = json!({
            "ContainerSpec": {"Image": name, "Mounts": [{"Type": "bind", "Source": path, "Target": "/data"}]},
            "Placement": {"Constraints": ["node.role == worker", "node.labels.room == hall"]},
        });
        let mut spec = json!({"Name": name, "Labels": {NAMESPACE: "web"}, "Mode": {"Replicated": {"Replicas": 1}}, "TaskTemplate": task});
        edit(&mut spec);
        self.swarm.tasks.extend(nodes.iter().map(|node| {
            json!({"ID": format!("{name}-{node}"), "ServiceID": name, "NodeID": node, "DesiredState": "running", "Status": {"State": "running"}}).into()
        }));
        self.swarm.services.push(json!({"ID": name, "Spec": spec}).into());
        spec
    }

    fn layout() -> Layout {
        let address = Address {
            socket: "192.0.2.53:53".parse().unwrap(),
            protocol: "udp".into(),
            on: vec!["n2".into(), "n3".into()],
        };
        Layout {
            addresses: vec![address],
            disks: vec![("n2".into(), "/mnt/disk".into())],
            ..Layout::default()
        }
    }

    fn files_on_n2() -> TaskFiles {
        let anonymous =
            Anonymous { service: "app".into(), target: "/var/db".into(), files: 1, ..Anonymous::default() };
        TaskFiles {
            filled: vec!["/srv/db".into()],
            anonymous: vec![anonymous],
            standalone: vec!["revived".into()],
            ..TaskFiles::default()
        }
    }

    fn input(&self) -> GateInput<'_> {
        self.input_with(|_| {})
    }

    fn input_with(&self, change: impl FnOnce(&mut Facts)) -> GateInput<'_> {
        let mut input = GateInput::new(&self.swarm, Self::layout(), self.world.view().hosts);
        input.facts.files.insert("n2".into(), Self::files_on_n2());
        change(&mut input.facts);
        input
    }
}

fn without_anonymous_volumes(facts: &mut Facts) {
    facts.files.values_mut().for_each(|files| files.anonymous.clear());
}

fn plan(node: &str, actions: impl IntoIterator<Item = Action>) -> Plan {
    Plan::of(PhaseName::Swarm, actions.into_iter().map(|action| Step { node: node.into(), action }).collect())
}

fn set(availability: &str) -> SwarmAction {
    SwarmAction::SetAvailability {
        node_id: "n2".into(),
        name: "n2".into(),
        availability: skep_docker::Availability::read(availability),
    }
}

fn relabel(node: &str) -> SwarmAction {
    SwarmAction::Label {
        node_id: Some(node.into()),
        labels: [("room".into(), "cellar".into())].into(),
        remove: [].into(),
    }
}

fn table(input: &GateInput<'_>, actions: &[SwarmAction]) -> Vec<String> {
    let checked = check(&plan("n2", actions.iter().cloned().map(Action::Swarm)), input);
    checked.plan().interruptions.iter().map(|it| format!("{} {}", it.service, it.what)).collect()
}

#[test]
fn a_new_machine_with_another_name_replaces_no_volumes() {
    let home = Home::new();
    let departures = |new_machine: &str| {
        let forget = SwarmAction::Forget { node_id: "n2".into(), manager: false };
        Vec::from_iter(plan(new_machine, [Action::Swarm(forget)]).forecast(&home.input(), &[]).departures())
    };
    assert_eq!(departures("n2"), [("n2".into(), Departure::Replacement)]);
    assert_eq!(departures("attic"), [("n2".into(), Departure::Removal)]);
}

#[test]
fn the_table_says_what_happens() {
    let home = Home::new();
    assert_eq!(
        table(&home.input(), &[set("drain")]),
        ["app moves to n3", "db waits until n2 is back", "dns loses its task on n2"]
    );
    assert_eq!(table(&home.input(), &[relabel("n2")])[1], "db stays down: /srv/db is on n2");
    // n1 still has the label, but is not a worker.
    assert_eq!(
        table(&home.input(), &["n2", "n3"].map(relabel))[0],
        "app stays down: no node meets all its constraints"
    );
    assert_eq!(
        table(&home.input(), &["n1", "n2", "n3"].map(relabel))[0],
        "app stays down: no node has the label room=hall"
    );
}

#[test]
fn only_a_service_that_is_known_to_need_no_files_moves() {
    let mut home = Home::new();
    let db = |input: GateInput<'_>| table(&input, &[set("drain")]).remove(1);
    assert_eq!(db(home.input_with(|facts| facts.files.clear())), "db waits until n2 is back");
    assert_eq!(
        db(home.input_with(|facts| facts.files = [("n2".into(), TaskFiles::default())].into())),
        "db moves to n3"
    );
    assert_eq!(
        db(GateInput { layout: Layout { shared: vec!["/srv".into()], ..Layout::default() }, ..home.input() }),
        "db moves to n3"
    );
    home.swarm.services[0].edit(|json| json["Spec"]["Labels"]["skep.anywhere"] = "true".into());
    assert_eq!(db(home.input()), "db moves to n3");
}

#[test]
fn an_image_matters_only_for_a_task_that_moves() {
    let (home, drain) = (Home::new(), plan("n2", [Action::Swarm(set("drain"))]));
    let is_refused = |image: &str| {
        let input = home.input_with(|facts| {
            without_anonymous_volumes(facts);
            facts.unobtainable = [(("n3".into(), image.into()), String::new())].into();
        });
        check(&drain, &input).allowed().is_none()
    };
    assert_eq!(["app", "db", "dns"].map(is_refused), [true, false, false]);
}

#[test]
fn a_plan_that_leaves_tasks_alone_asks_nobody() {
    assert!(
        !concerns_tasks(&Plan::default())
            && !concerns_tasks(&plan("n1", [Action::Swarm(SwarmAction::ReplaceTokens)]))
    );
    let (home, idle) = (Home::new(), StackChange::default());
    assert_eq!(idle.forecast(&home.input(), &[]).stopping(), Default::default());
    let expected = Expectations { layout: Home::layout(), ..Expectations::default() };
    assert_eq!(*check(&idle, &home.input()).verdict(), Verdict { expected, ..Verdict::default() });
}

#[test]
fn a_renamed_service_in_the_network_of_the_host_stops_first() {
    for (network, stops_first) in [("host", true), ("web_default", false)] {
        let mut home = Home::new();
        let mut spec = home.add("old", "/etc/localtime", &["n2"]);
        (spec["Name"], spec["TaskTemplate"]["Networks"]) = ("new".into(), json!([{"Target": network}]));
        let mut change = StackChange::remove("web", &home.swarm);
        change.planned.work.push(skep_stack::plan::ServiceChange { spec: spec.into(), ..Default::default() });
        assert_eq!(check(&change, &home.input()).verdict().stop_first.contains("old"), stops_first);
    }
}

#[test]
fn a_renamed_node_keeps_its_tasks() {
    let rename = SwarmAction::Label {
        node_id: Some("n2".into()),
        labels: [("skep.node".into(), "two".into())].into(),
        remove: [].into(),
    };
    assert_eq!(table(&Home::new().input(), &[rename]), [""; 0]);
}

#[test]
fn the_engine_of_a_renamed_node_stops_the_tasks_of_its_old_name() {
    let mut home = Home::new();
    home.world = home.world.swarm("c", None, &[("n2", skep_inventory::model::Role::Worker)]);
    home.world.engine_view("n2").node_id = "n2".to_owned();
    home.swarm.members[1].edit(|json| json["Spec"]["Labels"]["skep.node"] = "old".into());
    let lines = table(&home.input(), &[SwarmAction::RestartEngine { node_id: "n2".into() }]);
    assert!(lines.contains(&"dns restarts on old".to_owned()), "{lines:?}");
}

#[test]
fn a_service_with_one_possible_node_is_pinned_only_if_it_is_left_without_a_task() {
    let mut home = Home::new();
    home.swarm.members[2].edit(|json| json["Spec"]["Labels"]["room"] = "cellar".into());
    let pins = |action| check(&plan("n2", [Action::Swarm(action)]), &home.input()).verdict().pins.len();
    assert_eq!([set("drain"), SwarmAction::RestartEngine { node_id: "n2".into() }].map(pins), [1, 0]);
    assert_eq!(
        check(&StackChange::remove("web", &home.swarm), &home.input()).verdict().pins[0].volumes,
        ["/srv/db"]
    );
}

#[test]
fn a_renamed_volume_is_refused_also_while_its_node_is_not_a_member() {
    let mut home = Home::new();
    let mut renamed = Value::Null;
    home.add_with("store", "", &[], |db| {
        db["TaskTemplate"]["ContainerSpec"]["Mounts"] =
            json!([{"Type": "volume", "Source": "old", "Target": "/data"}]);
        renamed = db.clone();
        skep_stack::pins::add(Spec::of_mut(db), &["old".to_owned()]);
    });
    renamed["TaskTemplate"]["ContainerSpec"]["Mounts"][0]["Source"] = "new".into();
    let change = StackChange::replace([(home.swarm.services.last().unwrap(), renamed.into())], &home.swarm);
    let refusals = check(&change, &home.input()).verdict().refusals.clone();
    assert_eq!(
        refusals[0].message,
        "store would start on the empty volume new, but its data are in old on its earlier node"
    );
}

#[test]
fn a_node_that_leaves_keeps_the_label_of_a_new_pin() {
    let keep =
        SwarmAction::KeepLabels { name: "n2".into(), labels: [("skep.node".into(), "n2".into())].into() };
    let checked = check(&plan("n2", [keep, set("drain")].map(Action::Swarm)), &Home::new().input());
    let Action::Swarm(SwarmAction::KeepLabels { labels, .. }) =
        &checked.plan().steps().next().unwrap().1.action
    else {
        panic!("the first step keeps the labels");
    };
    assert_eq!(labels["skep.folder.srv.db"], "lost");
}
