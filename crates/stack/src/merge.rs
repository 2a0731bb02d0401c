//! Merges several files, or a service with the one that it extends. Mappings are merged, lists are joined, and later
//! values win. Short forms must be expanded first.

use std::collections::HashSet;
use std::path::Path;

use skep_inventory::yaml::{Mark, Pair, Value, Yaml, joined};

use super::scalar;

/// The path of a service.
pub(super) const SERVICE: &str = "services.*";

/// What a later file replaces as a whole in a service, even by no value.
const REPLACED: [&str; 9] = [
    "command",
    "entrypoint",
    "healthcheck.test",
    "ulimits.*",
    "environment.*",
    "labels.*",
    "deploy.labels.*",
    "sysctls.*",
    "annotations.*",
];

/// The lists of a service that have each text once.
const SETS: [&str; 14] = [
    "cap_add",
    "cap_drop",
    "devices",
    "dns",
    "dns_opt",
    "dns_search",
    "expose",
    "extra_hosts",
    "group_add",
    "links",
    "networks.*.aliases",
    "profiles",
    "security_opt",
    "tmpfs",
];

/// The path of a key in a compose file, with `*` for names that users choose: `services.*.ulimits.*.soft`.
pub(super) fn below(path: &str, key: &str) -> String {
    const NAMED: [&str; 11] = [
        "services",
        "networks",
        "depends_on",
        "ulimits",
        "environment",
        "labels",
        "sysctls",
        "annotations",
        "options",
        "driver_opts",
        "args",
    ];
    let last = path.rsplit('.').next().unwrap_or(path);
    match path {
        "" => key.to_owned(),
        "volumes" | "configs" | "secrets" => format!("{path}.*"),
        _ if NAMED.contains(&last) => format!("{path}.*"),
        _ => format!("{path}.{key}"),
    }
}

fn in_service(path: &str) -> &str {
    path.strip_prefix("services.*.").unwrap_or_default()
}

/// The name that identifies an item of a list. A later item with the same name replaces it.
fn name(path: &str, item: &Yaml) -> Option<String> {
    let part = |key: &str| item.get(key).and_then(scalar::text);
    let file = |folder: &str| {
        Some(Path::new(folder).join(part("target").or_else(|| part("source"))?).display().to_string())
    };
    match in_service(path) {
        "ports" => {
            let address = part("host_ip").filter(|address| address != "0.0.0.0");
            Some(format!("{:?}", [address, part("published"), part("target"), part("protocol")]))
        }
        "volumes" => Some(part("target")?.trim_end_matches('/').to_owned()),
        "configs" => file("/"),
        "secrets" => file("/run/secrets"),
        list if SETS.contains(&list) => scalar::text(item),
        _ => None,
    }
}

/// Merges `over` into `base`, which both stand at `path`. The tags of `over` stay, for the files before `base`.
pub(super) fn merge(path: &str, mut base: Yaml, over: Yaml) -> Yaml {
    settle(path, &mut base);
    merge_into(path, &mut base, over);
    base
}

fn merge_into(path: &str, base: &mut Yaml, over: Yaml) {
    let key = in_service(path);
    if over.mark.is_some() || REPLACED.contains(&key) || (key == "logging" && different_drivers(base, &over))
    {
        *base = over;
        return;
    }
    match (&mut base.value, over.value) {
        (_, Value::Null) => return,
        (Value::Map(old), Value::Map(new)) => {
            let join =
                |old: &mut Pair, new: Pair| merge_into(&below(path, &new.key), &mut old.value, new.value);
            *old = joined(old.drain(..).chain(new), |entry| Some(entry.key.clone()), join);
        }
        (Value::List(old), Value::List(new)) if path == "networks.*.ipam.config" => {
            let subnet = |pool: &Yaml| scalar::text(pool.get("subnet")?);
            old.retain(|pool| new.iter().any(|other| subnet(other) == subnet(pool)));
            *old = joined(old.drain(..).chain(new), subnet, |old, new| merge_into(path, old, new));
        }
        (Value::List(old), Value::List(new)) => {
            mark_taken_ports(old, &new);
            old.extend(new);
        }
        (old, new) => *old = new,
    }
    base.place = over.place;
}

fn mark_taken_ports(old: &mut [Yaml], new: &[Yaml]) {
    let published =
        |port: &Yaml| scalar::text(port.get("published")?).zip(scalar::text(port.get("protocol")?));
    let taken: HashSet<_> = new.iter().filter_map(published).collect();
    for port in old.iter_mut().filter(|port| published(port).is_some_and(|port| taken.contains(&port))) {
        port.mark = Some(Mark::PortTaken);
    }
}

fn different_drivers(base: &Yaml, over: &Yaml) -> bool {
    let driver = |node: &Yaml| node.get("driver").and_then(scalar::text);
    matches!((driver(base), driver(over)), (Some(base), Some(over)) if base != over)
}

/// Ends merging: removes the tags, the values with `!reset`, and the items that later ones replace.
pub(super) fn settle(path: &str, node: &mut Yaml) {
    match &mut node.value {
        Value::Map(entries) => {
            entries.retain(|entry| entry.value.mark != Some(Mark::Reset));
            entries.iter_mut().for_each(|entry| settle(&below(path, &entry.key), &mut entry.value));
        }
        Value::List(items) => {
            let kept = items.drain(..).filter(|item| item.mark != Some(Mark::Reset));
            *items = joined(kept, |item| name(path, item), |old, new| *old = new);
            items.iter_mut().for_each(|item| settle(path, item));
        }
        _ => {}
    }
    node.mark.take_if(|mark| *mark != Mark::PortTaken);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::long_form;

    fn service(text: &str) -> Yaml {
        let mut node = skep_inventory::yaml::documents(text, skep_inventory::yaml::Dialect::Compose(0))
            .expect(text)
            .remove(0);
        let mut problems = Vec::new();
        long_form::service(&mut node, &mut problems);
        assert_eq!(problems, [], "{text}");
        node
    }

    fn merge(base: Yaml, over: Yaml) -> Yaml {
        let mut merged = super::merge(SERVICE, base, over);
        settle(SERVICE, &mut merged);
        merged
    }

    #[test]
    fn later_files_win_where_they_must() {
        for (base, over, merged) in [
            ("image: a", "image: b", "image: b"),
            ("image: a", "user: b", "{image: a, user: b}"),
            ("environment: [A=1, B=2]", "environment: {B: 3}", "environment: {A: '1', B: 3}"),
            ("command: a b", "command: c", "command: c"),
            ("ports: ['80:80', '81:81']", "ports: ['80:8080']", "ports: ['80:80', '81:81', '80:8080']"),
            ("ports: ['53:53', '53:53/udp']", "ports: ['1:1']", "ports: ['53:53', '53:53/udp', '1:1']"),
            ("ports: ['80']", "ports: ['81']", "ports: ['80', '81']"),
            ("volumes: ['a:/x']", "volumes: ['b:/x', 'c:/y']", "volumes: ['b:/x', 'c:/y']"),
            ("cap_add: [A]", "cap_add: [A, B]", "cap_add: [A, B]"),
            ("deploy: {replicas: 2}", "deploy: {mode: x}", "deploy: {replicas: 2, mode: x}"),
            (
                "healthcheck: {test: a, retries: 3}",
                "healthcheck: {test: b}",
                "healthcheck: {test: b, retries: 3}",
            ),
            ("logging: {driver: a, options: {x: 1}}", "logging: {driver: b}", "logging: {driver: b}"),
            (
                "logging: {driver: a, options: {x: 1}}",
                "logging: {options: {y: 2}}",
                "logging: {driver: a, options: {x: 1, y: 2}}",
            ),
            ("ports: ['80:80']", "ports: !override ['81:81']", "ports: ['81:81']"),
            ("{ports: ['80:80'], user: a}", "ports: !reset []", "user: a"),
            ("image: a", "image:", "image: a"),
        ] {
            assert_eq!(merge(service(base), service(over)), service(merged), "{base} + {over}");
        }
    }

    proptest! {
        #[test]
        fn merging_twice_is_merging_once(
            base in "\\{(environment: \\{A: [0-9]\\}, )?(ports: \\['8[0-9]:80'\\], )?image: [a-c]\\}",
            over in "\\{(environment: \\{[AB]: [0-9]\\}, )?(ports: \\['8[0-9]:8[01]'\\], )?user: [a-c]\\}",
        ) {
            let once = merge(service(&base), service(&over));
            prop_assert_eq!(merge(once.clone(), service(&over)), once);
        }
    }
}
