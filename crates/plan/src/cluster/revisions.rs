//! The states of the inventory that a swarm was brought to. The swarm keeps them in the label [`REVISIONS_LABEL`], so
//! that every computer can recognise an old copy of the file.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use skep_agent::facts::engine::Cluster;
use skep_inventory::model::{Inventory, NodeName, Role};

use crate::cluster::REVISIONS_LABEL;
use crate::cluster::lasting::LastingEffects;

/// Version of the label's JSON. Labels of other versions are ignored.
const VERSION: u32 = 1;
/// How many revisions the swarm keeps. Every look at a manager reads them.
const KEPT: usize = 20;
/// How many changes of nodes a revision lists.
const LISTED: usize = 6;

/// One state of one inventory file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileState {
    /// The computer that has the file.
    pub computer: String,
    /// Its real path there.
    pub path: String,
    /// The beginning of the SHA-256 of its content, whatever its line ends are.
    pub sum: String,
    /// When it was saved.
    pub saved: Timestamp,
}

impl FileState {
    /// Whether both are states of one file.
    pub fn is_same_file(&self, other: &Self) -> bool {
        (&self.computer, &self.path) == (&other.computer, &other.path)
    }
}

/// A run that brought the swarm to another state of the inventory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    /// Its inventory.
    pub file: FileState,
    /// The user who started it.
    pub user: String,
    /// When it ended.
    pub when: Timestamp,
    /// How its nodes differed from those before, in words.
    pub changes: Vec<String>,
}

impl std::fmt::Display for Revision {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { file: FileState { computer, path, .. }, user, when, changes } = self;
        write!(f, "{user}@{computer} applied {path} on {}", when.strftime("%Y-%m-%d at %H:%M UTC"))?;
        if changes.is_empty() { Ok(()) } else { write!(f, " ({})", changes.join(", ")) }
    }
}

/// What a swarm remembers of its inventory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revisions {
    version: u32,
    /// The nodes of the newest revision.
    pub nodes: BTreeMap<NodeName, Role>,
    /// The newest comes first.
    pub list: Vec<Revision>,
    #[serde(default, skip_serializing_if = "LastingEffects::is_empty")]
    lasting: LastingEffects,
}

impl Revisions {
    /// Reads the label. Empty if the swarm has none.
    pub fn of(cluster: &Cluster) -> Self {
        Self::read(cluster.labels.get(REVISIONS_LABEL).map(String::as_str))
    }

    /// The same from the value of the label.
    pub fn read(label: Option<&str>) -> Self {
        let read = label.and_then(|text| serde_json::from_str::<Self>(text).ok());
        read.filter(|revisions| revisions.version == VERSION).unwrap_or_default()
    }

    /// The effects of the newest revision that outlast their keys.
    pub fn lasting(&self) -> &LastingEffects {
        &self.lasting
    }

    /// The revisions that came after this state of a file. Its content decides that if the swarm has seen it, because a
    /// copy gets a new time.
    pub fn since(&self, file: &FileState) -> &[Revision] {
        let seen = self.list.iter().position(|revision| revision.file.sum == file.sum);
        let newer = || self.list.iter().take_while(|revision| revision.file.saved > file.saved).count();
        &self.list[..seen.unwrap_or_else(newer)]
    }

    /// Whether the swarm last followed this very file, and the file has not been replaced by an older one.
    pub fn is_edited_original(&self, file: &FileState) -> bool {
        self.list
            .first()
            .is_some_and(|newest| file.is_same_file(&newest.file) && file.saved >= newest.file.saved)
    }

    /// The text of the label after a run with this inventory. None if that is the newest revision already.
    pub fn label_after(
        mut self,
        inventory: &Inventory,
        file: &FileState,
        user: &str,
        when: Timestamp,
    ) -> Option<String> {
        let lasting = LastingEffects::of(inventory);
        if self.list.first().is_some_and(|newest| newest.file.sum == file.sum) {
            // An earlier skep has noted no effects.
            if self.lasting.is_empty() && !lasting.is_empty() {
                return serde_json::to_string(&Self { lasting, ..self }).ok();
            }
            return None;
        }
        let nodes = inventory.nodes.iter().map(|node| (node.name.clone(), node.role)).collect();
        let changes = if self.list.is_empty() { Vec::new() } else { changes(&self.nodes, &nodes) };
        self.list.insert(0, Revision { file: file.clone(), user: user.to_owned(), when, changes });
        self.list.truncate(KEPT);
        serde_json::to_string(&Self { version: VERSION, nodes, list: self.list, lasting }).ok()
    }
}

fn changes(before: &BTreeMap<NodeName, Role>, after: &BTreeMap<NodeName, Role>) -> Vec<String> {
    let changed = after.iter().filter_map(|(name, role)| match before.get(name) {
        None => Some(format!("added the {role} {name}")),
        Some(old) => (old != role).then(|| format!("made {name} a {role}")),
    });
    let removed =
        before.keys().filter(|name| !after.contains_key(*name)).map(|name| format!("took out {name}"));
    let mut changes: Vec<String> = changed.chain(removed).collect();
    if changes.len() > LISTED {
        let more = changes.split_off(LISTED).len();
        changes.push(format!("{more} more"));
    }
    changes
}
