//! Networks.

use std::sync::Arc;

use serde_json::Value;

use super::filled;
use crate::json::{items, text};
use crate::{Labelled, Labels};

/// An item of `/networks`, or the specification of a new network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Network {
    json: Arc<Value>,
}

impl From<Value> for Network {
    fn from(json: Value) -> Self {
        Self { json: Arc::new(json) }
    }
}

keeps_json!(Network);

impl Labelled for Network {
    fn stack(&self) -> Option<&str> {
        Labels::of(&self.json).stack()
    }
}

impl Network {
    /// Its ID.
    pub fn id(&self) -> &str {
        text(&self.json["Id"])
    }

    /// Its name.
    pub fn name(&self) -> &str {
        text(&self.json["Name"])
    }

    /// Whether requests to published ports reach their tasks through it.
    pub fn is_ingress(&self) -> bool {
        self.json["Ingress"] == true
    }

    /// Whether its packets are encrypted between nodes.
    pub fn is_encrypted(&self) -> bool {
        self.json["Options"].get("encrypted").is_some()
    }

    /// Whether it has the driver `overlay`.
    pub fn is_overlay(&self) -> bool {
        self.json["Driver"] == "overlay"
    }

    /// Whether containers may join it that are not tasks.
    pub fn is_attachable(&self) -> bool {
        self.json["Attachable"] == true
    }

    /// Whether the swarm has accepted it, but has given it no addresses. Its tasks stay `new`.
    pub fn is_unallocated(&self) -> bool {
        self.json["Scope"] == "swarm" && self.json["Driver"] == ""
    }

    /// Its subnets.
    pub fn subnets(&self) -> Vec<&str> {
        items(&self.json["IPAM"]["Config"]).filter_map(|pool| filled(&pool["Subnet"])).collect()
    }

    /// Whether its containers cannot reach other networks through it.
    pub fn is_internal(&self) -> bool {
        self.json["Internal"] == true
    }

    /// Its main settings, by their keys in a compose file.
    pub fn settings(&self) -> [(&'static str, &Value); 4] {
        [
            ("driver", "Driver"),
            ("internal", "Internal"),
            ("attachable", "Attachable"),
            ("enable_ipv6", "EnableIPv6"),
        ]
        .map(|(key, field)| (key, &self.json[field]))
    }

    /// The names of the driver's options in `wanted` that it lacks, or has with another value.
    pub fn other_options<'w>(&self, wanted: &'w Self) -> Vec<&'w str> {
        let options = wanted.json["Options"].as_object().into_iter().flatten();
        options
            .filter(|(name, value)| self.json["Options"][name] != **value)
            .map(|(name, _)| &**name)
            .collect()
    }
}
