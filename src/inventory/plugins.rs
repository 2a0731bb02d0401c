//! Section `plugins`: volume plugins that every node gets.

use std::collections::BTreeMap;

use super::document::{Entry, Value};
use crate::mask::{masked, masked_arguments};

/// A volume plugin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plugin {
    /// The name that services use.
    pub name: String,
    /// What it is.
    pub kind: PluginKind,
}

/// The two kinds of plugins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PluginKind {
    /// The engine runs it.
    Image {
        /// Its image.
        image: String,
        /// Its settings, as `NAME=VALUE`.
        settings: Vec<String>,
    },
    /// It runs beside the engine.
    Program {
        /// The program for each architecture, by dpkg's name for it.
        downloads: BTreeMap<String, Download>,
        /// Its arguments.
        arguments: Vec<String>,
    },
}

/// Where nodes get a program from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Download {
    /// Its address.
    pub url: String,
    /// SHA-256 of the program, in hexadecimal.
    pub sha256: String,
}

impl Plugin {
    /// The plugin as it is written in an inventory.
    pub(super) fn show(&self) -> Entry {
        let list = |name: &str, texts: &[String]| {
            let shown = || Value::texts(masked_arguments(texts));
            (!texts.is_empty()).then(|| Entry::new(name, shown()))
        };
        let keys: Vec<Entry> = match &self.kind {
            PluginKind::Image { image, settings } => [Entry::new("image", Value::text(image))]
                .into_iter()
                .chain(list("settings", settings))
                .collect(),
            PluginKind::Program { downloads, arguments } => {
                let download = |(architecture, download): (&String, &Download)| {
                    let keys = [("url", &download.url), ("sha256", &download.sha256)];
                    let keys = keys.map(|(key, text)| Entry::new(key, Value::text(masked(text))));
                    Entry::new(architecture, Value::Map(keys.into()))
                };
                let program = Value::Map(downloads.iter().map(download).collect());
                [Entry::new("program", program)].into_iter().chain(list("arguments", arguments)).collect()
            }
        };
        Entry::new(&self.name, Value::Map(keys))
    }
}
