use serde_json::json;
use skep_world::World;

use super::*;

fn swarm() -> SwarmSnapshot {
    let member = |name: &str, labels| {
        Member::from(
            json!({"ID": name, "Description": {"Hostname": name}, "Status": {"State": "ready"}, "Spec": {"Availability": "active", "Labels": labels}}),
        )
    };
    let on_n2 = json!({"Placement": {"Constraints": ["node.hostname == n2"]}});
    let ports = json!({"Ports": [{"PublishedPort": 80}, {"PublishedPort": 53, "PublishMode": "host"}]});
    SwarmSnapshot {
        members: vec![member("n1", json!({})), member("n2", json!({"skep.project.home": "db"}))],
        services: vec![
            json!({"Spec": {"Name": "web", "Mode": {"Replicated": {}}, "EndpointSpec": ports}}).into(),
            json!({"Spec": {"Name": "dump", "Mode": {"ReplicatedJob": {}}, "TaskTemplate": on_n2}}).into(),
        ],
        ..SwarmSnapshot::default()
    }
}

#[test]
fn a_rescue_names_the_jobs_and_projects_of_a_node_that_cannot_be_read() {
    let swarm = swarm();
    let mut world = World::new("home").manager("n1");
    world.inventory.projects.extend(["home", "vpn"].map(|name| (name.to_owned(), "n2".into())));
    let all = all(&swarm, [], Some(&world.inventory));
    let messages = |lost: &str| {
        BTreeSet::from_iter(stranded(&all, &swarm.members, &lost.into()).into_iter().map(|it| it.message))
    };
    let expected =
        ["these Compose projects stay down with n2: home and vpn", "these jobs stay down with n2: dump"];
    assert_eq!(Vec::from_iter(messages("n2")), expected);
    assert!(messages("n1").is_empty());
}

#[test]
fn a_node_that_was_read_knows_its_projects_better_than_its_labels() {
    let names = Vec::from_iter(
        all(&swarm(), [(&"n2".into(), &Projects::default())], None).iter().map(Workload::name),
    );
    assert_eq!(names, ["web", "dump"]);
}

#[test]
fn only_a_port_of_the_mesh_is_taken_on_a_node_without_a_task() {
    let swarm = swarm();
    assert_eq!(Vec::from_iter(all(&swarm, [], None)[0].ports_on(&"n1".into(), &swarm, &[])), ["80/tcp"]);
}

#[test]
fn a_damaged_note_and_a_silent_engine_leave_a_project_unknown() {
    let swarm = swarm();
    let node = &"n2".into();
    let damaged = Projects { notes: vec!["{".to_owned()], ..Projects::default() };
    let project = all(&swarm, [(node, &damaged)], None).pop().and_then(Workload::into_project).unwrap();
    assert!(project.note.name == "home" && project.health().is_none());

    let mut hosts = World::new("home").manager("n2").hosts;
    let facts = &mut hosts.get_mut(node).unwrap().facts;
    facts.surroundings.projects.notes = vec![project.note.text()];
    facts.engine = Engine::Silent { cause: "no answer".to_owned() };
    let project = on_hosts(&swarm, &hosts, None).pop().and_then(Workload::into_project).unwrap();
    assert!(project.health().is_none() && !project.has_ended());
}
