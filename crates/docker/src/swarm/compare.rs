//! Prepares specifications for a comparison.
//!
//! An engine adds some default values to a specification and removes others. So default values are removed from both
//! specifications first.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde_json::{Map, Value, json};

use super::Spec;

/// Mappings whose keys are chosen by the user. An empty value has a meaning there.
const OPEN: [&str; 4] = ["Labels", "Options", "Sysctls", "DriverOpts"];

/// Keys whose value is a command. Their parts are JSON, so that it is known where each argument ends.
pub const COMMANDS: [&str; 3] = ["command", "entrypoint", "healthcheck.test"];
/// Lists whose order has no meaning.
const SETS: [&str; 10] = [
    "Aliases",
    "Configs",
    "Constraints",
    "Env",
    "Mounts",
    "Networks",
    "Platforms",
    "Ports",
    "Secrets",
    "Ulimits",
];

/// Whether the swarm replaces the tasks. It keeps them if only the labels of the service, the number of replicas or the
/// update settings change. If only the placement changes, it keeps the tasks on nodes that are still allowed.
pub fn replaces_tasks(running: &Spec, wanted: &Spec) -> bool {
    !running.template().is_same(wanted.template()) || !running.has_endpoint_of(wanted)
}

/// Whether both have the same mode. Engines cannot change it.
pub fn has_same_mode(one: &Spec, other: &Spec) -> bool {
    mode(&one.json) == mode(&other.json) && one.is_scheduled() == other.is_scheduled()
}

fn mode(spec: &Value) -> Option<&String> {
    spec["Mode"].as_object()?.keys().next()
}

/// Removes the default values of a specification, and the labels in `ignored`. `names` are the names of networks by
/// their IDs, and `clean` gives a path its plain form.
pub fn without_defaults(
    spec: &Spec,
    names: &BTreeMap<String, String>,
    ignored: &[&str],
    clean: fn(&str) -> String,
) -> Spec {
    let mut spec = spec.json.clone();
    let mode = &mut spec["Mode"];
    *mode = match mode.as_object().and_then(|mode| mode.iter().find(|(_, value)| !value.is_null())) {
        Some((name, _)) if name == "Global" => json!({ name: "global" }),
        Some((name, _)) if name == "GlobalJob" => json!({ name: "global-job" }),
        Some((name, value)) => json!({ name: numbers(value) }),
        None => json!({ "Replicated": [1] }),
    };
    if let Some(networks) = spec["TaskTemplate"]["Networks"].as_array_mut() {
        for network in networks {
            if let Some(name) = network["Target"].as_str().and_then(|id| names.get(id)) {
                network["Target"] = name.clone().into();
            }
        }
    }
    for mount in spec
        .pointer_mut("/TaskTemplate/ContainerSpec/Mounts")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
    {
        for key in ["Source", "Target"] {
            if let Some(Value::String(path)) = mount.get_mut(key) {
                *path = clean(path);
            }
        }
    }
    for label in ignored {
        spec["Labels"].as_object_mut().map(|labels| labels.remove(*label));
    }
    Spec::from(reduced("", &spec).unwrap_or_else(|| json!({})))
}

/// The numbers of a mode. 1 is the default.
fn numbers(mode: &Value) -> Vec<i64> {
    let numbers = ["Replicas", "MaxConcurrent", "TotalCompletions"]
        .map(|key| mode.get(key).map(|n| n.as_i64().unwrap_or(1)));
    numbers.into_iter().flatten().collect()
}

fn reduced(parent: &str, value: &Value) -> Option<Value> {
    match value {
        Value::Object(map) if OPEN.contains(&parent) => (!map.is_empty()).then(|| value.clone()),
        Value::Object(map) => {
            let kept = map.iter().filter(|(key, value)| !is_default(parent, key, value));
            let kept: Map<_, _> =
                kept.filter_map(|(key, value)| Some((key.clone(), reduced(key, value)?))).collect();
            (!kept.is_empty()).then_some(Value::Object(kept))
        }
        Value::Array(items) => {
            let mut items: Vec<Value> =
                items.iter().map(|item| reduced(parent, item).unwrap_or_else(|| item.clone())).collect();
            if SETS.contains(&parent) {
                items.sort_by_cached_key(ToString::to_string);
                items.dedup();
            }
            (!items.is_empty()).then_some(Value::Array(items))
        }
        // Engine 29 returns `FD00::53` as `fd00::53`, and older ones as it was sent.
        Value::String(text) if parent == "Nameservers" => {
            Some(text.parse::<IpAddr>().map_or_else(|_| text.clone(), |address| address.to_string()).into())
        }
        value => Some(value.clone()),
    }
}

/// Whether the value is the engine's default.
fn is_default(parent: &str, key: &str, value: &Value) -> bool {
    const SECOND: i64 = 1_000_000_000;
    if value.is_null() {
        return true;
    }
    match (parent, key) {
        // For these keys, a missing value differs from 0 or false.
        (_, "StopGracePeriod") => *value == 10 * SECOND,
        (_, "Init") | ("File", "UID" | "GID") => false,
        ("UpdateConfig" | "RollbackConfig", "Parallelism") => *value == 1,
        ("UpdateConfig" | "RollbackConfig", "Monitor") => *value == 0 || *value == 5 * SECOND,
        ("RestartPolicy", "Delay") => *value == 5 * SECOND,
        ("File", "Mode") => false,
        (_, "FailureAction") => *value == "pause" || *value == "",
        (_, "Order") => *value == "stop-first" || *value == "",
        ("RestartPolicy", "Condition") => *value == "any" || *value == "",
        ("EndpointSpec", "Mode") => *value == "vip" || *value == "",
        (_, "Isolation" | "Consistency") => *value == "default" || *value == "",
        ("TaskTemplate", "ForceUpdate") | (_, "ConfigID" | "SecretID") => true,
        ("TaskTemplate", "Runtime") => *value == "container" || *value == "",
        // The default driver of volumes.
        ("DriverConfig", "Name") => *value == "local" || *value == "",
        _ => *value == "" || *value == false || *value == 0 || *value == 0.0,
    }
}

/// The values of a specification as text, by the keys of a compose file.
pub fn parts(spec: &Spec) -> BTreeMap<String, String> {
    let mut parts = BTreeMap::new();
    collect("", "", &spec.json, &mut parts);
    parts
}

fn collect(prefix: &str, parent: &str, value: &Value, parts: &mut BTreeMap<String, String>) {
    match value {
        Value::Object(map) => {
            // The platforms belong to the image and change only with it.
            for (key, value) in map.iter().filter(|(key, _)| *key != "Platforms") {
                collect(&named(prefix, parent, key), key, value, parts);
            }
        }
        Value::Array(_) if COMMANDS.contains(&prefix) => {
            drop(parts.insert(prefix.to_owned(), value.to_string()))
        }
        Value::Array(items) if parent == "Env" => {
            for item in items.iter().filter_map(Value::as_str) {
                let (name, value) = item.split_once('=').unwrap_or((item, ""));
                parts.insert(format!("{prefix}.{name}"), value.to_owned());
            }
        }
        Value::Array(items) if items.iter().any(Value::is_object) => {
            for item in items {
                let (name, text) = item_of(parent, item);
                let key = if name.is_empty() { prefix.to_owned() } else { format!("{prefix}.{name}") };
                parts.entry(key).and_modify(|first| *first += &format!(", {text}")).or_insert(text);
            }
        }
        value => {
            parts.insert(prefix.to_owned(), text(value));
        }
    }
}

/// The key of a compose file that stands for a key of the engine.
fn named(prefix: &str, parent: &str, key: &str) -> String {
    const NAMES: &[(&str, &str)] = &[
        ("AppArmor", "apparmor"),
        ("Args", "command"),
        ("CapabilityAdd", "cap_add"),
        ("CapabilityDrop", "cap_drop"),
        ("Command", "entrypoint"),
        ("Condition", "condition"),
        ("Configs", "configs"),
        ("Constraints", "constraints"),
        ("DNSConfig", "dns"),
        ("Delay", "delay"),
        ("Dir", "working_dir"),
        ("Env", "environment"),
        ("FailureAction", "failure_action"),
        ("Groups", "group_add"),
        ("Healthcheck", "healthcheck"),
        ("Hostname", "hostname"),
        ("Hosts", "extra_hosts"),
        ("Image", "image"),
        ("Init", "init"),
        ("Interval", "interval"),
        ("Isolation", "isolation"),
        ("Limits", "limits"),
        ("MaxAttempts", "max_attempts"),
        ("MaxFailureRatio", "max_failure_ratio"),
        ("MaxReplicas", "max_replicas_per_node"),
        ("MemoryBytes", "memory"),
        ("Monitor", "monitor"),
        ("Mounts", "volumes"),
        ("NanoCPUs", "cpus"),
        ("NoNewPrivileges", "no-new-privileges"),
        ("OomScoreAdj", "oom_score_adj"),
        ("OpenStdin", "stdin_open"),
        ("Order", "order"),
        ("Parallelism", "parallelism"),
        ("Pids", "pids"),
        ("Ports", "ports"),
        ("Privileges", "security_opt"),
        ("Profile", "profile"),
        ("ReadOnly", "read_only"),
        ("Reservations", "reservations"),
        ("Retries", "retries"),
        ("SELinuxContext", "label"),
        ("Seccomp", "seccomp"),
        ("Secrets", "secrets"),
        ("StopGracePeriod", "stop_grace_period"),
        ("StopSignal", "stop_signal"),
        ("TTY", "tty"),
        ("Test", "test"),
        ("StartInterval", "start_interval"),
        ("StartPeriod", "start_period"),
        ("Sysctls", "sysctls"),
        ("Timeout", "timeout"),
        ("Ulimits", "ulimits"),
        ("User", "user"),
        ("Window", "window"),
    ];
    // The engine has sections that the compose file does not have.
    let key = match (parent, key) {
        ("", "TaskTemplate" | "EndpointSpec") | ("TaskTemplate", "ContainerSpec") => {
            return prefix.to_owned();
        }
        ("", "Labels") => "deploy.labels",
        ("", "Mode") => "deploy.mode",
        ("", "UpdateConfig") => "deploy.update_config",
        ("", "RollbackConfig") => "deploy.rollback_config",
        ("EndpointSpec", "Mode") => "deploy.endpoint_mode",
        ("Mode", "Replicated" | "ReplicatedJob") => return "deploy.replicas".to_owned(),
        ("Mode", _) => return prefix.to_owned(),
        ("TaskTemplate", "Placement") => "deploy.placement",
        ("TaskTemplate", "Resources") => "deploy.resources",
        ("TaskTemplate", "RestartPolicy") => "deploy.restart_policy",
        ("TaskTemplate", "LogDriver") => "logging",
        ("TaskTemplate", "Networks") => "networks",
        ("ContainerSpec", "Labels") => "labels",
        (parent, key) if OPEN.contains(&parent) => key,
        (_, key) => NAMES.iter().find(|(engines, _)| *engines == key).map_or(key, |(_, ours)| *ours),
    };
    if prefix.is_empty() { key.to_owned() } else { format!("{prefix}.{key}") }
}

/// The name and the text of an item of a list.
fn item_of(list: &str, item: &Value) -> (String, String) {
    let part = |key: &str| item.get(key).map(text).unwrap_or_default();
    match list {
        "Ports" => {
            let published =
                if part("PublishedPort").is_empty() { "?".to_owned() } else { part("PublishedPort") };
            let host = if part("PublishMode") == "host" { " on the task's node" } else { "" };
            let protocol = part("Protocol");
            (format!("{}/{protocol}", part("TargetPort")), format!("{published}{host}"))
        }
        "Networks" => (part("Target"), part("Aliases")),
        "Mounts" => {
            let source = if part("Source").is_empty() { part("Type") } else { part("Source") };
            (part("Target"), [vec![source], mount_options("", item)].concat().join(" "))
        }
        "Configs" | "Secrets" => {
            let file = &item["File"];
            let name = file.get("Name").map(text).unwrap_or_default();
            let mode = file["Mode"].as_u64().map(|mode| format!(" {mode:04o}")).unwrap_or_default();
            let owner =
                format!(" {}:{}", file["UID"].as_str().unwrap_or("0"), file["GID"].as_str().unwrap_or("0"));
            (name, part("ConfigName") + &part("SecretName") + &mode + &owner)
        }
        "Ulimits" => (part("Name"), format!("{} {}", part("Soft"), part("Hard"))),
        _ => (String::new(), item.to_string()),
    }
}

/// The options in a part of a mount, as words: `nocopy`, `type=nfs`.
fn mount_options(parent: &str, section: &Value) -> Vec<String> {
    let options_of = |(key, value): (&String, &Value)| {
        let name = match (parent, key.as_str()) {
            ("", "Target" | "Source" | "Type") | ("VolumeOptions", "Labels") => return Vec::new(),
            ("", "ReadOnly") => "ro".to_owned(),
            ("DriverConfig", "Name") => "driver".to_owned(),
            ("Options", _) => key.clone(),
            _ => key.to_lowercase(),
        };
        match value {
            Value::Object(_) => mount_options(key, value),
            Value::Bool(true) => vec![name],
            Value::String(word) if !word.contains(' ') => vec![format!("{name}={word}")],
            _ => vec![format!("{name}={value}")],
        }
    };
    section.as_object().into_iter().flatten().flat_map(options_of).collect()
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(" "),
        other => other.to_string(),
    }
}
