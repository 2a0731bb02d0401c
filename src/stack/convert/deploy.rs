//! Converts the section `deploy` of a service: mode, placement, resources, restarts and updates.

use serde_json::{Value, json};

use super::Context;
use super::read::{Problems, Section};
use crate::stack::source::Problem;

impl Context<'_> {
    /// Adds the values of `deploy`, and of older keys with the same meaning.
    pub(super) fn deploy(&self, service: Section<'_>, spec: &mut Value, problems: &mut Problems) {
        const KNOWN: [&str; 9] = [
            "mode",
            "replicas",
            "labels",
            "endpoint_mode",
            "update_config",
            "rollback_config",
            "resources",
            "restart_policy",
            "placement",
        ];
        let empty = crate::stack::tree::Node::map(&service.node.place);
        let deploy = Section::new(service.get("deploy").unwrap_or(&empty), &KNOWN, problems);
        spec["Mode"] = mode(deploy, service, problems);
        spec["UpdateConfig"] = update(deploy, "update_config", problems);
        spec["RollbackConfig"] = update(deploy, "rollback_config", problems);
        let task = &mut spec["TaskTemplate"];
        task["Resources"] = resources(deploy, service, problems);
        task["RestartPolicy"] = restart(deploy, service, problems);
        task["Placement"] = placement(deploy, problems);
    }
}

fn mode(deploy: Section<'_>, service: Section<'_>, problems: &mut Problems) -> Value {
    const MODES: [&str; 4] = ["replicated", "global", "replicated-job", "global-job"];
    let mode = deploy.word("mode", &MODES, problems).unwrap_or("replicated");
    let replicas = match deploy.integer("replicas", problems) {
        Some(replicas) => Some(replicas),
        None => service.integer("scale", problems),
    };
    if let Some(node) = deploy.get("replicas").filter(|_| mode.starts_with("global")) {
        let help = "remove `replicas`, or use `mode: replicated`";
        problems.push(Problem::refused(
            &node.place,
            format!("a {mode} service has one task on each node"),
            help,
        ));
    }

    match mode {
        "global" => json!({ "Global": {} }),
        "global-job" => json!({ "GlobalJob": {} }),
        "replicated-job" => {
            json!({ "ReplicatedJob": { "MaxConcurrent": replicas, "TotalCompletions": replicas } })
        }
        _ => json!({ "Replicated": { "Replicas": replicas.unwrap_or(1) } }),
    }
}

fn update(deploy: Section<'_>, key: &str, problems: &mut Problems) -> Value {
    const KNOWN: [&str; 6] =
        ["parallelism", "delay", "failure_action", "monitor", "max_failure_ratio", "order"];
    let Some(node) = deploy.get(key) else { return Value::Null };
    let update = Section::new(node, &KNOWN, problems);
    let actions: &[&str] =
        if key == "update_config" { &["continue", "pause", "rollback"] } else { &["continue", "pause"] };
    json!({
        "Parallelism": update.integer("parallelism", problems).unwrap_or(1),
        "Delay": update.duration("delay", problems),
        "FailureAction": update.word("failure_action", actions, problems),
        "Monitor": update.duration("monitor", problems),
        "MaxFailureRatio": update.number("max_failure_ratio", problems),
        "Order": update.word("order", &["stop-first", "start-first"], problems),
    })
}

fn resources(deploy: Section<'_>, service: Section<'_>, problems: &mut Problems) -> Value {
    const LIMITS: [&str; 3] = ["cpus", "memory", "pids"];
    const RESERVATIONS: [&str; 4] = ["cpus", "memory", "generic_resources", "devices"];
    let empty = crate::stack::tree::Node::map(&service.node.place);
    let resources =
        Section::new(deploy.get("resources").unwrap_or(&empty), &["limits", "reservations"], problems);
    let limits = Section::new(resources.get("limits").unwrap_or(&empty), &LIMITS, problems);
    let reserved = Section::new(resources.get("reservations").unwrap_or(&empty), &RESERVATIONS, problems);
    if let Some(devices) = reserved.get("devices") {
        let help = "use `generic_resources`, and declare them in the engines' options";
        problems.push(Problem::warning(&devices.place, "a swarm cannot reserve devices", help));
    }
    let older = |value: Option<i64>, read: &mut dyn FnMut() -> Option<i64>| value.or_else(read);
    let cpus = limits.processors("cpus", problems);
    let memory = limits.size("memory", problems);
    let pids = limits.integer("pids", problems);
    let reserved_memory = reserved.size("memory", problems);
    let mut spec = json!({
        "Limits": {
            "NanoCPUs": older(cpus, &mut || service.processors("cpus", problems)),
            "MemoryBytes": older(memory, &mut || service.size("mem_limit", problems)),
            "Pids": older(pids, &mut || service.integer("pids_limit", problems)),
        },
        "Reservations": {
            "NanoCPUs": reserved.processors("cpus", problems),
            "MemoryBytes": older(reserved_memory, &mut || service.size("mem_reservation", problems)),
            "GenericResources": generic(reserved, problems),
        },
    });
    // For the engine, an empty part differs from a missing one. Docker's own command leaves it out, so the next
    // `docker stack deploy` would restart the tasks.
    for (part, written) in [("Limits", "limits"), ("Reservations", "reservations")] {
        let is_unset = |value: &Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
        if resources.get(written).is_none()
            && spec[part].as_object().is_some_and(|part| part.values().all(is_unset))
        {
            spec[part] = Value::Null;
        }
    }
    spec
}

fn generic(reserved: Section<'_>, problems: &mut Problems) -> Vec<Value> {
    let mut resources = Vec::new();
    for item in reserved.items("generic_resources", problems) {
        let item = Section::new(item, &["discrete_resource_spec"], problems);
        let Some(node) = item.get("discrete_resource_spec") else { continue };
        let resource = Section::new(node, &["kind", "value"], problems);
        let (kind, value) = (resource.text("kind", problems), resource.integer("value", problems));
        resources.push(json!({ "DiscreteResourceSpec": { "Kind": kind, "Value": value } }));
    }
    resources
}

/// Converts `restart_policy`, or the older `restart` if there is none.
fn restart(deploy: Section<'_>, service: Section<'_>, problems: &mut Problems) -> Value {
    const KNOWN: [&str; 4] = ["condition", "delay", "max_attempts", "window"];
    if let Some(node) = deploy.get("restart_policy") {
        let policy = Section::new(node, &KNOWN, problems);
        return json!({
            "Condition": policy.word("condition", &["none", "on-failure", "any"], problems),
            "Delay": policy.duration("delay", problems),
            "MaxAttempts": policy.integer("max_attempts", problems),
            "Window": policy.duration("window", problems),
        });
    }
    let Some(restart) = service.text("restart", problems) else { return Value::Null };
    let (word, tries) = restart.split_once(':').unwrap_or((&restart, ""));
    let tries: Option<u64> = tries.parse().ok();
    match word {
        "always" | "unless-stopped" => json!({ "Condition": "any", "MaxAttempts": tries }),
        "on-failure" => json!({ "Condition": "on-failure", "MaxAttempts": tries }),
        // Docker ignores these values, so tasks that ended are started again.
        "no" | "false" | "" => {
            let message = "in a swarm, tasks are started again in spite of `restart: \"no\"`";
            let help = "use `deploy: {restart_policy: {condition: none}}`";
            problems.push(Problem::warning(
                &service.node.get("restart").map_or_else(Default::default, |node| node.place.clone()),
                message,
                help,
            ));
            Value::Null
        }
        _ => {
            let help = "known values: `always`, `unless-stopped`, `on-failure`, `\"no\"`";
            let place = service.node.get("restart").map_or_else(Default::default, |node| node.place.clone());
            problems.push(Problem::error(&place, format!("unknown value `{restart}`"), help));
            Value::Null
        }
    }
}

fn placement(deploy: Section<'_>, problems: &mut Problems) -> Value {
    let Some(node) = deploy.get("placement") else { return Value::Null };
    let placement = Section::new(node, &["constraints", "preferences", "max_replicas_per_node"], problems);
    let mut preferences = Vec::new();
    for item in placement.items("preferences", problems) {
        let spread = Section::new(item, &["spread"], problems).text("spread", problems);
        preferences.push(json!({ "Spread": { "SpreadDescriptor": spread } }));
    }
    json!({
        "Constraints": placement.list("constraints", problems),
        "Preferences": preferences,
        "MaxReplicas": placement.integer("max_replicas_per_node", problems),
    })
}
