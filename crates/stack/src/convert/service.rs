//! Converts a service of a compose file to the engine's specification.

use serde_json::{Value, json};
use skep_docker::IMAGE;
use skep_inventory::yaml::Pair;
use skep_inventory::{Diagnostic, Location};

use super::read::Section;
use super::unsupported::{self, HARMLESS};
use super::{Context, deploy, ports, refused, schedule, traefik};

/// A service as its files describe it.
#[derive(Debug, Clone, Default)]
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
    pub after: Vec<(String, Location)>,
    /// The services that must run or have ended before this one is deployed.
    pub waits_for: Vec<String>,
    /// Those of them that must have ended.
    pub waits_for_end_of: Vec<String>,
    /// The keys of its networks.
    pub(super) networks: Vec<String>,
    /// Its place in the file.
    pub place: Location,
}

impl Service {
    /// Its specification.
    pub fn spec(&self) -> &skep_docker::Spec {
        skep_docker::Spec::of(&self.spec)
    }

    pub(crate) fn spec_mut(&mut self) -> &mut skep_docker::Spec {
        skep_docker::Spec::of_mut(&mut self.spec)
    }
}

/// Keys of a service that are converted.
pub(super) const CONVERTED: [&str; 40] = [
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
    "security_opt",
    "stdin_open",
    "stop_grace_period",
    "stop_signal",
    "sysctls",
    "tty",
    "ulimits",
    "user",
    "volumes",
    "working_dir",
];

impl Context<'_> {
    /// Converts a service. None if its profile is not active, or if it has no image.
    pub(super) fn service(&self, entry: &Pair) -> Option<Service> {
        let known: Vec<&str> = CONVERTED.into_iter().chain(HARMLESS).chain(unsupported::keys()).collect();
        let service = self.top.open(&entry.value, &known);
        if !self.is_active(entry, service) {
            return None;
        }
        unsupported::check(service);
        let name = self.scope(&entry.key);
        self.check_name(&name, "service", &entry.place);
        let image = self.image(entry, service)?;
        let (networks, attachments) = self.attachments(&entry.key, service);
        let deploy = service.part("deploy", &deploy::KEYS);
        let mut spec = json!({
            "Name": name,
            "Labels": self.labels(deploy),
            "TaskTemplate": self.task(entry, service, &image),
            "EndpointSpec": ports::endpoint(service, deploy),
        });
        spec["TaskTemplate"]["Networks"] = attachments;
        spec["Labels"][IMAGE] = image.clone().into();
        deploy::add(deploy, service, &mut spec);
        refused::check(service, &spec);
        schedule::add(deploy, service, skep_docker::Spec::of_mut(&mut spec));
        traefik::check(service, &image);
        let needed = service.entries("depends_on");
        const CONDITIONS: [&str; 3] =
            ["service_started", "service_healthy", "service_completed_successfully"];
        let must_end = |entry: &&Pair| {
            crate::scalar::text(entry.value.nearest("condition")).as_deref() == Some(CONDITIONS[2])
        };
        let condition = |entry: &&Pair| {
            let section = service.open(&entry.value, &["condition", "restart", "required"]);
            section.ignore(&["restart"]);
            section.word("condition", &CONDITIONS).is_some_and(|condition| condition != CONDITIONS[0])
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

    fn image(&self, entry: &Pair, service: Section<'_>) -> Option<String> {
        let image = service.text("image").filter(|image| !image.is_empty());
        if image.is_none() {
            let help = "add its image, such as `image: nginx:1.29`";
            let problem = Diagnostic::error(entry, format!("`{}` has no `image`", entry.key), help);
            let of_swarm = service.get("build").or(service.get("provider")).is_some();
            service.report(Diagnostic { of_swarm, ..problem });
        }
        image
    }

    /// Whether to deploy the service. If it has `profiles`, `COMPOSE_PROFILES` must name one of them.
    fn is_active(&self, entry: &Pair, service: Section<'_>) -> bool {
        let profiles = service.list("profiles");
        let active = self.project.is_active(service.node);
        if !active {
            let message =
                format!("`{}` is left out: it belongs to the profile {}", entry.key, profiles.join(", "));
            service.warn(
                entry,
                message,
                "to deploy it, name its profile with `--profile` or in `COMPOSE_PROFILES`",
            );
        }
        active
    }
}
