//! Addresses that move to a node whose service answers: the key `floating`.

use std::net::{Ipv4Addr, SocketAddrV4};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::located_value::Spot;
use super::model::{NodeName, Position};

/// An address that one node holds, as long as its service answers there.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Floating")]
pub struct FloatingKeys {
    /// A free IPv4 address in the network of the nodes, outside the range of your DHCP server.
    #[schemars(required)]
    pub address: Option<Spot<String>>,
    /// The TCP port that must answer on a node that holds the address.
    #[schemars(range(min = 1))]
    pub port: Option<Spot<u16>>,
    /// Instead of `port`: a name that the DNS server on that node must know.
    pub dns: Option<Spot<String>>,
    /// The nodes that may hold it. Default: `[all]`.
    pub on: Option<Vec<Spot<String>>>,
}

/// A floating address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Floating {
    /// Its name.
    #[serde(skip)]
    pub name: String,
    /// Where the inventory has it.
    #[serde(skip)]
    pub place: Position,
    /// The address.
    pub address: Ipv4Addr,
    /// What must answer on the node that carries it.
    #[serde(flatten)]
    pub probe: Probe,
    /// The nodes that may hold it.
    pub on: Vec<NodeName>,
}

/// How a node finds out whether its service answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Probe {
    /// It connects to this TCP port.
    Port(u16),
    /// It asks its DNS server for this name.
    Dns(String),
}

impl Floating {
    /// The address with the port of its service.
    pub fn socket(&self) -> SocketAddrV4 {
        SocketAddrV4::new(self.address, if let Probe::Port(port) = self.probe { port } else { 53 })
    }

    /// `tcp` or `udp`.
    pub fn protocol(&self) -> &'static str {
        if matches!(self.probe, Probe::Dns(_)) { "udp" } else { "tcp" }
    }

    /// Its number in VRRP, 1 to 255. It follows from the address, so that two swarms in one network differ.
    pub fn router_id(&self) -> u8 {
        self.address.octets()[3].checked_sub(1).map_or(u8::MAX, |number| number + 1)
    }
}
