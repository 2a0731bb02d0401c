//! YAML values with their places in the files.

use std::collections::HashMap;
use std::ops::Range;

/// The place of a value: a file of the project, and a range of bytes in that file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Place {
    /// The number of the file in [`Sources`](super::source::Sources).
    pub file: usize,
    /// The range of bytes.
    pub span: Range<usize>,
}

/// A value and its place.
#[derive(Debug, Clone)]
pub struct Node {
    /// The value.
    pub value: Value,
    /// The place of the value.
    pub place: Place,
    /// The value's tag for merging, if it has one.
    pub mark: Option<Mark>,
}

/// A tag of the compose specification that changes how files are merged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// `!reset`: removes the value of earlier files.
    Reset,
    /// `!override`: replaces the value of earlier files instead of merging with it.
    Override,
    /// Not a tag: a later file publishes this port for another target. Compose keeps both, but a swarm needs one.
    PortTaken,
}

/// A YAML value.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// No value.
    Null,
    /// A scalar without quotes, as written. It may be a number or a boolean.
    Plain(String),
    /// Text, such as a scalar in quotes.
    Text(String),
    /// A list.
    List(Vec<Node>),
    /// A mapping.
    Map(Map),
}

/// Keys with their values, in the order of the file.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Map(pub Vec<Entry>);

/// A key with its value.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The key.
    pub key: String,
    /// The place of the key.
    pub place: Place,
    /// The value.
    pub value: Node,
}

/// Compares only the values, not their places.
impl PartialEq for Node {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        (&self.key, &self.value) == (&other.key, &other.value)
    }
}

impl Node {
    /// A value at a place.
    pub fn new(value: Value, place: &Place) -> Self {
        Self { value, place: place.clone(), mark: None }
    }

    /// Text at a place.
    pub fn text(text: impl Into<String>, place: &Place) -> Self {
        Self::new(Value::Text(text.into()), place)
    }

    /// An empty mapping at a place.
    pub fn map(place: &Place) -> Self {
        Self::new(Value::Map(Map::default()), place)
    }

    /// The value of a key. None if this is not a mapping or has no such key.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.as_map()?.get(key)
    }

    /// The same, to change it.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        self.entries_mut().iter_mut().find(|entry| entry.key == key).map(|entry| &mut entry.value)
    }

    /// The value below keys with dots between them, or else the last one that exists on the way there.
    pub fn nearest(&self, keys: &str) -> &Node {
        let (Ok(node) | Err(node)) = keys.split('.').try_fold(self, |node, key| node.get(key).ok_or(node));
        node
    }

    /// The entries. Empty if this is not a mapping.
    pub fn entries(&self) -> &[Entry] {
        self.as_map().map_or(&[], |map| &map.0)
    }

    /// The same, to change them.
    pub fn entries_mut(&mut self) -> &mut [Entry] {
        match &mut self.value {
            Value::Map(map) => &mut map.0,
            _ => &mut [],
        }
    }

    /// Removes a key and returns its value.
    pub fn take(&mut self, key: &str) -> Option<Node> {
        let Value::Map(map) = &mut self.value else { return None };
        map.remove(key).map(|entry| entry.value)
    }

    /// The items of a list, or else the value itself if there is one.
    pub fn items(&self) -> &[Node] {
        self.as_list().unwrap_or(if self.is_null() { &[] } else { std::slice::from_ref(self) })
    }

    /// A mapping of these pairs. If a key appears twice, its last value counts.
    pub fn of_pairs(pairs: impl IntoIterator<Item = (String, Node)>, place: &Place) -> Self {
        let entries = pairs.into_iter().map(|(key, value)| Entry { key, place: value.place.clone(), value });
        Self::new(
            Value::Map(Map(joined(entries, |entry| Some(entry.key.clone()), |old, new| *old = new))),
            place,
        )
    }

    /// The mapping, if this is one.
    pub fn as_map(&self) -> Option<&Map> {
        match &self.value {
            Value::Map(map) => Some(map),
            _ => None,
        }
    }

    /// The list, if this is one.
    pub fn as_list(&self) -> Option<&[Node]> {
        match &self.value {
            Value::List(items) => Some(items),
            _ => None,
        }
    }

    /// Whether there is no value.
    pub fn is_null(&self) -> bool {
        self.value == Value::Null
    }

    /// Sets a key if this is a mapping. Does nothing otherwise.
    pub fn set(&mut self, key: &str, value: Node) {
        if let Value::Map(map) = &mut self.value {
            map.set(key, value);
        }
    }
}

impl Map {
    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.entry(key).map(|entry| &entry.value)
    }

    /// The key with its value.
    pub fn entry(&self, key: &str) -> Option<&Entry> {
        self.0.iter().find(|entry| entry.key == key)
    }

    /// Sets a key. An existing key keeps its position.
    pub fn set(&mut self, key: &str, value: Node) {
        match self.0.iter_mut().find(|entry| entry.key == key) {
            Some(entry) => entry.value = value,
            None => {
                let place = value.place.clone();
                self.0.push(Entry { key: key.to_owned(), place, value });
            }
        }
    }

    /// Removes a key and returns it with its value.
    pub fn remove(&mut self, key: &str) -> Option<Entry> {
        let at = self.0.iter().position(|entry| entry.key == key)?;
        Some(self.0.remove(at))
    }

    /// The keys with their values.
    pub fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.0.iter()
    }
}

/// The items with each name once, at its first position. `join` gets two items of one name.
pub(super) fn joined<T>(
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
