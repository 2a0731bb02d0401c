//! Converts the settings of a service's containers, such as command, environment and health check.

use serde_json::{Value, json};
use skep_inventory::yaml::Pair;

use super::read::Section;
use super::{Context, templates};
use crate::scalar;

/// Stands for all capabilities.
const ALL: &str = "ALL";

impl Context<'_> {
    /// The part of the specification whose change restarts the service's tasks.
    pub(super) fn task(&self, entry: &Pair, service: Section<'_>, image: &str) -> Value {
        let (added, dropped) = capabilities(service);
        let dns = ["dns", "dns_search", "dns_opt"].map(|key| service.list(key));
        let dns = dns.iter().any(|list| !list.is_empty()).then(|| {
            let [servers, search, options] = &dns;
            json!({ "Nameservers": servers, "Search": search, "Options": options })
        });
        let container = json!({
            "Image": image,
            "Command": service.list("entrypoint"),
            "Args": service.list("command"),
            "Hostname": service.text("hostname"),
            "Hosts": hosts(service),
            "DNSConfig": dns,
            "Healthcheck": health(service),
            "Env": environment(service),
            "Labels": self.labels(service),
            "Dir": service.text("working_dir"),
            "User": service.text("user"),
            "Groups": service.list("group_add"),
            "Mounts": self.mounts(service),
            "StopGracePeriod": service.duration("stop_grace_period"),
            "StopSignal": service.text("stop_signal"),
            "TTY": service.boolean("tty"),
            "OpenStdin": service.boolean("stdin_open"),
            "ReadOnly": service.boolean("read_only"),
            "Isolation": service.text("isolation"),
            "Init": service.boolean("init"),
            "Sysctls": service.options("sysctls"),
            "CapabilityAdd": added,
            "CapabilityDrop": dropped,
            "Ulimits": limits(service),
            "OomScoreAdj": service.integer("oom_score_adj"),
            "Privileges": self.privileges(service),
            "Configs": self.references("configs", service),
            "Secrets": self.references("secrets", service),
        });
        if let Some(credentials) = service.get("credential_spec") {
            let message = format!("`credential_spec` of `{}` is for Windows containers", entry.key);
            service.warn(credentials, message, "remove it");
        }
        json!({ "ContainerSpec": container, "LogDriver": logging(service) })
    }
}

/// The environment as `NAME=value`, sorted. For a name without a value, the engine removes the variable of the image.
fn environment(service: Section<'_>) -> Vec<String> {
    let pairs = service.pairs("environment").into_iter();
    let variable = |(name, value): (String, Option<String>)| match value {
        Some(value) if templates::is_refused(&value) => {
            let all = service.node.nearest("environment");
            let message =
                format!("engines cannot read `{name}` as a template, so its value is passed on unchanged");
            let help = "write `{{\"{{\"}}` for two braces, or a template such as `{{.Node.Hostname}}`";
            service.warn(all.get(&name).unwrap_or(all), message, help);
            format!("{name}={}", templates::literal(&value))
        }
        Some(value) => format!("{name}={value}"),
        None => name,
    };
    let mut environment: Vec<_> = pairs.map(variable).collect();
    environment.sort_unstable();
    environment
}

/// The hosts in the engine's form, `ADDRESS NAME`.
fn hosts(service: Section<'_>) -> Vec<String> {
    let hosts = service.list("extra_hosts");
    let turned = hosts.iter().filter_map(|host| host.split_once(':'));
    turned.map(|(name, address)| format!("{address} {name}")).collect()
}

/// The added and the dropped capabilities, sorted and with full names. A capability in both lists is only added.
fn capabilities(service: Section<'_>) -> (Vec<String>, Vec<String>) {
    let named = |key: &str| {
        let full = |name: &String| match name.trim().to_ascii_uppercase() {
            name if name == ALL || name.starts_with("CAP_") => name,
            name => format!("CAP_{name}"),
        };
        let mut names: Vec<String> = service.list(key).iter().map(full).collect();
        if names.iter().any(|name| name == ALL) {
            names = vec![ALL.to_owned()];
        }
        names.sort_unstable();
        names.dedup();
        names
    };
    let (added, mut dropped) = (named("cap_add"), named("cap_drop"));
    dropped.retain(|name| !added.contains(name));
    (added, dropped)
}

fn limits(service: Section<'_>) -> Vec<Value> {
    let mut limits = Vec::new();
    for entry in service.entries("ulimits") {
        let [soft, hard] = match scalar::integer(&entry.value) {
            Some(both) => [Some(both); 2],
            None => {
                let limit = service.open(&entry.value, &["soft", "hard"]);
                ["soft", "hard"].map(|key| limit.integer(key))
            }
        };
        limits.push(json!({ "Name": entry.key, "Soft": soft, "Hard": hard }));
    }
    limits.sort_by_key(|limit| limit["Name"].as_str().unwrap_or_default().to_owned());
    limits
}

fn health(service: Section<'_>) -> Value {
    const KNOWN: [&str; 7] =
        ["disable", "test", "interval", "timeout", "retries", "start_period", "start_interval"];
    let Some(check) = service.section("healthcheck", &KNOWN) else { return Value::Null };
    if check.boolean("disable") == Some(true) {
        return json!({ "Test": ["NONE"] });
    }
    let test = check.list("test");
    if test.first().is_some_and(|first| !["CMD", "CMD-SHELL", "NONE"].contains(&first.as_str())) {
        let help = "begin the list with `CMD`, or write the command as text without a list";
        check.error(check.node, format!("a health check cannot begin with `{}`", test[0]), help);
    }
    json!({
        "Test": test,
        "Interval": check.duration("interval"),
        "Timeout": check.duration("timeout"),
        "Retries": check.integer("retries"),
        "StartPeriod": check.duration("start_period"),
        "StartInterval": check.duration("start_interval"),
    })
}

fn logging(service: Section<'_>) -> Value {
    let Some(logging) = service.section("logging", &["driver", "options"]) else { return Value::Null };
    let options = logging.options("options");
    json!({ "Name": logging.text("driver"), "Options": options })
}
