//! The networks and name servers that a host reaches. Container networks must not overlap them.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::Facts;
use super::floating::Floating;
use super::hardware::Hardware;
use super::inspection::network::{Route, read_ipv4, resolvers};
use super::projects::Projects;
use crate::backup::peers::Holding;
use crate::host::Host;
use crate::is_default;

/// The networks and name servers that a host reaches.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Surroundings {
    /// The main routing table of IPv4.
    pub routes: Vec<Route>,
    /// The host's name servers, and those that a resolver on the host asks in turn.
    pub name_servers: Vec<String>,
    /// The addresses that move between nodes. An audit has them here too.
    #[serde(skip_serializing_if = "is_default")]
    pub floating: Floating,
    /// Its disks and devices. An audit has them here too.
    #[serde(skip_serializing_if = "is_default")]
    pub hardware: Hardware,
    /// Its Compose projects. An audit has them here too.
    #[serde(skip_serializing_if = "Projects::is_empty")]
    pub projects: Projects,
    /// The backups that it keeps for other nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub holding: Holding,
    /// Whether it has skep's firewall, and that does not run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub firewall_is_off: bool,
    /// Its addresses from which it does not send into their own network, each with the one that it takes instead. An audit
    /// has them here too.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub other_sources: BTreeMap<IpAddr, IpAddr>,
}

impl Surroundings {
    /// Reads the routes and name servers. What cannot be read is empty.
    pub fn read(host: &Host) -> Self {
        let (own, upstream) = resolvers(host);
        Self {
            routes: read_ipv4(host),
            name_servers: own.into_iter().flatten().chain(upstream).collect(),
            ..Self::default()
        }
    }
}

impl Facts {
    /// The host's routes, from the inspection or from [`Surroundings`].
    pub fn routes(&self) -> &[Route] {
        self.inspection.as_ref().map_or(&self.surroundings.routes, |inspection| &inspection.network.routes)
    }

    /// The addresses of the host's name servers, from the inspection or from [`Surroundings`].
    pub fn name_servers(&self) -> impl Iterator<Item = IpAddr> {
        let network = self.inspection.as_ref().map(|inspection| &inspection.network);
        let audited = network
            .into_iter()
            .flat_map(|network| network.resolvers.iter().flatten().chain(&network.upstream_resolvers));
        audited.chain(&self.surroundings.name_servers).filter_map(|server| server.parse().ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Inspection;
    use crate::host::tests::host;

    #[test]
    #[cfg(target_endian = "little")]
    fn plans_and_audits_know_the_same() {
        let (_root, host) = host(&[
            ("/proc/net/route", "Iface\twg0\nwg0\t0000000A\t00000000\t0001\t0\t0\t0\t000000FF\t0\t0\t0\n"),
            ("/etc/resolv.conf", "nameserver 127.0.0.53\n"),
            ("/run/systemd/resolve/resolv.conf", "nameserver 10.9.0.53\n"),
        ]);
        let facts = &mut Facts::read(&host, None);
        let told = |facts: &Facts| (facts.routes().to_vec(), facts.name_servers().collect::<Vec<_>>());
        let planned = told(facts);
        let route = Route { to: ("10.0.0.0".parse().unwrap(), 8), link: "wg0".into(), router: None };
        assert_eq!(planned, (vec![route], vec!["127.0.0.53".parse().unwrap(), "10.9.0.53".parse().unwrap()]));
        facts.surroundings = Surroundings::default();
        let network = crate::facts::inspection::Network::read(&host);
        facts.inspection = Some(Box::new(Inspection { network, ..Inspection::default() }));
        assert_eq!(told(facts), planned);
    }
}
