//! Networks.

use serde_json::Value;

use super::filled;
use crate::json::{items, text};

view! {
    /// An item of `/networks`, or the specification of a new network.
    Network
}

impl<'a> Network<'a> {
    /// Its ID.
    pub fn id(self) -> &'a str {
        text(&self.0["Id"])
    }

    /// Its name.
    pub fn name(self) -> &'a str {
        text(&self.0["Name"])
    }

    /// Whether requests to published ports reach their tasks through it.
    pub fn is_ingress(self) -> bool {
        self.0["Ingress"] == true
    }

    /// Whether its packets are encrypted between nodes.
    pub fn is_encrypted(self) -> bool {
        self.0["Options"].get("encrypted").is_some()
    }

    /// Whether it has the driver `overlay`.
    pub fn is_overlay(self) -> bool {
        self.0["Driver"] == "overlay"
    }

    /// Whether the swarm has accepted it, but has given it no addresses. Its tasks stay `new`.
    pub fn is_unallocated(self) -> bool {
        self.0["Scope"] == "swarm" && self.0["Driver"] == ""
    }

    /// Its subnets.
    pub fn subnets(self) -> Vec<&'a str> {
        items(&self.0["IPAM"]["Config"]).filter_map(|pool| filled(&pool["Subnet"])).collect()
    }

    /// Its main settings, by their keys in a compose file.
    pub fn settings(self) -> [(&'static str, &'a Value); 4] {
        [
            ("driver", "Driver"),
            ("internal", "Internal"),
            ("attachable", "Attachable"),
            ("enable_ipv6", "EnableIPv6"),
        ]
        .map(|(key, field)| (key, &self.0[field]))
    }

    /// The names of the driver's options in `wanted` that it lacks, or has with another value.
    pub fn other_options<'w>(self, wanted: Network<'w>) -> Vec<&'w str> {
        let options = wanted.0["Options"].as_object().into_iter().flatten();
        options.filter(|(name, value)| self.0["Options"][name] != **value).map(|(name, _)| &**name).collect()
    }
}
