//! The bodies of small requests.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// Creates a volume.
pub fn volume(name: &str, labels: &BTreeMap<String, String>) -> Value {
    json!({ "Name": name, "Labels": labels })
}

/// Prepares a shell command without input. With a terminal, the engine sends the output without frames.
pub fn script(command: &str) -> Value {
    json!({ "Cmd": ["sh", "-c", command], "Tty": true, "AttachStdout": true, "AttachStderr": true })
}

/// Prepares a command with all streams, on a terminal of this kind if there is one.
pub fn exec(command: &[String], user: Option<&str>, terminal: Option<&str>) -> Value {
    json!({
        "Cmd": command, "User": user, "Tty": terminal.is_some(), "Env": terminal.map(|kind| [format!("TERM={kind}")]),
        "AttachStdin": true, "AttachStdout": true, "AttachStderr": true,
    })
}

/// Starts a prepared command.
pub fn start_exec(has_terminal: bool) -> Value {
    json!({ "Tty": has_terminal })
}

/// Creates an overlay network that containers may join too.
pub fn overlay_network(name: &str) -> Value {
    json!({ "Name": name, "Driver": "overlay", "Attachable": true, "CheckDuplicate": true })
}

/// A config that only carries labels, which can change. It must have some content, so it has a line end.
pub fn config_of_labels(name: &str, labels: &Value) -> Value {
    json!({ "Name": name, "Labels": labels, "Data": "Cg==" })
}

/// Unlocks a manager.
pub fn unlock(key: &str) -> Value {
    json!({ "UnlockKey": key })
}

/// Changes the restart policy of a container, such as `no` or `on-failure:3`.
pub fn restart_policy(policy: &str) -> Value {
    let (name, tries) = policy.split_once(':').unwrap_or((policy, "0"));
    json!({ "RestartPolicy": { "Name": name, "MaximumRetryCount": tries.parse::<u32>().unwrap_or_default() } })
}
