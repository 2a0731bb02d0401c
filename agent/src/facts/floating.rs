//! The floating addresses that skep has set up on a host.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

use serde::{Deserialize, Serialize};

use super::Interface;
use crate::host::{Host, text};

/// The name of the unit, and the label of each address. The kernel lists a label as an interface of its own.
pub const NAME: &str = "skep-floating";

/// The file that lists the addresses, each with the port of its service.
pub const LIST: &str = "/etc/skep-floating/addresses";

/// The unit writes this file if the test of its configuration fails.
const REFUSAL: &str = "/run/skep-floating.refused";

/// The floating addresses of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Floating {
    /// Those that it may hold.
    pub offered: Vec<SocketAddrV4>,
    /// Those that it holds now.
    pub held: Vec<Ipv4Addr>,
    /// Why keepalived does not accept its configuration, in its own words. It does not start then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// Whether its keepalived does not run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_off: bool,
}

impl Floating {
    /// Takes them out of `network`, so that no rule takes one for an address of the host.
    pub(super) fn take(network: &mut Vec<Interface>, host: &Host) -> Self {
        let labelled = network.extract_if(.., |interface| interface.name == NAME);
        let v4 = |(address, _)| if let IpAddr::V4(address) = address { Some(address) } else { None };
        let (list, refusal) = (text(host, LIST), text(host, REFUSAL));
        Self {
            is_off: crate::resource::own_unit::is_off(NAME, host),
            refusal: refusal.lines().next().filter(|_| !list.is_empty()).map(str::to_owned),
            held: labelled.flat_map(|interface| interface.addresses).filter_map(v4).collect(),
            offered: list.lines().filter_map(|line| line.parse().ok()).collect(),
        }
    }
}
