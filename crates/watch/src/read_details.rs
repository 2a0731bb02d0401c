//! Takes from the services and tasks of a swarm what the page may show.

use std::collections::BTreeMap;

use skep_docker::{Rollback, Service, SwarmSnapshot, UpdateState};
use skep_inventory::model::NodeName;
use skep_stack::compare::{COMMIT, Change, compare_services};
use skep_stack::health::Condition;
use skep_stack::image::{Image, without_digest};
use skep_stack::tasks::task_name;

use super::Meter;
use super::details::{Deployment, ServiceDetails, TaskDetails};

/// How many deployments are listed.
const DEPLOYMENTS: usize = 15;
/// The keys whose values are shown. Any other may hold a secret under an innocent name.
const HARMLESS: [&str; 3] = ["deploy.replicas", "deploy.resources.", "ports"];

/// The tasks that run or start on each node.
pub fn tasks(swarm: &SwarmSnapshot, meter: &Meter) -> BTreeMap<NodeName, Vec<TaskDetails>> {
    let names: BTreeMap<_, _> = swarm.services.iter().map(|one| (one.id(), one.name())).collect();
    let mut all: BTreeMap<NodeName, Vec<TaskDetails>> = BTreeMap::new();
    for task in swarm.tasks.iter().filter(|task| task.should_run() && swarm.is_alive(task)) {
        let Some((node, service)) = swarm.member_of(task).zip(names.get(task.service_id())) else {
            continue;
        };
        let node = NodeName::from(node.name());
        let used = meter.container(&node, task.container_id().unwrap_or_default());
        let (memory, processor) = used.unwrap_or_default();
        let name = task_name(service, task);
        let state = task.state().to_owned();
        let is_uncounted = used.is_some() && memory.is_none();
        all.entry(node).or_default().push(TaskDetails {
            name,
            state: state.to_string(),
            memory,
            is_uncounted,
            processor,
        });
    }
    all.values_mut().for_each(|tasks| tasks.sort_by(|one, other| one.name.cmp(&other.name)));
    all
}

/// `newest` has the newest digest of some images, by their name with the tag.
pub fn services(
    swarm: &SwarmSnapshot,
    newest: &BTreeMap<String, String>,
) -> BTreeMap<String, ServiceDetails> {
    let details = |service: &Service| {
        let (image, digest) = tag_and_digest(service.spec().image());
        let newer_image =
            newest.get(&image).filter(|newest| digest.is_some_and(|own| own != **newest)).cloned();
        (service.name().to_owned(), ServiceDetails { image, newer_image, standby: None })
    };
    swarm.services.iter().map(details).collect()
}

fn tag_and_digest(name: &str) -> (String, Option<String>) {
    let image = Image::read(name);
    (Image::read(&without_digest(name)).familiar(), image.exact_digest())
}

/// The last change of each service, the newest first. The swarm keeps no earlier ones.
pub fn deployments(swarm: &SwarmSnapshot) -> Vec<Deployment> {
    let began = |service: &Service| {
        service.update_began().unwrap_or(if service.previous().is_some() {
            service.updated()
        } else {
            service.created()
        })
    };
    let mut services: Vec<_> = swarm.services.iter().map(|service| (began(service), service)).collect();
    // Each run of a job replaces what the swarm knows of its last change.
    services.retain(|(_, service)| service.run_number() == 0 || service.previous().is_some());
    services.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
    let deployment = |(at, service): (_, &Service)| {
        let spec = service.spec();
        let before = service.previous();
        let (condition, result) = match (service.rollback(), service.update()) {
            (Some(Rollback::Underway), _) => (Condition::Starting, "rolling back"),
            (Some(Rollback::Done | Rollback::DoneAsUpdate), _) => (Condition::Failed, "rolled back"),
            (_, UpdateState::Updating) => (Condition::Starting, "updating"),
            (_, update) if update.is_paused() => (Condition::Stopped, "paused"),
            (Some(_), _) => (Condition::Finished, "created"),
            (None, _) => (Condition::Finished, "updated"),
        };
        let changes = before.map(|before| compare_services(before, spec, &BTreeMap::new()).changes);
        let differences = changes.iter().flatten().filter_map(difference).collect();
        // After a rollback, the service has the label of the last good commit again.
        let deployed = if condition == Condition::Failed { before } else { Some(spec) };
        let commit = deployed.and_then(|spec| spec.labels().get(COMMIT)).map(str::to_owned);
        Deployment { at, service: service.name().to_owned(), commit, condition, result, differences }
    };
    services.into_iter().take(DEPLOYMENTS).map(deployment).collect()
}

/// Twelve digits are enough to distinguish two digests.
fn short(value: &str) -> String {
    value.split_once("sha256:").map_or(value.to_owned(), |(start, digits)| format!("{start}{digits:.12}"))
}

fn difference(Change { key, before, after }: &Change) -> Option<String> {
    let is_harmless = key == "image" || HARMLESS.iter().any(|harmless| key.starts_with(harmless));
    Some(match (before, after) {
        _ if key.contains("com.docker.stack.") || key.contains("labels.skep.") => return None,
        (Some(before), Some(after)) if is_harmless => format!("{key}: {} → {}", short(before), short(after)),
        (None, Some(_)) => format!("{key} added"),
        (Some(_), None) => format!("{key} removed"),
        _ => format!("{key} changed"),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_deployment_names_what_has_changed_but_no_value_that_may_be_secret() {
        let spec = |image: &str, word: &str, replicas: u8| {
            let container = json!({
                "Image": image, "Env": [format!("GREETING={word}")], "Args": ["--say", word], "Labels": {"note": word},
            });
            json!({
                "Name": "web_app", "Labels": {COMMIT: format!("{replicas}a"), "traefik.basicauth.users": word},
                "Mode": {"Replicated": {"Replicas": replicas}}, "TaskTemplate": {"ContainerSpec": container},
            })
        };
        let updated = json!({
            "Spec": spec("app:2", "hunter3", 3), "PreviousSpec": spec("app:1", "hunter2", 2),
            "UpdateStatus": {"State": "completed", "StartedAt": "2026-03-02T10:00:00Z"},
        });
        let created = json!({"Spec": {"Name": "db"}, "CreatedAt": "2026-03-01T10:00:00Z"});
        let all = deployments(&SwarmSnapshot {
            services: vec![created.into(), updated.into()],
            ..SwarmSnapshot::default()
        });
        assert_eq!(
            (all[0].result, all[0].commit.as_deref(), all[1].result),
            ("updated", Some("3a"), "created")
        );
        assert_eq!(
            all[0].differences,
            [
                "command changed",
                "deploy.labels.traefik.basicauth.users changed",
                "deploy.replicas: 2 → 3",
                "environment.GREETING changed",
                "image: app:1 → app:2",
                "labels.note changed"
            ]
        );
    }

    #[test]
    fn only_another_digest_of_the_same_tag_is_a_newer_image() {
        let service = |name, image| json!({"Spec": {"Name": name, "TaskTemplate": {"ContainerSpec": {"Image": image}}}});
        let all =
            [("a", "app:1@sha256:old"), ("b", "app:1@sha256:new"), ("c", "app:1"), ("d", "app:2@sha256:old")];
        let swarm = SwarmSnapshot {
            services: all.map(|(name, image)| service(name, image)).map(Into::into).into(),
            ..SwarmSnapshot::default()
        };
        let details = services(&swarm, &[("app:1".to_owned(), "sha256:new".to_owned())].into());
        let newer = details.values().map(|service| service.newer_image.is_some());
        assert_eq!(
            (Vec::from_iter(newer), details["a"].image.as_str()),
            (vec![true, false, false, false], "app:1")
        );
    }
}
