//! Configs and secrets. The API treats both alike.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{time, version};
use crate::json::text;
use crate::{Labelled, Labels};

/// Configs or secrets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigKind {
    /// Managers show the content.
    Config,
    /// They do not.
    Secret,
}

impl ConfigKind {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Config, Self::Secret];

    /// The path of their requests, and their section in compose files.
    pub fn section(self) -> &'static str {
        match self {
            Self::Config => "configs",
            Self::Secret => "secrets",
        }
    }

    /// What distinguishes a config and a secret of the same name.
    pub fn key(self, name: &str) -> String {
        format!("{}/{name}", self.section())
    }

    /// The list in which a container refers to them, and the fields of its items with the name and the ID.
    pub(super) fn fields(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Config => ("Configs", "ConfigName", "ConfigID"),
            Self::Secret => ("Secrets", "SecretName", "SecretID"),
        }
    }
}

/// An item of `/configs` or `/secrets`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    json: Arc<Value>,
}

impl From<Value> for Config {
    fn from(json: Value) -> Self {
        Self { json: Arc::new(json) }
    }
}

keeps_json!(Config);

impl Labelled for Config {
    fn stack(&self) -> Option<&str> {
        self.labels().stack()
    }
}

impl Config {
    /// The specification of a new one, without its content. `drivers` is an object with its drivers.
    pub fn spec(name: &str, labels: Value, drivers: &Value) -> Value {
        let mut spec = drivers.clone();
        spec["Name"] = name.into();
        spec["Labels"] = labels;
        spec
    }

    /// Such a specification with its content, in base64.
    pub fn spec_with_data(spec: &Value, data: &str) -> Value {
        let mut spec = spec.clone();
        spec["Data"] = data.into();
        spec
    }

    /// Its own name and labels with this content, in base64.
    pub fn with_data(&self, data: &str) -> Value {
        json!({ "Name": self.name(), "Labels": self.labels().0, "Data": data })
    }

    /// Its ID.
    pub fn id(&self) -> &str {
        text(&self.json["ID"])
    }

    /// Its name.
    pub fn name(&self) -> &str {
        text(&self.json["Spec"]["Name"])
    }

    /// Its labels.
    pub fn labels(&self) -> Labels<'_> {
        Labels::of(&self.json)
    }

    /// When it was made.
    pub fn created(&self) -> Timestamp {
        time(&self.json["CreatedAt"])
    }

    /// The content of a config, in base64.
    pub fn data(&self) -> Option<&str> {
        self.json["Spec"]["Data"].as_str()
    }

    /// Whether it has the drivers that this object names: one that stores it, and one for its templates.
    pub fn has_drivers(&self, drivers: &Value) -> bool {
        ["Driver", "Templating"]
            .iter()
            .all(|key| text(&self.json["Spec"][key]["Name"]) == text(&drivers[key]["Name"]))
    }

    /// The path of a request that creates a config, or changes the labels of `old` unless somebody else has done so.
    pub fn write_path(old: Option<&Self>) -> String {
        old.map_or("/configs/create".to_owned(), |old| {
            format!("/configs/{}/update?version={}", old.id(), version(&old.json))
        })
    }
}
