//! Images in a registry, and the logins for them.

use serde_json::Value;

use crate::Platform;
use crate::json::{items, text};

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
