//! Architectures and operating systems.

use serde_json::{Value, json};

use crate::json::text;

view! {
    /// The platform of a node, or one of an image.
    Platform
}

impl<'a> Platform<'a> {
    /// A registry's platform in the form that Docker's own command sends. The architecture of 32-bit ARM is left empty,
    /// because engines cannot distinguish its variants.
    pub fn of_registry(platform: &Value) -> Value {
        let architecture = text(&platform["architecture"]);
        let architecture = if architecture.eq_ignore_ascii_case("arm") { "" } else { architecture };
        json!({ "Architecture": architecture, "OS": platform["os"] })
    }

    /// Nodes report `uname -m`; images have `amd64` or `arm64`.
    pub fn architecture(self) -> &'a str {
        text(&self.0["Architecture"])
    }

    /// The operating system.
    pub fn os(self) -> &'a str {
        text(&self.0["OS"])
    }

    /// Whether a node can run this platform of an image. An empty part fits all.
    pub fn fits(self, node: Platform<'_>) -> bool {
        let plain = |text: &str| match text.to_ascii_lowercase().as_str() {
            "amd64" => "x86_64".to_owned(),
            "arm64" => "aarch64".to_owned(),
            other => other.to_owned(),
        };
        let fits = |wanted: &str, has| wanted.is_empty() || plain(wanted) == plain(has);
        fits(self.architecture(), node.architecture()) && fits(self.os(), node.os())
    }
}
