//! Converts the settings of a service's containers, such as command, environment and health check.

use serde_json::{Value, json};

use super::read::{Problems, Section};
use super::{Context, entries, templates};
use crate::stack::scalar;
use crate::stack::source::Problem;
use crate::stack::tree::Entry;

/// Stands for all capabilities.
const ALL: &str = "ALL";

impl Context<'_> {
    /// The part of the specification whose change restarts the service's tasks.
    pub(super) fn task(
        &self,
        entry: &Entry,
        service: Section<'_>,
        image: &str,
        problems: &mut Problems,
    ) -> Value {
        let (added, dropped) = capabilities(service, problems);
        let dns = ["dns", "dns_search", "dns_opt"].map(|key| service.list(key, problems));
        let dns = dns.iter().any(|list| !list.is_empty()).then(|| {
            let [servers, search, options] = &dns;
            json!({ "Nameservers": servers, "Search": search, "Options": options })
        });
        let container = json!({
            "Image": image,
            "Command": service.list("entrypoint", problems),
            "Args": service.list("command", problems),
            "Hostname": service.text("hostname", problems),
            "Hosts": hosts(service, problems),
            "DNSConfig": dns,
            "Healthcheck": health(service, problems),
            "Env": environment(service, problems),
            "Labels": self.labels(service.pairs("labels", problems)),
            "Dir": service.text("working_dir", problems),
            "User": service.text("user", problems),
            "Groups": service.list("group_add", problems),
            "Mounts": self.mounts(service, problems),
            "StopGracePeriod": service.duration("stop_grace_period", problems),
            "StopSignal": service.text("stop_signal", problems),
            "TTY": service.boolean("tty", problems),
            "OpenStdin": service.boolean("stdin_open", problems),
            "ReadOnly": service.boolean("read_only", problems),
            "Isolation": service.text("isolation", problems),
            "Init": service.boolean("init", problems),
            "Sysctls": service.options("sysctls", problems),
            "CapabilityAdd": added,
            "CapabilityDrop": dropped,
            "Ulimits": limits(service, problems),
            "OomScoreAdj": service.integer("oom_score_adj", problems),
            // Docker's own command sends this empty value. Without it, a later `docker stack deploy` would restart all
            // tasks.
            "Privileges": {},
            "Configs": self.references("configs", service, problems),
            "Secrets": self.references("secrets", service, problems),
        });
        if let Some(credentials) = service.get("credential_spec") {
            let message = format!("`credential_spec` of `{}` is for Windows containers", entry.key);
            problems.push(Problem::warning(&credentials.place, message, "remove it"));
        }
        json!({ "ContainerSpec": container, "LogDriver": logging(service, problems) })
    }
}

/// The environment as `NAME=value`, sorted. For a name without a value, the engine removes the variable of the image.
fn environment(service: Section<'_>, problems: &mut Problems) -> Vec<String> {
    let pairs = service.pairs("environment", problems).into_iter();
    let variable = |(name, value): (String, Option<String>)| match value {
        Some(value) if templates::is_refused(&value) => {
            let all = service.node.nearest("environment");
            let message =
                format!("engines cannot read `{name}` as a template, so its value is passed on as it stands");
            let help = "write `{{\"{{\"}}` for two braces, or a template such as `{{.Node.Hostname}}`";
            problems.push(Problem::warning(&all.get(&name).unwrap_or(all).place, message, help));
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
fn hosts(service: Section<'_>, problems: &mut Problems) -> Vec<String> {
    let hosts = service.list("extra_hosts", problems);
    let turned = hosts.iter().filter_map(|host| host.split_once(':'));
    turned.map(|(name, address)| format!("{address} {name}")).collect()
}

/// The added and the dropped capabilities, sorted and with full names. A capability in both lists is only added.
fn capabilities(service: Section<'_>, problems: &mut Problems) -> (Vec<String>, Vec<String>) {
    let mut named = |key: &str| {
        let full = |name: &String| match name.trim().to_ascii_uppercase() {
            name if name == ALL || name.starts_with("CAP_") => name,
            name => format!("CAP_{name}"),
        };
        let mut names: Vec<String> = service.list(key, problems).iter().map(full).collect();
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

fn limits(service: Section<'_>, problems: &mut Problems) -> Vec<Value> {
    let Some(node) = service.get("ulimits") else { return Vec::new() };
    let mut limits = Vec::new();
    for entry in entries(node, problems) {
        let [soft, hard] = match scalar::integer(&entry.value) {
            Some(both) => [Some(both); 2],
            None => {
                let limit = Section::new(&entry.value, &["soft", "hard"], problems);
                ["soft", "hard"].map(|key| limit.integer(key, problems))
            }
        };
        limits.push(json!({ "Name": entry.key, "Soft": soft, "Hard": hard }));
    }
    limits.sort_by_key(|limit| limit["Name"].as_str().unwrap_or_default().to_owned());
    limits
}

fn health(service: Section<'_>, problems: &mut Problems) -> Value {
    const KNOWN: [&str; 7] =
        ["disable", "test", "interval", "timeout", "retries", "start_period", "start_interval"];
    let Some(node) = service.get("healthcheck") else { return Value::Null };
    let check = Section::new(node, &KNOWN, problems);
    if check.boolean("disable", problems) == Some(true) {
        return json!({ "Test": ["NONE"] });
    }
    let test = check.list("test", problems);
    if test.first().is_some_and(|first| !["CMD", "CMD-SHELL", "NONE"].contains(&first.as_str())) {
        let help = "begin the list with `CMD`, or write the command as text without a list";
        problems.push(Problem::error(
            &node.place,
            format!("a health check cannot begin with `{}`", test[0]),
            help,
        ));
    }
    json!({
        "Test": test,
        "Interval": check.duration("interval", problems),
        "Timeout": check.duration("timeout", problems),
        "Retries": check.integer("retries", problems),
        "StartPeriod": check.duration("start_period", problems),
        "StartInterval": check.duration("start_interval", problems),
    })
}

fn logging(service: Section<'_>, problems: &mut Problems) -> Value {
    let Some(node) = service.get("logging") else { return Value::Null };
    let logging = Section::new(node, &["driver", "options"], problems);
    let options = logging.options("options", problems);
    json!({ "Name": logging.text("driver", problems), "Options": options })
}
