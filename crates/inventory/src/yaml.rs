//! One tree for all YAML: compose files, the files of other tools, and inventories that skep edits or prints. Each value
//! knows its place.

mod read;
mod scalar;
mod write;

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

pub use read::{Dialect, documents};
pub(super) use read::{SYNTAX, repeated_key};
pub(super) use scalar::scalar;
pub use write::Comment;

use super::diagnostic::{Located, Location};

/// A value and its place.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Yaml {
    /// The value.
    pub value: Value,
    /// The place of the value.
    #[serde(skip)]
    pub place: Location,
    /// What its tag says, if it has one that skep knows.
    #[serde(skip)]
    pub mark: Option<Mark>,
}

/// A tag that changes what a value means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// `!reset`: removes the value of earlier files.
    Reset,
    /// `!override`: replaces the value of earlier files instead of merging with it.
    Override,
    /// Not a tag: a later file publishes this port for another target. Compose keeps both, but a swarm needs one.
    PortTaken,
    /// `!vault`: Ansible has encrypted the value.
    Vault,
}

/// A YAML value.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Value {
    /// No value.
    #[default]
    Null,
    /// Text, such as a scalar in quotes.
    Text(String),
    /// A list.
    List(Vec<Yaml>),
    /// A mapping, in the order of the file.
    #[serde(serialize_with = "write::pairs", deserialize_with = "write::pairs_in_order")]
    Map(Vec<Pair>),
    /// A scalar without quotes, as written. It may be a number or a boolean.
    #[serde(serialize_with = "write::plain", deserialize_with = "write::as_plain")]
    Plain(String),
}

/// A key with its value.
#[derive(Debug, Clone)]
pub struct Pair {
    /// The key.
    pub key: String,
    /// The place of the key.
    pub place: Location,
    /// The value.
    pub value: Yaml,
    /// The comment to write. Comments of files are not read.
    pub comment: Option<Comment>,
}

impl Pair {
    /// A key at the place of its value.
    pub fn new(key: impl Into<String>, value: Yaml) -> Self {
        Self { key: key.into(), place: value.place.clone(), value, comment: None }
    }
}

impl Located for Yaml {
    fn location(&self) -> Location {
        self.place.clone()
    }
}

/// A pair is where its key is.
impl Located for Pair {
    fn location(&self) -> Location {
        self.place.clone()
    }
}

/// Compares only the values, not their places.
impl PartialEq for Yaml {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl PartialEq for Pair {
    fn eq(&self, other: &Self) -> bool {
        (&self.key, &self.value) == (&other.key, &other.value)
    }
}

impl Yaml {
    /// A value at a place.
    pub fn new(value: Value, at: &impl Located) -> Self {
        Self { value, place: at.location(), mark: None }
    }

    /// Text at a place.
    pub fn text(text: impl Into<String>, at: &impl Located) -> Self {
        Self::new(Value::Text(text.into()), at)
    }

    /// An empty mapping at a place.
    pub fn map(at: &impl Located) -> Self {
        Self::new(Value::Map(Vec::new()), at)
    }

    /// The value of a key. None if this is not a mapping or has no such key.
    pub fn get(&self, key: &str) -> Option<&Yaml> {
        self.entry(key).map(|entry| &entry.value)
    }

    /// The key with its value.
    pub fn entry(&self, key: &str) -> Option<&Pair> {
        self.entries().iter().find(|entry| entry.key == key)
    }

    /// The value of a key, to change it.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut Yaml> {
        self.entries_mut().iter_mut().find(|entry| entry.key == key).map(|entry| &mut entry.value)
    }

    /// The value below keys with dots between them, or else the last one that exists on the way there.
    pub fn nearest(&self, keys: &str) -> &Yaml {
        let (Ok(node) | Err(node)) = keys.split('.').try_fold(self, |node, key| node.get(key).ok_or(node));
        node
    }

    /// The entries. Empty if this is not a mapping.
    pub fn entries(&self) -> &[Pair] {
        self.as_map().unwrap_or_default()
    }

    /// The same, to change them.
    pub fn entries_mut(&mut self) -> &mut [Pair] {
        match &mut self.value {
            Value::Map(map) => map,
            _ => &mut [],
        }
    }

    /// Removes a key and returns its value.
    pub fn take(&mut self, key: &str) -> Option<Yaml> {
        let Value::Map(map) = &mut self.value else { return None };
        Some(map.remove(map.iter().position(|entry| entry.key == key)?).value)
    }

    /// The items of a list, or else the value itself if there is one.
    pub fn items(&self) -> &[Yaml] {
        self.as_list().unwrap_or(if self.is_null() { &[] } else { std::slice::from_ref(self) })
    }

    /// A mapping of these pairs. If a key appears twice, its last value counts.
    pub fn of_pairs<K: Into<String>>(pairs: impl IntoIterator<Item = (K, Yaml)>, at: &impl Located) -> Self {
        let entries = pairs.into_iter().map(|(key, value)| Pair::new(key, value));
        Self::new(Value::Map(joined(entries, |entry| Some(entry.key.clone()), |old, new| *old = new)), at)
    }

    /// The scalar as it is written, if this is one.
    pub fn as_str(&self) -> Option<&str> {
        if let Value::Text(text) | Value::Plain(text) = &self.value { Some(text) } else { None }
    }

    /// The mapping, if this is one.
    pub fn as_map(&self) -> Option<&[Pair]> {
        match &self.value {
            Value::Map(map) => Some(map),
            _ => None,
        }
    }

    /// The list, if this is one.
    pub fn as_list(&self) -> Option<&[Yaml]> {
        match &self.value {
            Value::List(items) => Some(items),
            _ => None,
        }
    }

    /// Whether there is no value.
    pub fn is_null(&self) -> bool {
        self.value == Value::Null
    }

    /// Whether there is no value, or a list or mapping with nothing in it.
    pub fn is_empty(&self) -> bool {
        self.items().is_empty() || self.as_map().is_some_and(<[Pair]>::is_empty)
    }

    /// Sets a key if this is a mapping. An existing key keeps its position.
    pub fn set(&mut self, key: &str, value: Yaml) {
        if let Some(old) = self.get_mut(key) {
            *old = value;
        } else if let Value::Map(map) = &mut self.value {
            map.push(Pair::new(key, value));
        }
    }
}

/// The items with each name once, at its first position. `join` gets two items of one name.
pub fn joined<T>(
    items: impl IntoIterator<Item = T>,
    name: impl Fn(&T) -> Option<String>,
    join: impl Fn(&mut T, T),
) -> Vec<T> {
    let (mut kept, mut positions) = (Vec::new(), HashMap::new());
    for item in items {
        let position = name(&item).map_or(kept.len(), |name| *positions.entry(name).or_insert(kept.len()));
        match kept.get_mut(position) {
            Some(old) => join(old, item),
            None => kept.push(item),
        }
    }
    kept
}
