//! The options of a host's engine, by their names in daemon.json: from that file, from the inventory, and from the
//! engine's command line.

use serde_json::{Map, Value, json};
use skep_agent::resource::{Key, Observed, daemon};
use skep_inventory::model::Inventory;

use crate::cluster::Host;

/// The options of an engine, by their names in daemon.json.
pub type Options = Map<String, Value>;

/// Flags that have another name in daemon.json.
const OTHER_NAMES: [(&str, &str); 21] = [
    ("H", "hosts"),
    ("host", "hosts"),
    ("log-opt", "log-opts"),
    ("default-address-pool", "default-address-pools"),
    ("default-network-opt", "default-network-opts"),
    ("default-ulimit", "default-ulimits"),
    ("registry-mirror", "registry-mirrors"),
    ("insecure-registry", "insecure-registries"),
    ("authorization-plugin", "authorization-plugins"),
    ("node-generic-resource", "node-generic-resources"),
    ("add-runtime", "runtimes"),
    ("exec-opt", "exec-opts"),
    ("storage-opt", "storage-opts"),
    ("dns-opt", "dns-opts"),
    ("label", "labels"),
    ("b", "bridge"),
    ("D", "debug"),
    ("G", "group"),
    ("l", "log-level"),
    ("p", "pidfile"),
    ("s", "storage-driver"),
];

/// All options that the engine has after `skep up`. A plan does not know the command line, because only an audit reads
/// it.
pub fn all(inventory: &Inventory, host: &Host) -> Options {
    let mut options = configured(inventory, host);
    options.extend(on_command_line(host));
    options
}

/// The options of daemon.json and of the inventory, which come first.
pub fn configured(inventory: &Inventory, host: &Host) -> Options {
    let kept = file(host).and_then(|file| file.without_unwanted(&inventory.engine.options).options().ok());
    let mut options = kept.unwrap_or_default();
    for (name, value) in &inventory.engine.options {
        match (options.get_mut(name), value) {
            (Some(Value::Object(there)), Value::Object(wanted)) => there.extend(wanted.clone()),
            _ => drop(options.insert(name.clone(), value.clone())),
        }
    }
    options
}

/// The options of daemon.json. Empty if the file cannot be read.
pub fn in_file(host: &Host) -> Options {
    file(host).and_then(|file| file.options().ok()).unwrap_or_default()
}

fn file(host: &Host) -> Option<&daemon::Observed> {
    if let Ok(Observed::Daemon(file)) = host.observed.get(&Key::Daemon(()))? { Some(file) } else { None }
}

/// Whether an engine with these options writes its rules with nftables.
pub fn has_nftables(options: &Options) -> bool {
    daemon::swarm::refuses_nftables(options) || daemon::swarm::needs_feature(options)
}

/// The option that a flag sets, by the flag's name: `--label` sets `labels`.
pub(crate) fn of_flag(flag: &str) -> &str {
    let name = flag.trim_start_matches('-');
    OTHER_NAMES.iter().find(|(flag, _)| *flag == name).map_or(name, |(_, option)| option)
}

/// The options of the engine's command line.
pub fn on_command_line(host: &Host) -> Options {
    let mut options = Options::new();
    for (name, value) in flags(host).filter_map(option) {
        let value = match name.as_str() {
            "hosts" => json!([value]),
            "default-address-pools" => json!([pool(value)]),
            "log-opts" => {
                value.split_once('=').map_or_else(|| json!({}), |(name, value)| json!({ name: value }))
            }
            _ => switch(value).map_or_else(|| value.into(), Value::Bool),
        };
        match (options.get_mut(&name), value) {
            (Some(Value::Array(there)), Value::Array(more)) => there.extend(more),
            (Some(Value::Object(there)), Value::Object(more)) => there.extend(more),
            (_, value) => drop(options.insert(name, value)),
        }
    }
    options
}

/// The flag that sets an option, as `--NAME=VALUE`. If there are several, the last one counts.
pub fn flag<'a>(host: &'a Host, name: &str) -> Option<&'a str> {
    flags(host).filter(|flag| option(flag).is_some_and(|(own, _)| own == name)).last()
}

fn flags(host: &Host) -> impl Iterator<Item = &str> {
    host.facts.inspection.iter().flat_map(|inspection| &inspection.engine.flags).map(String::as_str)
}

/// The option that a flag sets, and its value.
fn option(flag: &str) -> Option<(String, &str)> {
    let (name, value) = flag.strip_prefix("--")?.split_once('=')?;
    Some((of_flag(name).to_owned(), value))
}

/// A pool as in `--default-address-pool base=10.0.0.0/8,size=24`.
fn pool(value: &str) -> Value {
    let part = |name: &str| value.split(',').find_map(|part| part.strip_prefix(name)?.strip_prefix('='));
    json!({ "base": part("base"), "size": part("size").and_then(|size| size.parse::<u64>().ok()) })
}

/// The value of a switch, in each spelling that dockerd accepts.
fn switch(value: &str) -> Option<bool> {
    match value.to_ascii_lowercase().as_str() {
        "true" | "t" | "1" => Some(true),
        "false" | "f" | "0" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use skep_agent::facts::Inspection;

    use super::*;
    use crate::world::World;

    #[test]
    fn flags_are_read_like_options_of_the_file() {
        for (flags, options) in [
            (&[][..], json!({})),
            (
                &["--bip=10.0.0.1/24", "--userland-proxy=false"],
                json!({"bip": "10.0.0.1/24", "userland-proxy": false}),
            ),
            (&["--iptables=true", "--iptables=0"], json!({"iptables": false})),
            (&["--host=fd://", "--host=tcp://:1"], json!({"hosts": ["fd://", "tcp://:1"]})),
            (
                &["--log-opt=max-size=10m", "--log-opt=max-file=3"],
                json!({"log-opts": {"max-size": "10m", "max-file": "3"}}),
            ),
            (
                &["--default-address-pool=base=10.0.0.0/8,size=24"],
                json!({"default-address-pools": [{"base": "10.0.0.0/8", "size": 24}]}),
            ),
        ] {
            let mut world = World::new("home").manager("n1");
            let mut inspection = Inspection::default();
            inspection.engine.flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
            world.facts_mut("n1").inspection = Some(Box::new(inspection));
            let host = world.hosts.values().next().expect("it answers");
            assert_eq!(Value::from(on_command_line(host)), options, "{flags:?}");
        }
    }
}
