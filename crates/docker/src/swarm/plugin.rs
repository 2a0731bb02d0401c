//! The plugins that an engine manages.

use serde_json::Value;

use crate::json::{items, text, texts};

view! {
    /// An item of `/plugins`.
    Plugin
}

impl<'a> Plugin<'a> {
    /// The items of such a list.
    pub fn all(list: &'a Value) -> impl Iterator<Item = Self> {
        items(list).map(Self)
    }

    /// Its name, with a tag.
    pub fn name(self) -> &'a str {
        text(&self.0["Name"])
    }

    /// The image that it came from.
    pub fn image(self) -> &'a str {
        text(&self.0["PluginReference"])
    }

    /// Whether it runs.
    pub fn is_enabled(self) -> bool {
        self.0["Enabled"] == true
    }

    /// Whether it has a setting: `NAME=VALUE` is a variable, `NAME.source=PATH` the path of a mount.
    pub fn has(self, setting: &str) -> bool {
        let ((name, value), own) = (setting.split_once('=').unwrap_or((setting, "")), &self.0["Settings"]);
        match name.strip_suffix(".source") {
            Some(mount) => items(&own["Mounts"]).any(|own| own["Name"] == *mount && own["Source"] == *value),
            None => texts(&own["Env"]).any(|own| own == setting),
        }
    }
}

view! {
    /// A right on the host that a plugin asks for.
    Right
}

impl<'a> Right<'a> {
    /// The items of the answer to `/plugins/privileges`.
    pub fn all(list: &'a Value) -> impl Iterator<Item = Self> {
        items(list).map(Self)
    }

    /// Its name, and then what it applies to: `mount`, `/dev`.
    pub fn name_and_values(self) -> Vec<&'a str> {
        [text(&self.0["Name"])]
            .into_iter()
            .chain(texts(&self.0["Value"]).filter(|it| !it.is_empty()))
            .collect()
    }
}
