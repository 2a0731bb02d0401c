//! Converts a service of a compose file to the engine's specification.

use serde_json::{Value, json};

use super::read::{Problems, Section};
use super::unsupported::{self, HARMLESS};
use super::{Context, IMAGE, check_name, entries, ports, refused, traefik};
use crate::stack::source::Problem;
use crate::stack::tree::{Entry, Place};

/// A service as its files describe it.
#[derive(Debug, Clone)]
pub struct Service {
    /// Its name in the files.
    pub key: String,
    /// Its name in the swarm.
    pub name: String,
    /// Its image as written in the file.
    pub image: String,
    /// The engine's specification. It refers to networks, configs and secrets by name, not by ID.
    pub spec: Value,
    /// The services that it depends on, with their places in the file.
    pub after: Vec<(String, Place)>,
    /// The services that must run or have ended before this one is deployed.
    pub waits_for: Vec<String>,
    /// Those of them that must have ended.
    pub waits_for_end_of: Vec<String>,
    /// The keys of its networks.
    pub(super) networks: Vec<String>,
    /// Its place in the file.
    pub place: Place,
}

/// Keys of a service that are converted.
const CONVERTED: [&str; 33] = [
    "cap_add",
    "cap_drop",
    "command",
    "configs",
    "cpus",
    "credential_spec",
    "depends_on",
    "deploy",
    "dns",
    "dns_opt",
    "dns_search",
    "entrypoint",
    "environment",
    "extra_hosts",
    "group_add",
    "healthcheck",
    "hostname",
    "image",
    "init",
    "isolation",
    "labels",
    "logging",
    "mem_limit",
    "mem_reservation",
    "networks",
    "oom_score_adj",
    "pids_limit",
    "ports",
    "read_only",
    "secrets",
    "stdin_open",
    "stop_grace_period",
    "stop_signal",
];

/// More keys of a service that are converted.
const CONVERTED_TOO: [&str; 6] = ["sysctls", "tty", "ulimits", "user", "volumes", "working_dir"];

impl Context<'_> {
    /// Converts a service. None if its profile is not active, or if it has no image.
    pub(super) fn service(&self, entry: &Entry, problems: &mut Problems) -> Option<Service> {
        let known: Vec<&str> =
            CONVERTED.into_iter().chain(CONVERTED_TOO).chain(HARMLESS).chain(unsupported::keys()).collect();
        let service = Section::new(&entry.value, &known, problems);
        if !self.is_active(entry, service, problems) {
            return None;
        }
        unsupported::check(&entry.value, problems);
        let name = self.scope(&entry.key);
        check_name(&name, "service", &entry.place, problems);
        let image = self.image(entry, service, problems)?;
        let (networks, attachments) = self.attachments(&entry.key, service, problems);
        let mut spec = json!({
            "Name": name,
            "Labels": self.labels(deploy_labels(service, problems)),
            "TaskTemplate": self.task(entry, service, &image, problems),
            "EndpointSpec": ports::endpoint(service, problems),
        });
        spec["TaskTemplate"]["Networks"] = attachments;
        spec["Labels"][IMAGE] = image.clone().into();
        self.deploy(service, &mut spec, problems);
        refused::check(service.node, &spec, problems);
        traefik::check(service.node, &image, problems);
        let needed = service.get("depends_on").map_or(&[][..], |node| entries(node, problems));
        const CONDITIONS: [&str; 3] =
            ["service_started", "service_healthy", "service_completed_successfully"];
        let must_end = |entry: &&Entry| {
            crate::stack::scalar::text(entry.value.nearest("condition")).as_deref() == Some(CONDITIONS[2])
        };
        let condition = |entry: &&Entry| {
            let section = Section::new(&entry.value, &["condition", "restart", "required"], problems);
            section.ignore(&["restart"], problems);
            section
                .word("condition", &CONDITIONS, problems)
                .is_some_and(|condition| condition != CONDITIONS[0])
        };
        Some(Service {
            after: needed.iter().map(|entry| (entry.key.clone(), entry.place.clone())).collect(),
            waits_for: needed.iter().filter(condition).map(|entry| entry.key.clone()).collect(),
            waits_for_end_of: needed.iter().filter(must_end).map(|entry| entry.key.clone()).collect(),
            key: entry.key.clone(),
            name,
            image,
            spec,
            networks,
            place: entry.place.clone(),
        })
    }

    fn image(&self, entry: &Entry, service: Section<'_>, problems: &mut Problems) -> Option<String> {
        let image = service.text("image", problems).filter(|image| !image.is_empty());
        if image.is_none() {
            let help = "add its image, such as `image: nginx:1.29`";
            let problem = Problem::error(&entry.place, format!("`{}` has no `image`", entry.key), help);
            problems.push(Problem {
                of_swarm: service.get("build").or(service.get("provider")).is_some(),
                ..problem
            });
        }
        image
    }

    /// Whether to deploy the service. If it has `profiles`, `COMPOSE_PROFILES` must name one of them.
    fn is_active(&self, entry: &Entry, service: Section<'_>, problems: &mut Problems) -> bool {
        let profiles = service.list("profiles", problems);
        let active = self.project.is_active(service.node);
        if !active {
            let message =
                format!("`{}` is left out: it belongs to the profile {}", entry.key, profiles.join(", "));
            problems.push(Problem::warning(
                &entry.place,
                message,
                "to deploy it, name its profile with `--profile` or in `COMPOSE_PROFILES`",
            ));
        }
        active
    }
}

fn deploy_labels(service: Section<'_>, problems: &mut Problems) -> Vec<(String, Option<String>)> {
    let deploy = service.get("deploy").map(|node| Section { node });
    deploy.map(|deploy| deploy.pairs("labels", problems)).unwrap_or_default()
}
