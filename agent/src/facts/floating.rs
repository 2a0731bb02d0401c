//! The floating addresses that skep has set up on a host.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

use serde::{Deserialize, Serialize};

use super::Interface;
use crate::host::{Host, text};

/// The name of the unit, and the label of each address. The kernel lists a label as an interface of its own.
pub const NAME: &str = "skep-floating";

/// The file that lists the addresses, each with the port of its service.
pub const LIST: &str = "/etc/skep-floating/addresses";

/// The floating addresses of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Floating {
    /// Those that it may hold.
    pub offered: Vec<SocketAddrV4>,
    /// Those that it holds now.
    pub held: Vec<Ipv4Addr>,
}

impl Floating {
    /// Takes them out of `network`, so that no rule takes one for an address of the host.
    pub(super) fn take(network: &mut Vec<Interface>, host: &Host) -> Self {
        let labelled = network.extract_if(.., |interface| interface.name == NAME);
        let v4 = |(address, _)| if let IpAddr::V4(address) = address { Some(address) } else { None };
        Self {
            held: labelled.flat_map(|interface| interface.addresses).filter_map(v4).collect(),
            offered: text(host, LIST).lines().filter_map(|line| line.parse().ok()).collect(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
