//! Section `plugins`: volume plugins that every node gets.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};

use skep_agent::mask::masked_arguments;

/// A volume plugin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plugin {
    /// The name that services use.
    pub name: String,
    /// What it is.
    pub kind: PluginKind,
}

/// The two kinds of plugins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum PluginKind {
    /// The engine runs it.
    Image {
        /// Its image.
        image: String,
        /// Its settings, as `NAME=VALUE`.
        #[serde(serialize_with = "without_secrets")]
        settings: Vec<String>,
    },
    /// It runs beside the engine.
    Program {
        /// The program for each architecture, by dpkg's name for it.
        #[serde(rename = "program")]
        downloads: BTreeMap<String, Download>,
        /// Its arguments.
        #[serde(serialize_with = "without_secrets")]
        arguments: Vec<String>,
    },
}

/// Where nodes get a program from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Download {
    /// Its address.
    pub url: String,
    /// SHA-256 of the program, in hexadecimal.
    pub sha256: String,
}

fn without_secrets<S: Serializer>(arguments: &[String], serializer: S) -> Result<S::Ok, S::Error> {
    masked_arguments(arguments).serialize(serializer)
}
