//! Expands the short forms of a service's keys: a list of `NAME=value` becomes a mapping, and `80:80` becomes a mapping
//! with `published` and `target`. Files can be merged only after this, and later code reads each key in one form only.

use skep_inventory::yaml::{Mark, Value, Yaml};
use skep_inventory::{Diagnostic, Location};

use super::ports;
use super::scalar;
use super::units;

/// Keys that take a mapping, or a list of `NAME=value` with the same meaning.
const PAIRS: [&str; 5] = ["environment", "labels", "sysctls", "annotations", "driver_opts"];

/// Keys that take one value or a list of them.
const LISTS: [&str; 6] = ["dns", "dns_search", "dns_opt", "tmpfs", "env_file", "label_file"];

/// The key for an option in the short form of a volume that a swarm cannot use.
pub(super) const UNUSED_OPTION: &str = "x-skep-unused-option";

/// The key that marks a volume which was written in the short form.
pub(super) const SHORT: &str = "x-skep-short";

/// Expands the short forms of a service. Adds a problem for each value that cannot be read.
pub(super) fn service(service: &mut Yaml, problems: &mut Vec<Diagnostic>) {
    resource(service, problems);
    for key in LISTS {
        change(service, key, as_list);
    }
    change(service, "extra_hosts", |node| list_of(hosts(node), problems, host));
    change(service, "networks", |node| {
        mapping(node, problems, |name, place| (name, Yaml::new(Value::Null, place)))
    });
    change(service, "depends_on", |node| mapping(node, problems, dependency));
    for key in ["command", "entrypoint"] {
        if let Some(written) = service.get(key).cloned() {
            // A later file replaces this too.
            service.set(&written_key(key), Yaml { mark: written.mark.or(Some(Mark::Override)), ..written });
        }
        change(service, key, |node| command(node, problems));
    }
    change(service, "build", |node| build(node, problems));
    change(service, "ports", |node| with_port_defaults(list_of(node, problems, port)));
    change(service, "volumes", |node| list_of(node, problems, volume));
    for key in ["configs", "secrets"] {
        change(service, key, |node| list_of(node, problems, file));
    }

    if let Some(check) = service.get_mut("healthcheck") {
        change(check, "test", health_test);
    }
    if let Some(deploy) = service.get_mut("deploy") {
        resource(deploy, problems);
    }
}

/// Expands the short forms of a network, volume, config or secret.
pub(super) fn resource(resource: &mut Yaml, problems: &mut Vec<Diagnostic>) {
    for key in PAIRS {
        change(resource, key, |node| mapping(node, problems, pair));
    }
}

fn change(node: &mut Yaml, key: &str, with: impl FnOnce(Yaml) -> Yaml) {
    if let Some(value) = node.get_mut(key) {
        *value = Yaml { mark: value.mark, ..with(std::mem::take(value)) };
    }
}

fn as_list(node: Yaml) -> Yaml {
    if scalar::text(&node).is_some() { Yaml::new(Value::List(vec![node.clone()]), &node) } else { node }
}

/// A mapping of texts.
fn texts<const N: usize>(pairs: [(&str, Option<&str>); N], place: &Location) -> Yaml {
    Yaml::of_pairs(pairs.into_iter().filter_map(|(key, text)| Some((key, Yaml::text(text?, place)))), place)
}

/// Turns a list of texts into a mapping.
fn mapping(
    node: Yaml,
    problems: &mut Vec<Diagnostic>,
    read: impl Fn(String, &Location) -> (String, Yaml),
) -> Yaml {
    let Value::List(items) = &node.value else { return node };
    let pairs = items.iter().filter(|item| item.mark != Some(Mark::Reset)).filter_map(|item| {
        let text = scalar::text(item);
        if text.is_none() {
            let help =
                "remove the `- ` before each name to get a mapping, or put quotes around the whole item";
            problems.push(Diagnostic::error(item, "an item of this list must be one piece of text", help));
        }
        Some(read(text?, &item.place))
    });
    Yaml::of_pairs(pairs, &node.place)
}

/// Reads `A=1`, or `B` without a value.
fn pair(text: String, place: &Location) -> (String, Yaml) {
    match text.split_once('=') {
        Some((name, value)) => (name.to_owned(), Yaml::text(value, place)),
        None => (text, Yaml::new(Value::Null, place)),
    }
}

fn dependency(name: String, place: &Location) -> (String, Yaml) {
    (name, texts([("condition", Some("service_started")), ("required", Some("true"))], place))
}

/// Turns a mapping of `extra_hosts` into a sorted list.
fn hosts(node: Yaml) -> Yaml {
    let Value::Map(map) = &node.value else { return node };
    let mut hosts = Vec::new();
    for entry in map.iter() {
        for address in entry.value.as_list().unwrap_or(std::slice::from_ref(&entry.value)) {
            let address = scalar::text(address).unwrap_or_default();
            hosts.push(Yaml::text(format!("{}:{address}", entry.key), entry));
        }
    }
    hosts.sort_by_key(scalar::text);
    Yaml::new(Value::List(hosts), &node.place)
}

/// Writes a host as `NAME:ADDRESS`.
fn host(item: &Yaml, text: &str) -> Result<Vec<Yaml>, Diagnostic> {
    let (name, address) = text.split_once('=').or_else(|| text.split_once(':')).unwrap_or((text, ""));
    if name.is_empty() || address.is_empty() {
        let lacks = if name.is_empty() { "name" } else { "address" };
        return Err(Diagnostic::error(item, format!("`{text}` has no {lacks}"), "write `NAME=ADDRESS`"));
    }
    Ok(vec![Yaml::text(format!("{name}:{}", address.trim_matches(['[', ']'])), &item.place)])
}

/// The key with a command as the user has written it. Compose splits a text in another way than `docker stack`.
pub(super) fn written_key(key: &str) -> String {
    format!("x-skep-{key}")
}

fn build(mut node: Yaml, problems: &mut Vec<Diagnostic>) -> Yaml {
    if scalar::text(&node).is_some() {
        return Yaml::of_pairs([("context", node.clone())], &node);
    }
    for key in ["args", "labels", "additional_contexts"] {
        change(&mut node, key, |node| mapping(node, problems, pair));
    }
    change(&mut node, "secrets", |node| list_of(node, problems, file));
    node
}

fn command(node: Yaml, problems: &mut Vec<Diagnostic>) -> Yaml {
    let Some(text) = scalar::text(&node) else { return as_written(node) };
    let Some(words) = units::split_command(&text) else {
        let help = "close each quote, or write the command as a list: `[\"sh\", \"-c\", \"…\"]`";
        problems.push(Diagnostic::error(&node, "a quote in this command is not closed", help));
        return node;
    };
    let words = words.into_iter().map(|word| Yaml::text(word, &node.place)).collect();
    Yaml::new(Value::List(words), &node.place)
}

/// The words of a command are never numbers: `0755` must not become 493.
fn as_written(mut command: Yaml) -> Yaml {
    let Value::List(words) = &mut command.value else { return command };
    for word in words {
        if let Value::Plain(text) = &word.value {
            word.value = Value::Text(text.clone());
        }
    }
    command
}

fn health_test(node: Yaml) -> Yaml {
    let Some(text) = scalar::text(&node) else { return as_written(node) };
    let words = ["CMD-SHELL", &text].map(|word| Yaml::text(word, &node.place));
    Yaml::new(Value::List(words.into()), &node.place)
}

fn with_port_defaults(mut node: Yaml) -> Yaml {
    let Value::List(ports) = &mut node.value else { return node };
    for port in ports {
        for (key, value) in [("protocol", "tcp"), ("mode", "ingress")] {
            if port.get(key).is_none() {
                port.set(key, Yaml::text(value, &port.place));
            }
        }
    }
    node
}

fn list_of(
    node: Yaml,
    problems: &mut Vec<Diagnostic>,
    read: impl Fn(&Yaml, &str) -> Result<Vec<Yaml>, Diagnostic>,
) -> Yaml {
    let Value::List(items) = node.value else { return node };
    let mut written_out = Vec::new();
    for item in items.into_iter().filter(|item| item.mark != Some(Mark::Reset)) {
        match scalar::text(&item) {
            None => written_out.push(item),
            Some(text) => match read(&item, &text) {
                Ok(items) => written_out.extend(items),
                Err(problem) => problems.push(problem),
            },
        }
    }
    Yaml::new(Value::List(written_out), &node.place)
}

fn port(item: &Yaml, text: &str) -> Result<Vec<Yaml>, Diagnostic> {
    let Some(short) = ports::read(text) else {
        let help = "write `PUBLISHED:TARGET`, such as `8080:80`; add `/udp` for UDP";
        return Err(Diagnostic::error(item, format!("`{text}` is not a port"), help));
    };
    let port = |port: ports::ShortPort| {
        let (target, published) = (port.target.to_string(), port.published.as_deref());
        let (protocol, address) = (Some(&*port.protocol), short.address.as_deref());
        texts(
            [
                ("target", Some(&target)),
                ("published", published),
                ("protocol", protocol),
                ("host_ip", address),
            ],
            &item.place,
        )
    };
    Ok(short.ports.into_iter().map(port).collect())
}

fn volume(item: &Yaml, text: &str) -> Result<Vec<Yaml>, Diagnostic> {
    let odd = |why: &str| {
        let help = "write `SOURCE:TARGET`; add `:ro` to mount it read-only";
        Diagnostic::error(item, format!("`{text}` is not a volume: {why}"), help)
    };
    let parts: Vec<&str> = text.split(':').collect();
    if parts.iter().any(|part| part.is_empty()) {
        return Err(odd("a part of it is empty"));
    }
    let (source, target, options) = match parts[..] {
        [target] => (None, target, ""),
        [source, target] => (Some(source), target, ""),
        [source, target, options] => (Some(source), target, options),
        _ => return Err(odd("it has too many colons")),
    };
    let is_path = source.is_some_and(|source| source.starts_with(['.', '/', '~']));
    let kind = if is_path { "bind" } else { "volume" };
    let mut node = texts([("type", Some(kind)), ("source", source), ("target", Some(target))], &item.place);
    let word = |word: &str| Yaml::text(word, item);
    let mut inner = Yaml::map(&item.place);
    for option in options.split(',') {
        match option {
            "ro" => node.set("read_only", word("true")),
            "rw" => drop(node.take("read_only")),
            "nocopy" if !is_path => inner.set("nocopy", word("true")),
            "private" | "rprivate" | "shared" | "rshared" | "slave" | "rslave" if is_path => {
                inner.set("propagation", word(option))
            }
            // These are for Docker Desktop.
            "" | "cached" | "delegated" | "consistent" => {}
            _ => node.set(UNUSED_OPTION, word(option)),
        }
    }
    if !inner.entries().is_empty() {
        node.set(kind, inner);
    }
    node.set(SHORT, word("true"));
    Ok(vec![node])
}

fn file(item: &Yaml, text: &str) -> Result<Vec<Yaml>, Diagnostic> {
    Ok(vec![texts([("source", Some(text))], &item.place)])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The service with expanded short forms, and the problems.
    fn written_out(text: &str) -> (Yaml, Vec<Diagnostic>) {
        let mut node = skep_inventory::yaml::documents(text, skep_inventory::yaml::Dialect::Compose(0))
            .expect(text)
            .remove(0);
        let mut problems = Vec::new();
        service(&mut node, &mut problems);
        // Only Compose gets that.
        node.take(&written_key("command"));
        (node, problems)
    }

    #[test]
    fn short_and_long_forms_mean_the_same() {
        for (short, long) in [
            ("environment: [A=1, B, C=x=y]", "environment: {A: '1', B: , C: 'x=y'}"),
            ("command: sh -c 'a b'", "command: ['sh', '-c', 'a b']"),
            ("networks: [a, b]", "networks: {a: , b: }"),
            ("dns: 9.9.9.9", "dns: [9.9.9.9]"),
            ("extra_hosts: ['a:1.2.3.4', 'b=[::1]']", "extra_hosts: {b: '::1', a: 1.2.3.4}"),
            ("healthcheck: {test: curl x}", "healthcheck: {test: ['CMD-SHELL', 'curl x']}"),
            ("secrets: [key]", "secrets: [{source: 'key'}]"),
            ("deploy: {labels: [a=b]}", "deploy: {labels: {a: 'b'}}"),
            (
                "ports: ['8080:80']",
                "ports: [{target: '80', published: '8080', protocol: 'tcp', mode: 'ingress'}]",
            ),
        ] {
            let (short_node, problems) = written_out(short);
            assert_eq!(problems, [], "{short}");
            assert_eq!(short_node, written_out(long).0, "{short}");
        }
    }

    #[test]
    fn what_cannot_be_read_is_named() {
        for (text, part) in [
            ("ports: ['80:web']", "`80:web` is not a port"),
            ("environment: [{X: 1}]", "one piece of text"),
            ("networks: [{apps: }]", "one piece of text"),
            ("extra_hosts: [db]", "`db` has no address"),
            ("volumes: ['a::b']", "a part of it is empty"),
            ("volumes: ['a:b:c:d']", "too many colons"),
            ("command: \"echo 'x\"", "is not closed"),
        ] {
            let (_, problems) = written_out(text);
            assert!(problems.iter().any(|problem| problem.message.contains(part)), "{text}: {problems:?}");
        }
    }
}
