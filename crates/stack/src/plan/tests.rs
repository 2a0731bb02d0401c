//! Tests the plan for different files and states of the swarm.

use serde_json::json;
use skep_docker::{NAMESPACE, SwarmSnapshot};

use super::*;
use crate::convert::convert;
use crate::load::{Request, load};

fn stack(text: &str) -> Stack {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("stack.yml");
    std::fs::write(&file, text).expect("written");
    let project = load(&Request { files: vec![file], ..Request::default() });
    convert(&project, "demo").0
}

fn resolved(digest: &str) -> Result<Resolved, String> {
    Ok(Resolved {
        source: ImageSource::Registry,
        digest: digest.to_owned(),
        platforms: vec![json!({"Architecture": "amd64", "OS": "linux"})],
    })
}

fn images(list: &[(&str, Result<Resolved, String>)]) -> Images {
    list.iter().map(|(name, found)| ((*name).to_owned(), found.clone())).collect()
}

/// The state of a swarm after a plan was carried out.
fn carried_out(planned: &Planned, observed: &SwarmSnapshot) -> SwarmSnapshot {
    let mut after = observed.clone();
    for work in &planned.work {
        after.services.retain(|there| there.json()["Spec"]["Name"] != work.spec.json()["Name"]);
        after
            .services
            .push(json!({"ID": work.key, "Version": {"Index": 7}, "Spec": work.spec.json()}).into());
    }
    let made = planned.shown.networks.iter().map(|name| {
        json!({"Id": format!("id-{name}"), "Name": name, "Driver": "overlay", "Internal": false, "Attachable": false, "EnableIPv6": false}).into()
    });
    after.networks.extend(made);
    after
}

fn make(stack: &Stack, observed: &SwarmSnapshot, images: &Images) -> Planned {
    plan(stack, observed, images, &Versions::new(), &Options::default())
}

fn fates(planned: &Planned) -> Vec<(&str, ServiceAction, bool)> {
    planned.shown.services.iter().map(|one| (one.name.as_str(), one.fate, one.restarts)).collect()
}

const WEB: &str = "services:\n  web:\n    image: nginx:1\n    ports: ['80:80']\n";

#[test]
fn a_second_deploy_changes_nothing() {
    let (wanted, images) = (stack(WEB), images(&[("nginx:1", resolved("sha256:1"))]));
    let first = make(&wanted, &SwarmSnapshot::default(), &images);
    assert_eq!(fates(&first), [("demo_web", ServiceAction::Created, false)]);
    assert_eq!(first.work[0].spec.json()["TaskTemplate"]["ContainerSpec"]["Image"], "nginx:1@sha256:1");
    let second = make(&wanted, &carried_out(&first, &SwarmSnapshot::default()), &images);
    assert!(second.shown.is_empty() && second.work.is_empty(), "{:?}", second.shown);
}

#[test]
fn a_tag_that_moved_restarts_and_a_registry_that_is_away_does_not() {
    let wanted = stack(WEB);
    let first = make(&wanted, &SwarmSnapshot::default(), &images(&[("nginx:1", resolved("sha256:1"))]));
    let there = carried_out(&first, &SwarmSnapshot::default());
    let moved = make(&wanted, &there, &images(&[("nginx:1", resolved("sha256:2"))]));
    assert_eq!(fates(&moved), [("demo_web", ServiceAction::Updated, true)]);
    assert_eq!(moved.shown.services[0].changes[0].key, "image");
    let away = make(&wanted, &there, &images(&[("nginx:1", Err("no route to host".to_owned()))]));
    assert!(away.shown.is_empty());
    assert!(
        away.shown.warnings[0].message.contains("the running image stays: no route to host"),
        "{:?}",
        away.shown
    );
    let not_asked = make(&wanted, &there, &Images::new());
    assert!(not_asked.shown.is_empty() && not_asked.shown.warnings.is_empty());
}

#[test]
fn services_follow_those_that_they_depend_on() {
    let wanted = stack(
        "services:\n  a: {image: x:1, depends_on: [b]}\n  b: {image: x:1, depends_on: {c: {condition: service_healthy}}}\n  c: {image: x:1, depends_on: [a]}\n",
    );
    let planned = make(&wanted, &SwarmSnapshot::default(), &Images::new());
    let order: Vec<_> = planned.work.iter().map(|work| work.key.as_str()).collect();
    assert_eq!(order, ["c", "b", "a"]);
}

#[test]
fn what_the_files_do_not_name_is_removed_only_if_asked() {
    let both = stack("services:\n  web: {image: x:1}\n  old: {image: x:1}\n");
    let there =
        carried_out(&make(&both, &SwarmSnapshot::default(), &Images::new()), &SwarmSnapshot::default());
    let wanted = stack("services:\n  web: {image: x:1}\n");
    let fate = |options: &Options| {
        let planned = plan(&wanted, &there, &Images::new(), &Versions::new(), options);
        (planned.shown.services.last().map(|one| one.fate), planned.remove.len())
    };
    assert_eq!(fate(&Options::default()), (Some(ServiceAction::Left), 0));
    assert_eq!(fate(&Options { prune: true, ..Options::default() }), (Some(ServiceAction::Removed), 1));
}

#[test]
fn another_mode_replaces_the_service() {
    let there =
        carried_out(&make(&stack(WEB), &SwarmSnapshot::default(), &Images::new()), &SwarmSnapshot::default());
    let global = stack(&format!("{WEB}    deploy: {{mode: global}}\n"));
    let planned = make(&global, &there, &Images::new());
    assert_eq!(planned.shown.services[0].fate, ServiceAction::Replaced);
    assert!(planned.work[0].replace);
}

#[test]
fn what_is_taken_is_named() {
    let other = json!({"ID": "x", "Spec": {"Name": "demo_api", "Labels": {NAMESPACE: "demo_"},
        "EndpointSpec": {"Ports": [{"PublishedPort": 80, "TargetPort": 80, "Protocol": "tcp", "PublishMode": "ingress"}]}}});
    let observed = SwarmSnapshot { services: vec![other.into()], ..SwarmSnapshot::default() };
    let wanted = stack(&format!(
        "{WEB}  api: {{image: x:1}}\n  new: {{image: x:1, networks: [theirs]}}\nnetworks: {{theirs: {{external: true}}}}\n"
    ));
    let told: Vec<_> = make(&wanted, &observed, &Images::new()).shown.problems;
    for part in ["the service `demo_api` already exists", "does not exist in the swarm"] {
        assert!(told.iter().any(|problem| problem.message.contains(part)), "{part}: {told:?}");
    }
    let taken = SwarmSnapshot {
        services: vec![
            json!({"ID": "x", "Spec": {"Name": "proxy", "EndpointSpec": {"Ports": [{"PublishedPort": 80, "Protocol": "tcp"}]}}}).into(),
        ],
        ..SwarmSnapshot::default()
    };
    let told = make(&stack(WEB), &taken, &Images::new()).shown.problems;
    assert!(told[0].message.contains("port 80/tcp is used by proxy"), "{told:?}");
}

#[test]
fn a_network_with_other_options_is_named_and_stays() {
    let there = json!({"Id": "1", "Name": "demo_default", "Driver": "overlay", "Internal": false, "Attachable": true, "EnableIPv6": false});
    let observed = SwarmSnapshot { networks: vec![there.into()], ..SwarmSnapshot::default() };
    let planned = make(&stack(WEB), &observed, &Images::new());
    assert!(
        planned.shown.warnings.iter().any(|one| one.message.contains("`attachable` is true")),
        "{:?}",
        planned.shown
    );
    assert!(planned.shown.networks.is_empty());
}

#[test]
fn a_job_that_is_done_is_not_run_again() {
    let job = stack("services: {job: {image: x:1, deploy: {mode: replicated-job, replicas: 2}}}");
    let there =
        carried_out(&make(&job, &SwarmSnapshot::default(), &Images::new()), &SwarmSnapshot::default());
    assert!(make(&job, &there, &Images::new()).work.is_empty());
}

#[test]
fn an_image_that_was_changed_by_hand_is_a_difference_without_the_registry() {
    let wanted = stack(WEB);
    let first = make(&wanted, &SwarmSnapshot::default(), &images(&[("nginx:1", resolved("sha256:1"))]));
    for (image, differs) in [("nginx:1@sha256:2", false), ("nginx:2@sha256:1", true), ("caddy:1", true)] {
        let mut swarm = carried_out(&first, &SwarmSnapshot::default());
        swarm.services[0].edit(|json| json["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] = image.into());
        assert_eq!(!make(&wanted, &swarm, &Images::new()).shown.is_empty(), differs, "{image}");
    }
}

#[test]
fn the_image_of_a_rollback_is_named() {
    let (wanted, with) = (stack(WEB), |digest| images(&[("nginx:1", resolved(digest))]));
    let mut swarm =
        carried_out(&make(&wanted, &SwarmSnapshot::default(), &with("sha256:1")), &SwarmSnapshot::default());
    swarm.services[0].edit(|json| json["UpdateStatus"] = json!({"State": "rollback_completed"}));
    swarm
        .tasks
        .push(json!({"ServiceID": "web", "Spec": {"ContainerSpec": {"Image": "nginx:1@sha256:2"}}}).into());
    let warns = |digest| {
        make(&wanted, &swarm, &with(digest))
            .shown
            .warnings
            .iter()
            .any(|one| one.message.contains("rolled back"))
    };
    assert_eq!(["sha256:1", "sha256:2", "sha256:3"].map(warns), [false, true, false]);
}
