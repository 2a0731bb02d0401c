//! Expands the short forms of a service's keys: a list of `NAME=value` becomes a mapping, and `80:80` becomes a mapping
//! with `published` and `target`. Files can be merged only after this, and later code reads each key in one form only.

use super::ports;
use super::scalar;
use super::source::Problem;
use super::tree::{Mark, Node, Place, Value};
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
pub(super) fn service(service: &mut Node, problems: &mut Vec<Problem>) {
    resource(service, problems);
    for key in LISTS {
        change(service, key, as_list);
    }
    change(service, "extra_hosts", |node| list_of(hosts(node), problems, host));
    change(service, "networks", |node| {
        mapping(node, problems, |name, place| (name, Node::new(Value::Null, place)))
    });
    change(service, "depends_on", |node| mapping(node, problems, dependency));
    for key in ["command", "entrypoint"] {
        change(service, key, |node| command(node, problems));
    }
    change(service, "ports", |node| with_port_defaults(list_of(node, problems, port)));
    change(service, "volumes", |node| list_of(node, problems, volume));
    for key in ["configs", "secrets"] {
        change(service, key, |node| list_of(node, problems, file));
    }

    change(service, "healthcheck", |mut node| {
        change(&mut node, "test", health_test);
        node
    });
    change(service, "deploy", |mut node| {
        resource(&mut node, problems);
        node
    });
}

/// Expands the short forms of a network, volume, config or secret.
pub(super) fn resource(resource: &mut Node, problems: &mut Vec<Problem>) {
    for key in PAIRS {
        change(resource, key, |node| mapping(node, problems, pair));
    }
}

fn change(node: &mut Node, key: &str, with: impl FnOnce(Node) -> Node) {
    if let Value::Map(map) = &mut node.value
        && let Some(entry) = map.0.iter_mut().find(|entry| entry.key == key)
    {
        let empty = Node::new(Value::Null, &entry.value.place);
        let old = std::mem::replace(&mut entry.value, empty);
        let mark = old.mark;
        entry.value = with(old);
        entry.value.mark = mark;
    }
}

fn as_list(node: Node) -> Node {
    match node.value {
        Value::Plain(_) | Value::Text(_) => {
            let place = node.place.clone();
            Node::new(Value::List(vec![node]), &place)
        }
        _ => node,
    }
}

/// Turns a list of texts into a mapping.
fn mapping(node: Node, problems: &mut Vec<Problem>, read: impl Fn(String, &Place) -> (String, Node)) -> Node {
    let Value::List(items) = &node.value else { return node };
    let pairs = items.iter().filter(|item| item.mark != Some(Mark::Reset)).filter_map(|item| {
        let text = scalar::text(item);
        if text.is_none() {
            let help =
                "remove the `- ` before each name to get a mapping, or put quotes around the whole item";
            problems.push(Problem::error(
                &item.place,
                "an item of this list must be one piece of text",
                help,
            ));
        }
        Some(read(text?, &item.place))
    });
    Node::of_pairs(pairs, &node.place)
}

/// Reads `A=1`, or `B` without a value.
fn pair(text: String, place: &Place) -> (String, Node) {
    match text.split_once('=') {
        Some((name, value)) => (name.to_owned(), Node::text(value, place)),
        None => (text, Node::new(Value::Null, place)),
    }
}

fn dependency(name: String, place: &Place) -> (String, Node) {
    let pairs = [("condition", "service_started"), ("required", "true")];
    (name, Node::of_pairs(pairs.map(|(key, value)| (key.to_owned(), Node::text(value, place))), place))
}

/// Turns a mapping of `extra_hosts` into a sorted list.
fn hosts(node: Node) -> Node {
    let Value::Map(map) = &node.value else { return node };
    let mut hosts = Vec::new();
    for entry in map.iter() {
        for address in entry.value.as_list().unwrap_or(std::slice::from_ref(&entry.value)) {
            hosts.push(Node::text(
                format!("{}:{}", entry.key, scalar::text(address).unwrap_or_default()),
                &entry.place,
            ));
        }
    }
    hosts.sort_by_key(scalar::text);
    Node::new(Value::List(hosts), &node.place)
}

/// Writes a host as `NAME:ADDRESS`.
fn host(item: &Node, text: &str) -> Result<Vec<Node>, Problem> {
    let (name, address) = text.split_once('=').or_else(|| text.split_once(':')).unwrap_or((text, ""));
    if name.is_empty() || address.is_empty() {
        let lacks = if name.is_empty() { "name" } else { "address" };
        return Err(Problem::error(&item.place, format!("`{text}` has no {lacks}"), "write `NAME=ADDRESS`"));
    }
    Ok(vec![Node::text(format!("{name}:{}", address.trim_matches(['[', ']'])), &item.place)])
}

fn command(node: Node, problems: &mut Vec<Problem>) -> Node {
    let Some(text) = scalar::text(&node) else { return node };
    let Some(words) = units::words(&text) else {
        let help = "close each quote, or write the command as a list: `[\"sh\", \"-c\", \"…\"]`";
        problems.push(Problem::error(&node.place, "a quote in this command is not closed", help));
        return node;
    };
    let words = words.into_iter().map(|word| Node::text(word, &node.place)).collect();
    Node::new(Value::List(words), &node.place)
}

fn health_test(node: Node) -> Node {
    let Some(text) = scalar::text(&node) else { return node };
    let words = ["CMD-SHELL", &text].map(|word| Node::text(word, &node.place));
    Node::new(Value::List(words.into()), &node.place)
}

fn with_port_defaults(mut node: Node) -> Node {
    let Value::List(ports) = &mut node.value else { return node };
    for port in ports {
        for (key, value) in [("protocol", "tcp"), ("mode", "ingress")] {
            if port.get(key).is_none() {
                port.set(key, Node::text(value, &port.place));
            }
        }
    }
    node
}

fn list_of(
    node: Node,
    problems: &mut Vec<Problem>,
    read: impl Fn(&Node, &str) -> Result<Vec<Node>, Problem>,
) -> Node {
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
    Node::new(Value::List(written_out), &node.place)
}

fn port(item: &Node, text: &str) -> Result<Vec<Node>, Problem> {
    let Some(short) = ports::read(text) else {
        let help = "write `PUBLISHED:TARGET`, such as `8080:80`; add `/udp` for UDP";
        return Err(Problem::error(&item.place, format!("`{text}` is not a port"), help));
    };
    let port = |port: ports::Port| {
        let mut node = Node::map(&item.place);
        let mut set = |key: &str, value: String| node.set(key, Node::text(value, &item.place));
        set("target", port.target.to_string());
        if let Some(published) = port.published {
            set("published", published);
        }
        set("protocol", port.protocol);

        if let Some(address) = &short.address {
            set("host_ip", address.clone());
        }
        node
    };
    Ok(short.ports.into_iter().map(port).collect())
}

fn volume(item: &Node, text: &str) -> Result<Vec<Node>, Problem> {
    let odd = |why: &str| {
        let help = "write `SOURCE:TARGET`; add `:ro` to mount it read-only";
        Problem::error(&item.place, format!("`{text}` is not a volume: {why}"), help)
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
    let mut node = Node::map(&item.place);
    let word = |word: &str| Node::text(word, &item.place);
    node.set("type", word(if is_path { "bind" } else { "volume" }));
    if let Some(source) = source {
        node.set("source", word(source));
    }
    node.set("target", word(target));
    let mut inner = Node::map(&item.place);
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
        node.set(if is_path { "bind" } else { "volume" }, inner);
    }
    node.set(SHORT, word("true"));
    Ok(vec![node])
}

fn file(item: &Node, text: &str) -> Result<Vec<Node>, Problem> {
    let mut node = Node::map(&item.place);
    node.set("source", Node::text(text, &item.place));
    Ok(vec![node])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The service with expanded short forms, and the problems.
    fn written_out(text: &str) -> (Node, Vec<Problem>) {
        let mut node = crate::stack::yaml::read(text, 0).expect(text);
        let mut problems = Vec::new();
        service(&mut node, &mut problems);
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
