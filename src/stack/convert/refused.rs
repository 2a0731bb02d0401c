//! Finds what a manager refuses in a service, so that a deploy does not stop halfway.

use std::collections::BTreeSet;

use serde_json::Value;

use super::read::Problems;
use super::templates;
use crate::stack::image::Image;
use crate::stack::local_files::mounts;
use crate::stack::placement;
use crate::stack::published::ports;
use crate::stack::source::Problem;
use crate::stack::tree::Node;

/// The smallest values other than 0: the key in the file, the place in the specification, the value and its text.
const SMALLEST: [(&str, &str, i64, &str); 19] = [
    ("deploy.resources.limits.memory", "/TaskTemplate/Resources/Limits/MemoryBytes", 4 << 20, "4M"),
    ("deploy.resources.limits.cpus", "/TaskTemplate/Resources/Limits/NanoCPUs", 1_000_000, "0.001"),
    (
        "deploy.resources.reservations.memory",
        "/TaskTemplate/Resources/Reservations/MemoryBytes",
        4 << 20,
        "4M",
    ),
    (
        "deploy.resources.reservations.cpus",
        "/TaskTemplate/Resources/Reservations/NanoCPUs",
        1_000_000,
        "0.001",
    ),
    ("deploy.restart_policy.delay", "/TaskTemplate/RestartPolicy/Delay", 0, "0s"),
    ("deploy.restart_policy.window", "/TaskTemplate/RestartPolicy/Window", 0, "0s"),
    ("deploy.restart_policy.max_attempts", "/TaskTemplate/RestartPolicy/MaxAttempts", 0, "0"),
    ("deploy.placement.max_replicas_per_node", "/TaskTemplate/Placement/MaxReplicas", 0, "0"),
    ("deploy.update_config.delay", "/UpdateConfig/Delay", 0, "0s"),
    ("deploy.update_config.monitor", "/UpdateConfig/Monitor", 0, "0s"),
    ("deploy.update_config.parallelism", "/UpdateConfig/Parallelism", 0, "0"),
    ("deploy.rollback_config.parallelism", "/RollbackConfig/Parallelism", 0, "0"),
    ("deploy.replicas", "/Mode/Replicated/Replicas", 0, "0"),
    ("deploy.replicas", "/Mode/ReplicatedJob/TotalCompletions", 0, "0"),
    ("healthcheck.interval", "/TaskTemplate/ContainerSpec/Healthcheck/Interval", 1_000_000, "1ms"),
    ("healthcheck.timeout", "/TaskTemplate/ContainerSpec/Healthcheck/Timeout", 1_000_000, "1ms"),
    ("healthcheck.start_period", "/TaskTemplate/ContainerSpec/Healthcheck/StartPeriod", 1_000_000, "1ms"),
    ("healthcheck.start_interval", "/TaskTemplate/ContainerSpec/Healthcheck/StartInterval", 1_000_000, "1ms"),
    ("healthcheck.retries", "/TaskTemplate/ContainerSpec/Healthcheck/Retries", 0, "0"),
];

/// Takes the key in the file, a message and its help.
type Report<'a> = &'a mut dyn FnMut(&str, &str, &str);

pub(super) fn check(service: &Node, spec: &Value, problems: &mut Problems) {
    let mut report = |key: &str, message: &str, help: &str| {
        problems.push(Problem::refused(&service.nearest(key).place, message, help))
    };
    for rule in [image, numbers, deployment, published, placeholders] {
        rule(spec, &mut report);
    }
}

/// Reports ports that two services of the stack publish.
pub(super) fn shared_ports(services: &[super::Service], problems: &mut Problems) {
    for (position, service) in services.iter().enumerate() {
        for port in ports(&service.spec) {
            if let Some(owner) = services[..position].iter().find(|other| port.conflicts_with(&other.spec)) {
                let message = format!("port {port} is used by {}", owner.name);
                problems.push(Problem::refused(
                    &service.place,
                    message,
                    "publish another port, such as `8081:80`",
                ));
            }
        }
    }
}

fn image(spec: &Value, report: Report<'_>) {
    let name = spec["TaskTemplate"]["ContainerSpec"]["Image"].as_str().unwrap_or_default();
    if let Some(why) = Image::read(name).mistake() {
        let help = "write a name such as `nginx:1.29`, and set the variables in it";
        report("image", &format!("`{name}` is not the name of an image: {why}"), help);
    }
}

fn numbers(spec: &Value, report: Report<'_>) {
    for (key, pointer, smallest, text) in SMALLEST {
        if spec.pointer(pointer).and_then(Value::as_i64).is_some_and(|value| value != 0 && value < smallest) {
            report(key, &format!("`{key}` must be at least {text}"), "check the number and its unit");
        }
    }
    if spec["UpdateConfig"]["MaxFailureRatio"].as_f64().is_some_and(|ratio| !(0.0..=1.0).contains(&ratio)) {
        report(
            "deploy.update_config.max_failure_ratio",
            "a ratio must be between 0 and 1",
            "write `0.2` for 20 %",
        );
    }
}

fn deployment(spec: &Value, report: Report<'_>) {
    if crate::stack::tasks::is_job(spec) && !spec["UpdateConfig"].is_null() {
        report("deploy.update_config", "a job cannot have `update_config`", "remove it");
    }
    for text in placement::invalid_constraints(spec) {
        let help = "write `node.role == manager`, with `==` or `!=`, and without quotes around the value";
        report("deploy.placement.constraints", &format!("`{text}` is not a constraint"), help);
    }
}

fn published(spec: &Value, report: Report<'_>) {
    if spec["EndpointSpec"]["Mode"] == "dnsrr" && ports(spec).any(|port| !port.on_host) {
        let help =
            "write each port as `{target: 80, published: 8080, mode: host}`, or remove `endpoint_mode`";
        report("deploy.endpoint_mode", "with `dnsrr`, ports cannot be published on all nodes", help);
    }
    let mut seen = BTreeSet::new();
    for port in ports(spec).filter(|port| port.is_fixed() && !seen.insert(port.to_string())) {
        report(
            "ports",
            &format!("port {port} is published twice"),
            "a swarm publishes on all addresses, so keep one of the two",
        );
    }
}

fn placeholders(spec: &Value, report: Report<'_>) {
    let in_mounts = mounts(spec).flat_map(|mount| {
        let volume = &mount["VolumeOptions"];
        let maps =
            [&volume["Labels"], &volume["DriverConfig"]["Options"]].into_iter().filter_map(Value::as_object);
        maps.flat_map(|map| map.values()).chain([&mount["Source"], &mount["Target"]])
    });
    let hostname = ("hostname", &spec["TaskTemplate"]["ContainerSpec"]["Hostname"]);
    for (key, text) in in_mounts.map(|text| ("volumes", text)).chain([hostname]) {
        if text.as_str().is_some_and(templates::is_refused) {
            let help = "they know `{{.Node.Hostname}}`, `{{.Service.Name}}`, `{{.Task.Slot}}` and a few more";
            report(key, &format!("engines cannot fill in the template in `{key}`"), help);
        }
    }
}
