//! Routes, from the kernel's own tables.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

use crate::host::{Host, text};

/// A route.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The destination: a network and its prefix length. The default route has length 0.
    pub to: (IpAddr, u8),
    /// The name of the interface.
    pub link: String,
    /// The router. None if the network is directly on the link.
    pub router: Option<IpAddr>,
}

impl Route {
    /// Whether this is the default route.
    pub fn is_default(&self) -> bool {
        self.to.1 == 0
    }
}

/// The main routing table of IPv4, and the default routes of IPv6. Routes to `lo` lead nowhere and are left out.
pub(super) fn read(host: &Host) -> Vec<Route> {
    [read_ipv4(host), read_ipv6_defaults(host)].concat()
}

/// The default routes of IPv6, without those to `lo`.
pub(in crate::facts) fn read_ipv6_defaults(host: &Host) -> Vec<Route> {
    let table = text(host, "/proc/net/ipv6_route");
    table.lines().filter_map(ipv6).filter(|route| route.is_default() && route.link != "lo").collect()
}

/// The main routing table of IPv4. Routes such as `unreachable` and `blackhole` have no interface, and are left out.
pub(in crate::facts) fn read_ipv4(host: &Host) -> Vec<Route> {
    text(host, "/proc/net/route").lines().skip(1).filter_map(ipv4).filter(|route| route.link != "*").collect()
}

/// Reads a line of `/proc/net/route`. Its addresses are hexadecimal numbers in the computer's own byte order.
fn ipv4(line: &str) -> Option<Route> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let [link, to, router, _, _, _, _, mask, ..] = fields[..] else { return None };
    let address = |word: &str| Some(Ipv4Addr::from(u32::from_str_radix(word, 16).ok()?.to_ne_bytes()));
    let (to, router, mask) = (address(to)?, address(router)?, address(mask)?);
    let prefix = u8::try_from(mask.to_bits().leading_ones()).ok()?;
    Some(Route {
        to: (to.into(), prefix),
        link: link.to_owned(),
        router: (!router.is_unspecified()).then_some(router.into()),
    })
}

/// Reads a line of `/proc/net/ipv6_route`.
fn ipv6(line: &str) -> Option<Route> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let [to, prefix, _, _, router, _, _, _, _, link] = fields[..] else { return None };
    let address = |word: &str| Some(Ipv6Addr::from(u128::from_str_radix(word, 16).ok()?));
    let router = address(router)?;
    Some(Route {
        to: (address(to)?.into(), u8::from_str_radix(prefix, 16).ok()?),
        link: link.to_owned(),
        router: (!router.is_unspecified()).then_some(router.into()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::host;

    #[test]
    #[cfg(target_endian = "little")]
    fn routes_of_both_families() {
        let (_root, host) = host(&[
            (
                "/proc/net/route",
                "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n\
                 host0\t00000000\t018310AC\t0003\t0\t0\t0\t00000000\t0\t0\t0\n\
                 host0\t008310AC\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n\
                 *\t000012C6\t00000000\t0201\t0\t0\t0\t0000FEFF\t0\t0\t0\nbroken\n",
            ),
            (
                "/proc/net/ipv6_route",
                "fe800000000000000000000000000000 40 00000000000000000000000000000000 00 00000000000000000000000000000000 00000100 00000001 00000000 00000001    host0\n\
                 00000000000000000000000000000000 00 00000000000000000000000000000000 00 fe800000000000000000000000000001 00000400 00000001 00000000 00450003    host0\n\
                 00000000000000000000000000000000 00 00000000000000000000000000000000 00 00000000000000000000000000000000 ffffffff 00000001 00000000 00200200       lo\n",
            ),
        ]);
        let route = |to: &str, prefix, router: Option<&str>| Route {
            to: (to.parse().unwrap(), prefix),
            link: "host0".into(),
            router: router.map(|router| router.parse().unwrap()),
        };
        let expected = [
            route("0.0.0.0", 0, Some("172.16.131.1")),
            route("172.16.131.0", 24, None),
            route("::", 0, Some("fe80::1")),
        ];
        assert_eq!(read(&host), expected);
    }
}
