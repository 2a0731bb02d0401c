//! The images of an engine.

use serde_json::Value;

use crate::json::{items, text, texts};

/// An item of `/images/json`.
#[derive(Debug)]
pub struct StoredImage(Value);

impl From<&Value> for StoredImage {
    fn from(json: &Value) -> Self {
        Self(json.clone())
    }
}

impl StoredImage {
    /// The items of such a list.
    pub fn all(list: &Value) -> impl Iterator<Item = Self> {
        items(list).map(Self::from)
    }

    /// Its ID in the engine.
    pub fn id(&self) -> &str {
        text(&self.0["Id"])
    }

    /// Its names with tags, then those with digests.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let names = texts(&self.0["RepoTags"]).chain(texts(&self.0["RepoDigests"]));
        names.filter(|name| !name.starts_with('<'))
    }

    /// Its size. Layers that it shares with other images count too.
    pub fn bytes(&self) -> u64 {
        self.0["Size"].as_u64().unwrap_or_default()
    }
}
