//! A network in which each member has an address.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;

use super::{common, own};
use crate::cluster::Host;
use crate::cluster::advertise::{self, Address};

/// A network of the members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SharedNetwork {
    Subnet(IpNet),
    /// All addresses of an interface. Those of a VPN such as Tailscale have no subnet in common.
    Interface(String),
}

impl SharedNetwork {
    /// The network of the addresses that the members advertise.
    pub(super) fn of_advertised(members: &[&Host]) -> Option<Self> {
        let advertised = |host: &&Host| Self::around(host.engine()?.swarm.node_addr.parse().ok()?, host);
        common(members.iter().filter_map(advertised))
    }

    /// The network of `--data-path-addr`, if at least half of the members have that option. skep may have added the others
    /// without it.
    pub(super) fn of_data_path(members: &[&Host]) -> Option<Self> {
        let networks =
            Vec::from_iter(members.iter().filter_map(|host| Self::around(own(host).data_path?, host)));
        if 2 * networks.len() < members.len() {
            return None;
        }
        common(networks.into_iter())
    }

    /// The network of one of a host's addresses.
    fn around(address: IpAddr, host: &Host) -> Option<Self> {
        let link = host.facts.network.iter().find(|link| link.has(address))?;
        let subnet = advertise::held(&address.to_string(), &host.facts.network)?.trunc();
        if advertise::is_tunnel(&link.name) && subnet.prefix_len() == subnet.max_prefix_len() {
            return Some(Self::Interface(link.name.clone()));
        }
        Some(Self::Subnet(subnet))
    }

    /// Whether an address of a host is in the network.
    pub(super) fn has(&self, address: IpAddr, host: &Host) -> bool {
        match self {
            Self::Subnet(subnet) => subnet.contains(&address),
            Self::Interface(name) => {
                host.facts.network.iter().any(|link| link.name == *name && link.has(address))
            }
        }
    }

    /// The first address of a host in the network. IPv4 comes first.
    pub(super) fn address_of(&self, host: &Host) -> Option<Address> {
        let inside = advertise::own(&host.facts.network).filter(|own| self.has(own.addr(), host));
        inside.min_by_key(|own| own.addr().is_ipv6())
    }

    /// The address from which a host reaches the network by a route of its own.
    pub(super) fn address_towards(&self, host: &Host) -> Option<Address> {
        let Self::Subnet(subnet) = self else { return None };
        let mut routes = host.facts.routes().iter().filter(|route| !route.is_default());
        let route =
            routes.find(|route| IpNet::new(route.to.0, route.to.1).is_ok_and(|to| to.contains(subnet)))?;
        Self::Interface(route.link.clone()).address_of(host)
    }
}

impl fmt::Display for SharedNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Subnet(subnet) => write!(f, "{subnet}"),
            Self::Interface(name) => write!(f, "the network of {name}"),
        }
    }
}
