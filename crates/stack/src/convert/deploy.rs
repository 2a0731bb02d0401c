//! Converts the section `deploy` of a service: mode, placement, resources, restarts and updates.

use serde_json::{Value, json};

use super::read::Section;

/// The keys of `deploy`.
pub(super) const KEYS: [&str; 9] = [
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

/// Adds the values of `deploy`, and of older keys with the same meaning.
pub(super) fn add(deploy: Section<'_>, service: Section<'_>, spec: &mut Value) {
    spec["Mode"] = mode(deploy, service);
    spec["UpdateConfig"] = update(deploy, "update_config");
    spec["RollbackConfig"] = update(deploy, "rollback_config");
    let task = &mut spec["TaskTemplate"];
    task["Resources"] = resources(deploy, service);
    task["RestartPolicy"] = restart(deploy, service);
    task["Placement"] = placement(deploy);
}

fn mode(deploy: Section<'_>, service: Section<'_>) -> Value {
    const MODES: [&str; 4] = ["replicated", "global", "replicated-job", "global-job"];
    let mode = deploy.word("mode", &MODES).unwrap_or("replicated");
    let replicas = deploy.integer("replicas").or_else(|| service.integer("scale"));
    if let Some(node) = deploy.get("replicas").filter(|_| mode.starts_with("global")) {
        let help = "remove `replicas`, or use `mode: replicated`";
        deploy.refuse(node, format!("a {mode} service has one task on each node"), help);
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

fn update(deploy: Section<'_>, key: &str) -> Value {
    const KNOWN: [&str; 6] =
        ["parallelism", "delay", "failure_action", "monitor", "max_failure_ratio", "order"];
    let Some(update) = deploy.section(key, &KNOWN) else { return Value::Null };
    let actions: &[&str] =
        if key == "update_config" { &["continue", "pause", "rollback"] } else { &["continue", "pause"] };
    json!({
        "Parallelism": update.integer("parallelism").unwrap_or(1),
        "Delay": update.duration("delay"),
        "FailureAction": update.word("failure_action", actions),
        "Monitor": update.duration("monitor"),
        "MaxFailureRatio": update.number("max_failure_ratio"),
        "Order": update.word("order", &["stop-first", "start-first"]),
    })
}

fn resources(deploy: Section<'_>, service: Section<'_>) -> Value {
    const LIMITS: [&str; 3] = ["cpus", "memory", "pids"];
    const RESERVATIONS: [&str; 4] = ["cpus", "memory", "generic_resources", "devices"];
    let resources = deploy.part("resources", &["limits", "reservations"]);
    let limits = resources.part("limits", &LIMITS);
    let reserved = resources.part("reservations", &RESERVATIONS);
    if let Some(devices) = reserved.get("devices") {
        let help = "use `generic_resources`, and declare them in the engines' options";
        deploy.warn(devices, "a swarm cannot reserve devices", help);
    }
    let mut spec = json!({
        "Limits": {
            "NanoCPUs": limits.processors("cpus").or_else(|| service.processors("cpus")),
            "MemoryBytes": limits.size("memory").or_else(|| service.size("mem_limit")),
            "Pids": limits.integer("pids").or_else(|| service.integer("pids_limit")),
        },
        "Reservations": {
            "NanoCPUs": reserved.processors("cpus"),
            "MemoryBytes": reserved.size("memory").or_else(|| service.size("mem_reservation")),
            "GenericResources": generic(reserved),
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

fn generic(reserved: Section<'_>) -> Vec<Value> {
    let items = reserved.sections("generic_resources", &["discrete_resource_spec"]);
    let spec = |one: Section<'_>| json!({ "Kind": one.text("kind"), "Value": one.integer("value") });
    let resources = items.filter_map(|item| item.section("discrete_resource_spec", &["kind", "value"]));
    resources.map(|resource| json!({ "DiscreteResourceSpec": spec(resource) })).collect()
}

/// Converts `restart_policy`, or the older `restart` if there is none.
fn restart(deploy: Section<'_>, service: Section<'_>) -> Value {
    const KNOWN: [&str; 4] = ["condition", "delay", "max_attempts", "window"];
    if let Some(policy) = deploy.section("restart_policy", &KNOWN) {
        return json!({
            "Condition": policy.word("condition", &["none", "on-failure", "any"]),
            "Delay": policy.duration("delay"),
            "MaxAttempts": policy.integer("max_attempts"),
            "Window": policy.duration("window"),
        });
    }
    let Some(restart) = service.text("restart") else { return Value::Null };
    let (word, tries) = restart.split_once(':').unwrap_or((&restart, ""));
    let tries: Option<u64> = tries.parse().ok();
    match word {
        "always" | "unless-stopped" => json!({ "Condition": "any", "MaxAttempts": tries }),
        "on-failure" => json!({ "Condition": "on-failure", "MaxAttempts": tries }),
        // Docker ignores these values, so tasks that ended are started again.
        "no" | "false" | "" => {
            let message = "in a swarm, tasks are started again even with `restart: \"no\"`";
            let help = "use `deploy: {restart_policy: {condition: none}}`";
            service.warn(service.node.nearest("restart"), message, help);
            Value::Null
        }
        _ => {
            let help = "known values: `always`, `unless-stopped`, `on-failure`, `\"no\"`";
            service.error(service.node.nearest("restart"), format!("unknown value `{restart}`"), help);
            Value::Null
        }
    }
}

fn placement(deploy: Section<'_>) -> Value {
    let Some(placement) =
        deploy.section("placement", &["constraints", "preferences", "max_replicas_per_node"])
    else {
        return Value::Null;
    };
    let spread = |item: Section<'_>| json!({ "Spread": { "SpreadDescriptor": item.text("spread") } });
    let preferences: Vec<_> = placement.sections("preferences", &["spread"]).map(spread).collect();
    json!({
        "Constraints": placement.list("constraints"),
        "Preferences": preferences,
        "MaxReplicas": placement.integer("max_replicas_per_node"),
    })
}
