//! Requests and answers for trying ports and packet sizes between hosts.
//!
//! First each host listens. Then all hosts send at once, and each host reports what arrived. No port is bound: raw
//! sockets show the packets that pass the host's own packet filter, whether or not a daemon uses the port.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::facts::port_holders::PortHolders;

/// What one host sends to the others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    /// Identifies the audit in its datagrams.
    pub token: u64,
    /// Identifies this host in its datagrams.
    pub from: u32,
    /// The hosts to send to.
    pub peers: Vec<Peer>,
}

/// What one host sends to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// The host's address.
    pub address: IpAddr,
    /// Ports to connect to. No data is sent there.
    pub tcp: Vec<u16>,
    /// Ports to send a small marked datagram to.
    pub udp: Vec<u16>,
    /// The packet sizes to try.
    pub packets: Option<Packets>,
    /// How many copies of each datagram to send, because datagrams can get lost.
    pub copies: u8,
}

/// Packets that must arrive in one piece.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packets {
    /// The UDP port to send them to.
    pub port: u16,
    /// Sizes of the whole IP packet in bytes. Sizes that the sender's interface does not take are left out.
    pub sizes: Vec<u32>,
    /// Whether to send a packet of the largest size that the sender's interface takes, too.
    pub largest: bool,
}

/// What the sender knows after it has sent to a [`Peer`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sent {
    /// The connection to each port, in the order of the request.
    pub tcp: Vec<Connection>,
    /// The error message for each port, in the order of the request. None if no host refused the datagram.
    pub udp: Vec<Option<String>>,
    /// The interface that leads to the peer. None if no interface does.
    pub interface: Option<Leads>,
}

/// The interface that leads to a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leads {
    /// Its name.
    pub name: String,
    /// Its MTU: the size of the largest packet in bytes.
    pub mtu: u32,
}

/// The result of connecting to a TCP port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Connection {
    /// The connection was made.
    Made,
    /// The connection was reset: no program listens on the port, or a packet filter answers as if none did.
    Reset,
    /// There was no answer.
    Silence,
    /// The system refused the connection with this message.
    Refused(String),
}

/// What arrived at a host since it began to listen.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heard {
    /// Marked datagrams, without duplicates.
    pub datagrams: Vec<Datagram>,
    /// Connection attempts, without duplicates.
    pub knocks: Vec<Knock>,
    /// The processes that hold the ports which `Body::Listen` asked about.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holders: Vec<PortHolders>,
}

/// A marked datagram.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Datagram {
    /// The number of the host that sent it.
    pub from: u32,
    /// Its destination port.
    pub port: u16,
    /// Bytes of the whole IP packet.
    pub bytes: u32,
}

/// An attempt to connect to a TCP port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Knock {
    /// The sender's address.
    pub from: IpAddr,
    /// The destination port.
    pub port: u16,
}
