//! Images: on a node, in a registry, and the logins for them.

use serde_json::Value;

use crate::Platform;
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

view! {
    /// What a registry has told an engine about an image.
    Distribution
}

impl<'a> Distribution<'a> {
    /// Its digest.
    pub fn digest(self) -> Option<&'a str> {
        self.0["Descriptor"]["digest"].as_str()
    }

    /// Its platforms, in the form for a specification.
    pub fn platforms(self) -> Vec<Value> {
        items(&self.0["Platforms"]).map(Platform::of_registry).collect()
    }
}

/// The answer of one of Docker's credential helpers. It has no `Debug` form, because it holds a secret.
#[derive(Clone, Copy)]
pub struct Credentials<'a>(pub &'a Value);

impl<'a> Credentials<'a> {
    /// The user, or `<token>`.
    pub fn user(self) -> &'a str {
        text(&self.0["Username"])
    }

    /// The password or the token.
    pub fn secret(self) -> &'a str {
        text(&self.0["Secret"])
    }
}
