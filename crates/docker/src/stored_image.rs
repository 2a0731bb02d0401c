//! The images of an engine.

use serde_json::Value;

use crate::json::{items, text, texts};

view! {
    /// An item of `/images/json`.
    StoredImage
}

impl<'a> StoredImage<'a> {
    /// The items of such a list.
    pub fn all(list: &'a Value) -> impl Iterator<Item = Self> {
        items(list).map(Self)
    }

    /// Its ID.
    pub fn id(self) -> &'a str {
        text(&self.0["Id"])
    }

    /// Its names with tags, then those with digests.
    pub fn names(self) -> impl Iterator<Item = &'a str> {
        texts(&self.0["RepoTags"]).chain(texts(&self.0["RepoDigests"])).filter(|name| !name.starts_with('<'))
    }

    /// Its size. Layers that it shares with other images count too.
    pub fn bytes(self) -> u64 {
        self.0["Size"].as_u64().unwrap_or_default()
    }
}
