//! Which `log-opts` belong to which log driver. An engine does not start with an option that its driver does not know.

use serde_json::{Map, Value};

/// The option that names the driver.
pub(super) const DRIVER: &str = "log-driver";

/// The option with the driver's own options.
pub(super) const OPTIONS: &str = "log-opts";

/// The options in `after` that were for the driver in `before`, and that the new driver refuses. Those of `wanted` are the
/// user's choice.
pub(super) fn outdated(
    before: &Map<String, Value>,
    after: &Map<String, Value>,
    wanted: &Map<String, Value>,
) -> Vec<String> {
    let new = driver(after);
    if driver(before) == new {
        return Vec::new();
    }
    let has = |options: &Map<String, Value>, name: &str| {
        options.get(OPTIONS).is_some_and(|all| all.get(name).is_some())
    };
    let names = after.get(OPTIONS).and_then(Value::as_object).into_iter().flat_map(Map::keys);
    names.filter(|name| has(before, name) && !has(wanted, name) && !takes(new, name)).cloned().collect()
}

fn driver(options: &Map<String, Value>) -> &str {
    options.get(DRIVER).and_then(Value::as_str).unwrap_or("json-file")
}

/// Whether each engine from 20.10 on accepts an option for a driver (moby, daemon/logger).
fn takes(driver: &str, option: &str) -> bool {
    match option {
        "mode" | "max-buffer-size" => true,
        "max-size" | "max-file" | "compress" => matches!(driver, "json-file" | "local"),
        "tag" | "labels" | "labels-regex" | "env" | "env-regex" => {
            matches!(driver, "json-file" | "journald" | "syslog" | "gelf" | "fluentd" | "splunk")
        }
        _ => option.starts_with("cache-") || option.starts_with(&format!("{driver}-")),
    }
}
