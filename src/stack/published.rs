//! The ports that a service publishes.

use std::fmt;

use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Port<'a> {
    /// 0 if the swarm chooses it.
    pub(super) number: u64,
    pub(super) target: u64,
    pub(super) protocol: &'a str,
    /// Whether it is only on the nodes with a task.
    pub(super) on_host: bool,
}

impl Port<'_> {
    pub(super) fn is_fixed(&self) -> bool {
        self.number > 0
    }

    /// Whether a manager refuses one of the two. Services can have the same host port on different nodes.
    pub(super) fn conflicts_with(&self, spec: &Value) -> bool {
        let is_same = |other: Port<'_>| {
            (self.number, self.protocol) == (other.number, other.protocol) && !(self.on_host && other.on_host)
        };
        self.is_fixed() && ports(spec).any(is_same)
    }
}

impl fmt::Display for Port<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.protocol)
    }
}

/// The ports of a specification.
pub(super) fn ports(spec: &Value) -> impl Iterator<Item = Port<'_>> {
    listed(&spec["EndpointSpec"])
}

/// The ports of anything that has `Ports`.
pub(super) fn listed(endpoint: &Value) -> impl Iterator<Item = Port<'_>> {
    endpoint["Ports"].as_array().into_iter().flatten().map(|port| Port {
        number: port["PublishedPort"].as_u64().unwrap_or_default(),
        target: port["TargetPort"].as_u64().unwrap_or_default(),
        protocol: port["Protocol"].as_str().unwrap_or("tcp"),
        on_host: port["PublishMode"] == "host",
    })
}
