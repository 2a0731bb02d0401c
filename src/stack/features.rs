//! Settings that only newer engines know. Older ones drop them without a word.

use serde_json::Value;

use super::placement::eligible;
use super::plan::advice;
use super::tasks::{node_name, text};
use crate::cluster::Finding;
use crate::words::list;

/// The key of the file, the path below the container's specification, and the first engine that knows it.
const FEATURES: [(&str, &[&str], u32); 6] = [
    ("security_opt: no-new-privileges", &["Privileges", "NoNewPrivileges"], 25),
    ("security_opt: seccomp", &["Privileges", "Seccomp"], 25),
    ("security_opt: apparmor", &["Privileges", "AppArmor"], 25),
    ("healthcheck.start_interval", &["Healthcheck", "StartInterval"], 25),
    ("volume.subpath", &["Mounts", "VolumeOptions", "Subpath"], 26),
    ("oom_score_adj", &["OomScoreAdj"], 27),
];

/// Removes what a manager would drop, because it would be a difference for ever. Returns the warnings.
pub(super) fn fit(spec: &mut Value, running: Option<&Value>, nodes: &[Value]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for (key, path, needed) in FEATURES {
        let Some(reduced) = without(spec, path) else { continue };
        let (used, is_manager) = (eligible(spec, nodes), |node: &Value| node["Spec"]["Role"] == "manager");
        let is_old = |node: &&Value| version(node).is_some_and(|version| version < needed);
        let old: Vec<_> =
            nodes.iter().filter(|node| is_manager(node) || used.contains(node)).filter(is_old).collect();
        if old.iter().any(|node| is_manager(node))
            && running.is_none_or(|running| without(running, path).is_none())
        {
            *spec = reduced;
        }
        if !old.is_empty() {
            let mut names: Vec<_> = old.into_iter().map(node_name).collect();
            names.sort_unstable();
            let message = format!(
                "{}: `{key}` needs engine {needed}, so it has no effect with the engine of {}",
                text(&spec["Name"]),
                list(&names)
            );
            warnings.push(advice(
                message,
                "remove it, or get newer engines with `engine.source` in the inventory",
            ));
        }
    }
    warnings
}

fn version(node: &Value) -> Option<u32> {
    text(&node["Description"]["Engine"]["EngineVersion"]).split('.').next()?.parse().ok()
}

/// The specification without a setting. None if it does not have it.
fn without(spec: &Value, path: &[&str]) -> Option<Value> {
    fn clear(value: &mut Value, path: &[&str]) {
        match (value, path) {
            (Value::Array(items), _) => items.iter_mut().for_each(|item| clear(item, path)),
            (value, [key, below @ ..]) => {
                value.get_mut(key).into_iter().for_each(|value| clear(value, below))
            }
            (value, []) if *value != 0 => *value = Value::Null,
            _ => {}
        }
    }
    let mut reduced = spec.clone();
    clear(&mut reduced["TaskTemplate"]["ContainerSpec"], path);
    (reduced != *spec).then_some(reduced)
}
