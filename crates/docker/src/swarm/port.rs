//! Published ports.

use std::fmt;

use serde_json::Value;

use super::Spec;
use crate::json::items;

/// A published port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Port<'a> {
    /// 0 if the swarm chooses it.
    pub number: u64,
    /// The port in the container.
    pub target: u64,
    /// `tcp`, `udp` or `sctp`.
    pub protocol: &'a str,
    /// Whether it is only on the nodes with a task.
    pub on_host: bool,
}

impl<'a> Port<'a> {
    pub(super) fn all(endpoint: &'a Value) -> impl Iterator<Item = Self> {
        items(&endpoint["Ports"]).map(|port| Self {
            number: port["PublishedPort"].as_u64().unwrap_or_default(),
            target: port["TargetPort"].as_u64().unwrap_or_default(),
            protocol: port["Protocol"].as_str().unwrap_or("tcp"),
            on_host: port["PublishMode"] == "host",
        })
    }

    /// Whether the user has chosen its number.
    pub fn is_fixed(&self) -> bool {
        self.number > 0
    }

    /// Whether a manager refuses one of the two. Services can have the same host port on different nodes.
    pub fn conflicts_with(&self, spec: &Spec) -> bool {
        let is_same = |other: Port<'_>| {
            (self.number, self.protocol) == (other.number, other.protocol) && !(self.on_host && other.on_host)
        };
        self.is_fixed() && spec.ports().any(is_same)
    }
}

impl fmt::Display for Port<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.protocol)
    }
}
