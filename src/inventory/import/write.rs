//! Writes the imported nodes as an inventory that people can read and edit.

use super::fit::ImportedNode;
use crate::inventory::document::{Entry, Value};

/// Everything that the inventory is written from.
#[derive(Debug)]
pub(super) struct Cluster<'a> {
    pub(super) name: &'a str,
    pub(super) nodes: &'a [ImportedNode],
    /// The imported file and its format, for the first lines.
    pub(super) origin: &'a str,
    /// The engine that another tool installed.
    pub(super) engine: Option<&'a str>,
}

/// The text of the inventory.
pub(super) fn write(cluster: &Cluster<'_>) -> String {
    let header = format!(
        "yaml-language-server: $schema=./schema.json\n\n\
         Made by `skep inventory import` from {}.\n\
         `skep plan` shows what would change, `skep up` does it. Every key is explained in docs/inventory.md.\n",
        cluster.origin
    );
    let shared = shared(cluster.nodes);
    let mut sections = vec![Entry::new("name", Value::text(cluster.name))];
    if !shared.is_empty() {
        sections.push(Entry::new("defaults", Value::Map(shared.clone())));
    }
    let nodes = cluster.nodes.iter().map(|node| Entry::new(&node.name, Value::Map(keys(node, &shared))));
    sections.push(Entry::new("nodes", Value::Map(nodes.collect())));
    if let Some(engine) = cluster.engine {
        let keep = Value::Map(vec![Entry::new("source", Value::text("keep"))]);
        let why = format!(
            "{engine} stays as it is. Without these two lines, skep installs the distribution's engine."
        );
        sections.push(Entry::new("engine", keep).above(&why));
    }
    let comment: String =
        header.lines().map(|line| format!("# {line}").trim_end().to_owned() + "\n").collect();
    comment + "\n" + &Value::Map(sections).yaml()
}

/// The login keys that all nodes have in common. They are written once, under `defaults`.
fn shared(nodes: &[ImportedNode]) -> Vec<Entry> {
    let [first, _, ..] = nodes else { return Vec::new() };
    first.login.iter().filter(|key| nodes.iter().all(|node| node.login.contains(key))).cloned().collect()
}

/// The keys of a node, without the shared ones.
fn keys(node: &ImportedNode, shared: &[Entry]) -> Vec<Entry> {
    let mut entries = vec![
        Entry::new("address", Value::text(&node.address)),
        Entry::new("role", Value::text(if node.manager { "manager" } else { "worker" })),
    ];
    entries.extend(node.advertise.as_ref().map(|address| Entry::new("advertise", Value::text(address))));
    entries.extend(node.login.iter().filter(|key| !shared.contains(key)).cloned());
    if !node.labels.is_empty() {
        let labels = node.labels.iter().map(|(key, value)| Entry::new(key, Value::text(value)));
        entries.push(Entry::new("labels", Value::Map(labels.collect())));
    }
    entries
}
