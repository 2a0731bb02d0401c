//! The images of an engine.

use serde_json::Value;

use crate::json::{items, owned, texts};

/// An item of `/images/json`.
#[derive(Debug)]
pub struct StoredImage {
    id: String,
    names: Vec<String>,
    bytes: u64,
}

impl From<&Value> for StoredImage {
    fn from(json: &Value) -> Self {
        let names = texts(&json["RepoTags"]).chain(texts(&json["RepoDigests"]));
        Self {
            id: owned(&json["Id"]),
            names: names.filter(|name| !name.starts_with('<')).map(str::to_owned).collect(),
            bytes: json["Size"].as_u64().unwrap_or_default(),
        }
    }
}

impl StoredImage {
    /// The items of such a list.
    pub fn all(list: &Value) -> impl Iterator<Item = Self> {
        items(list).map(Self::from)
    }

    /// Its ID in the engine.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Its names with tags, then those with digests.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// Its size. Layers that it shares with other images count too.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}
