//! The common form of all imported formats, and how it is written as an inventory.

use super::secrets::Placeholder;
use super::word::Word;
use crate::file;
use crate::yaml::{Comment, Pair, Yaml};

/// The keys of a node that are not about its login. They never move to `defaults`.
const OWN: [&str; 4] = ["address", "role", "advertise", "labels"];

/// The hosts, as the imported file describes them.
#[derive(Debug, Default)]
pub(super) struct Draft {
    /// The cluster's name, if the file has one.
    pub(super) name: Option<Word>,
    /// In the order of the file.
    pub(super) hosts: Vec<Candidate>,
    /// The engine that another tool installed there, if the file says so.
    pub(super) engine: Option<String>,
}

/// A host that may become a node.
#[derive(Debug, Clone, Default)]
pub(super) struct Candidate {
    pub(super) name: Word,
    /// Its keys in the inventory, not checked yet. [`super::fit`] adds those for the other fields.
    pub(super) node: file::NodeKeys,
    pub(super) address: Word,
    pub(super) port: Option<Word>,
    pub(super) keys: Vec<Word>,
    pub(super) known_hosts: Option<Word>,
    pub(super) secrets: Vec<Placeholder>,
}

impl Draft {
    /// The text of the inventory, for people to read and edit. `origin` is the imported file and its format.
    pub(super) fn write(&self, name: &str, origin: &str) -> String {
        let mut nodes: Vec<_> =
            self.hosts.iter().map(|host| Yaml::of(&host.node).without_unset(&[])).collect();
        let defaults = take_shared(&mut nodes);
        let names = self.hosts.iter().map(|host| &host.name.value);
        let engine = Yaml::mapping(self.engine.iter().map(|_| ("source", Yaml::of(&"keep"))));
        let nodes = Yaml::mapping(names.zip(nodes));
        let sections =
            [("name", Yaml::of(&name)), ("defaults", defaults), ("nodes", nodes), ("engine", engine)];
        let mut inventory = Yaml::mapping(sections).without_unset(&[]);
        if let Some(engine) = &self.engine {
            let why = "stays as it is. Without these two lines, skep installs the distribution's engine.";
            inventory.comment("engine", Comment::Above(format!("{engine} {why}")));
        }
        format!(
            "# yaml-language-server: $schema=./schema.json\n#\n\
             # Made by `skep inventory import` from {origin}.\n\
             # `skep plan` shows what would change, `skep up` does it. Every key is explained in docs/inventory.md.\n\n{}",
            inventory.yaml()
        )
    }
}

/// Takes the login keys that all nodes have in common. They are written once, under `defaults`.
fn take_shared(nodes: &mut [Yaml]) -> Yaml {
    let [first, _, ..] = &*nodes else { return Yaml::default() };
    let is_shared =
        |pair: &&Pair| !OWN.contains(&&*pair.key) && nodes.iter().all(|node| node.entries().contains(pair));
    let shared =
        Yaml::mapping(first.entries().iter().filter(is_shared).map(|pair| (&pair.key, pair.value.clone())));
    for node in nodes {
        shared.entries().iter().for_each(|pair| drop(node.take(&pair.key)));
    }
    shared
}
