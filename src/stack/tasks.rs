//! Reads tasks, services and nodes as a manager reports them.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;

use crate::cluster::NODE_LABEL;
use crate::registry::{Asker, Cause};

/// The text of a value. Empty if it has none.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The name of a service, config or secret.
pub fn name(object: &Value) -> &str {
    text(&object["Spec"]["Name"])
}

/// A point in time. 1970 if the value is not one.
pub fn time(value: &Value) -> Timestamp {
    text(value).parse().unwrap_or_default()
}

/// A duration, which engines give in nanoseconds. None for 0.
pub fn duration(value: &Value) -> Option<Duration> {
    value.as_u64().filter(|nanoseconds| *nanoseconds > 0).map(Duration::from_nanos)
}

/// The name of a node in the inventory.
pub fn inventory_name(node: &Value) -> Option<&str> {
    node["Spec"]["Labels"][NODE_LABEL].as_str()
}

/// The same, or else its host name.
pub fn node_name(node: &Value) -> &str {
    inventory_name(node).unwrap_or(text(&node["Description"]["Hostname"]))
}

/// Whether the managers have given a node up. After an election, nodes are `unknown` for a moment and keep running.
pub fn is_down(node: &Value) -> bool {
    node["Status"]["State"] == "down"
}

/// Whether a node gets new tasks.
pub fn takes_tasks(node: &Value) -> bool {
    node["Spec"]["Availability"] == "active" && !is_down(node)
}

/// Whether a specification is that of a job.
pub fn is_job(spec: &Value) -> bool {
    !spec["Mode"]["ReplicatedJob"].is_null() || !spec["Mode"]["GlobalJob"].is_null()
}

/// Whether a specification asks for one task on each node.
pub fn is_global(spec: &Value) -> bool {
    !spec["Mode"]["Global"].is_null() || !spec["Mode"]["GlobalJob"].is_null()
}

/// The state of a task, such as `running`.
pub fn state(task: &Value) -> &str {
    text(&task["Status"]["State"])
}

/// Whether a task will never run again.
pub fn has_ended(task: &Value) -> bool {
    ["complete", "shutdown", "failed", "rejected", "remove", "orphaned"].contains(&state(task))
}

/// Whether the swarm wants a task to run, now or after a delay.
pub fn should_run(task: &Value) -> bool {
    ["ready", "running", "complete"].contains(&text(&task["DesiredState"])) && !has_ended(task)
}

/// The name of a task for people: `web_app.2`.
pub fn task_name(service: &str, task: &Value) -> String {
    task["Slot"]
        .as_u64()
        .filter(|slot| *slot > 0)
        .map_or_else(|| service.to_owned(), |slot| format!("{service}.{slot}"))
}

pub(super) fn has_health_check(task: &Value) -> bool {
    task["Spec"]["ContainerSpec"]["Healthcheck"]["Test"][0].as_str().is_some_and(|kind| kind != "NONE")
}

/// Why a task does not run. Passwords are hidden, because an engine may repeat the options of a mount.
pub fn cause(task: &Value) -> String {
    let status = &task["Status"];
    match (text(&status["Err"]), status["ContainerStatus"]["ExitCode"].as_i64()) {
        // An engine stops an unhealthy container, and reports no error if it then ends properly.
        ("", Some(0)) if has_health_check(task) && state(task) == "complete" => {
            "its health check failed, or its program ended by itself".to_owned()
        }
        ("", Some(0)) if state(task) == "complete" => {
            "its program ended without an error, or a health check of its image failed".to_owned()
        }
        ("", Some(code)) => format!("its container ended with exit code {code}"),
        ("", None) => status["Message"].as_str().unwrap_or("it does not run").to_owned(),
        (error, _) if error.contains("unhealthy container") => "its health check failed".to_owned(),
        (error, _) => {
            let error = without_passwords(error.trim_start_matches("task: "));
            hint(&error).map_or(error.clone(), |hint| format!("{error}; {hint}"))
        }
    }
}

/// What to do about a message of an engine or a program, if skep knows it.
pub fn hint(message: &str) -> Option<&'static str> {
    const NO_NFS: &str = "the node's kernel lacks this file system; `skep audit` names the module";
    const HINTS: [(&str, &str); 4] = [
        ("No such image", "check its name, and that the nodes can pull it"),
        ("unknown filesystem type", NO_NFS),
        (": no such device", NO_NFS),
        (
            "field not found, node:",
            "this version of Traefik does not know the option; version 3 needs `--providers.swarm`",
        ),
    ];
    // The message may be of any program, so only causes with signs of their own count.
    let of_registry = || match Cause::of_engine(message) {
        cause @ (Cause::NoTls | Cause::Compression) => cause.help(Asker::Engine),
        _ => None,
    };
    HINTS.iter().find(|(part, _)| message.contains(part)).map(|(_, hint)| *hint).or_else(of_registry)
}

/// Replaces the values after `password=`, `passwd=` and `pass=` with `***`.
pub(super) fn without_passwords(text: &str) -> String {
    let (mut kept, mut rest) = (String::new(), text);
    while let Some(at) =
        ["password=", "passwd=", "pass="].iter().filter_map(|word| Some(rest.find(word)? + word.len())).min()
    {
        kept = kept + &rest[..at] + "***";
        let value = rest[at..].split([',', '"', '\'', '\n']).next().unwrap_or_default();
        let word = value.split(char::is_whitespace).next().unwrap_or_default();
        // A password may have blanks. The engine's reason follows after `: `.
        let more =
            value[word.len()..].split(": ").next().filter(|more| !word.ends_with(':') && !more.contains('='));
        rest = &rest[at + word.len() + more.map_or(0, str::len)..];
    }
    kept + rest
}

#[cfg(test)]
mod tests {
    #[test]
    fn known_errors_come_with_their_fix() {
        for (error, part) in [
            ("http: server gave HTTP response to HTTPS client", "`insecure-registries`"),
            (
                "failed to mount local volume: mount :/x:/y, data: addr=10.0.0.1: no such device",
                "the node's kernel",
            ),
            ("unknown filesystem type 'nfs4'", "the node's kernel"),
            ("task: non-zero exit (137): dockerexec: unhealthy container", "its health check failed"),
        ] {
            let cause = super::cause(&serde_json::json!({"Status": {"Err": error}}));
            assert!(cause.contains(part), "{cause}");
        }
    }
}
