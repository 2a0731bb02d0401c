//! Finds free networks for containers. IPv4 only: Docker has no pools of its own for IPv6.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::{IpNet, Ipv4Net};

const fn net(a: u8, b: u8, prefix: u8) -> Ipv4Net {
    Ipv4Net::new_assert(Ipv4Addr::new(a, b, 0, 0), prefix)
}

/// Addresses of carriers (RFC 6598). Tailscale and similar VPNs give each host an address from anywhere in this range,
/// and add no route to the main table. So if one address is in use, the whole range counts as in use.
const SHARED: Ipv4Net = net(100, 64, 10);

/// Where to look for a free network, in this order: private networks (RFC 1918), networks for tests of devices
/// (RFC 2544), and [`SHARED`].
const FOR_BRIDGES: &[Ipv4Net] = &[
    net(172, 24, 13),
    net(172, 16, 13),
    net(10, 192, 10),
    net(10, 0, 8),
    net(192, 168, 16),
    net(198, 18, 15),
    SHARED,
];
const FOR_OVERLAYS: &[Ipv4Net] = &[
    net(10, 200, 13),
    net(10, 192, 10),
    net(10, 0, 8),
    net(172, 16, 12),
    net(192, 168, 16),
    net(198, 18, 15),
    SHARED,
];

/// What a free network is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Bridges of one engine: `default-address-pools`.
    Bridges,
    /// Overlay networks of a swarm: `swarm.address_pool`.
    Overlays,
}

/// Prefix length of a proposed pool. It has room for 256 networks of /24.
const POOL: u8 = 16;

/// Networks that are in use.
#[derive(Debug, Clone, Default)]
pub struct Taken(Vec<Ipv4Net>);

impl Extend<IpNet> for Taken {
    fn extend<I: IntoIterator<Item = IpNet>>(&mut self, nets: I) {
        self.0.extend(nets.into_iter().filter_map(|net| v4(&net)));
    }
}

impl FromIterator<IpNet> for Taken {
    fn from_iter<I: IntoIterator<Item = IpNet>>(nets: I) -> Self {
        let mut taken = Self::default();
        taken.extend(nets);
        taken
    }
}

impl Taken {
    /// The first free network in `pool` with the prefix length `size`.
    pub fn free_in(&self, pool: Ipv4Net, size: u8) -> Option<Ipv4Net> {
        let size = size.max(pool.prefix_len());
        let step = 1_u64 << (32 - u32::from(size).min(32));
        let mut start = u64::from(pool.network().to_bits());
        while start <= u64::from(pool.broadcast().to_bits()) {
            let net = Ipv4Net::new(Ipv4Addr::from(u32::try_from(start).ok()?), size).ok()?;
            let Some(end) = self.0.iter().filter(|own| overlap(own, &net)).map(Ipv4Net::broadcast).max()
            else {
                return Some(net);
            };
            // Go on after the networks that are in the way.
            start = (start + step).max((u64::from(end.to_bits()) + 1).next_multiple_of(step));
        }
        None
    }

    /// Whether `pools` have room for `wanted` more networks. Each pool comes with the prefix length of its networks.
    pub fn leave_room(&self, pools: &[(Ipv4Net, u8)], wanted: usize) -> bool {
        let mut taken = self.clone();
        (0..wanted).all(|_| {
            let free = pools.iter().find_map(|(pool, size)| taken.free_in(*pool, *size));
            taken.0.extend(free);
            free.is_some()
        })
    }

    /// A pool that overlaps no network in use. None if every pool overlaps one.
    pub fn propose(&self, purpose: Purpose) -> Option<Ipv4Net> {
        let ranges = match purpose {
            Purpose::Bridges => FOR_BRIDGES,
            Purpose::Overlays => FOR_OVERLAYS,
        };
        let shared = self.0.iter().any(|own| overlap(own, &SHARED));
        let ranges = ranges.iter().filter(|range| !shared || **range != SHARED);
        ranges.copied().find_map(|range| self.free_in(range, POOL))
    }
}

/// Whether two networks have addresses in common.
pub fn overlap(one: &Ipv4Net, other: &Ipv4Net) -> bool {
    one.contains(other) || other.contains(one)
}

/// The network without its host bits. None for IPv6.
pub fn v4(net: &IpNet) -> Option<Ipv4Net> {
    if let IpNet::V4(v4) = net { Some(v4.trunc()) } else { None }
}

/// Whether the internet has routes to an address (IANA's registry of special-purpose addresses). Only IPv4 counts: IPv6
/// addresses are always global, but usually behind the packet filter of a router.
pub fn is_public(ip: IpAddr) -> bool {
    let IpAddr::V4(ip) = ip else { return false };
    let special =
        [SHARED, net(198, 18, 15), net(0, 0, 8), net(224, 0, 3)].iter().any(|net| net.contains(&ip));
    !(special || ip.is_private() || ip.is_loopback() || ip.is_link_local() || ip.is_documentation())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn taken(nets: &[&str]) -> Taken {
        nets.iter().map(|net| net.parse::<IpNet>().expect("a network")).collect()
    }

    #[test]
    fn public_addresses() {
        for (ip, public) in [
            ("192.168.2.1", false),
            ("10.1.2.3", false),
            ("172.31.0.1", false),
            ("172.32.0.1", true),
            ("100.64.0.1", false),
            ("100.128.0.1", true),
            ("8.8.8.8", true),
            ("2a00::1", false),
        ] {
            assert_eq!(is_public(ip.parse().expect("an address")), public, "{ip}");
        }
    }

    #[test]
    fn a_free_network_is_found_behind_whatever_is_in_the_way() {
        for (pool, size, used, free) in [
            ("10.0.0.0/8", 24, &[][..], Some("10.0.0.0/24")),
            ("10.0.0.0/8", 24, &["10.0.0.7/32", "10.0.1.0/24"], Some("10.0.2.0/24")),
            ("10.0.0.0/8", 16, &["10.0.0.0/9"], Some("10.128.0.0/16")),
            ("10.0.0.0/30", 30, &["10.0.0.1/32"], None),
            ("10.0.0.0/8", 24, &["0.0.0.0/1"], None),
            ("255.255.0.0/16", 24, &["255.255.0.0/17"], Some("255.255.128.0/24")),
            ("255.255.255.0/24", 24, &["255.255.255.255/32"], None),
            // If a pool is smaller than its networks, an engine uses it as one network.
            ("10.0.0.0/28", 24, &[], Some("10.0.0.0/28")),
            ("10.0.0.0/8", 24, &["fd00::/8"], Some("10.0.0.0/24")),
        ] {
            let found = taken(used).free_in(pool.parse().expect("a network"), size);
            assert_eq!(found.map(|net| net.to_string()).as_deref(), free, "{pool} {size} {used:?}");
        }
    }

    #[test]
    fn pools_are_proposed_from_where_nobody_is() {
        let private = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"];
        let and = |more: &str| taken(&[&private[..], &[more]].concat());
        for (taken, bridges, overlays) in [
            (taken(&[]), Some("172.24.0.0/16"), Some("10.200.0.0/16")),
            (taken(&["172.24.3.0/24", "10.200.0.1/32"]), Some("172.25.0.0/16"), Some("10.201.0.0/16")),
            (taken(&["172.16.0.0/12"]), Some("10.192.0.0/16"), Some("10.200.0.0/16")),
            (taken(&private), Some("198.18.0.0/16"), Some("198.18.0.0/16")),
            (and("198.18.0.0/15"), Some("100.64.0.0/16"), Some("100.64.0.0/16")),
            // One address of a VPN, so the whole range is in use.
            (taken(&[&private[..], &["198.18.0.0/15", "100.101.2.3/32"]].concat()), None, None),
            (taken(&["0.0.0.0/1", "128.0.0.0/1"]), None, None),
        ] {
            let proposed = [Purpose::Bridges, Purpose::Overlays].map(|purpose| taken.propose(purpose));
            let proposed = proposed.map(|pool| pool.map(|pool| pool.to_string()));
            assert_eq!([proposed[0].as_deref(), proposed[1].as_deref()], [bridges, overlays], "{taken:?}");
        }
    }

    #[test]
    fn room_is_counted() {
        let pools = [(net(172, 17, 16), 16), (net(172, 18, 16), 16)];
        let used = taken(&["172.17.0.1/16"]);
        assert_eq!([0, 1, 2].map(|wanted| used.leave_room(&pools, wanted)), [true, true, false]);
    }

    fn nets() -> impl Strategy<Value = Vec<Ipv4Net>> {
        let private =
            prop::sample::select(vec![[10, 0], [172, 16], [172, 24], [192, 168], [198, 18], [100, 64]]);
        let near = (private, any::<u16>(), 9..=32_u8).prop_map(|([a, b], rest, prefix)| {
            let [c, d] = rest.to_be_bytes();
            Ipv4Net::new(Ipv4Addr::new(a, b ^ (c & 0x0f), c, d), prefix).expect("a prefix length").trunc()
        });
        let any = (any::<u32>(), 0..=32_u8)
            .prop_map(|(bits, prefix)| Ipv4Net::new(bits.into(), prefix).expect("a prefix length").trunc());
        prop::collection::vec(prop_oneof![9 => near, 1 => any], 0..40)
    }

    proptest! {
        #[test]
        fn no_pool_that_is_proposed_overlaps_anything_in_use(nets in nets()) {
            let taken: Taken = nets.iter().copied().map(IpNet::V4).collect();
            for pool in [Purpose::Bridges, Purpose::Overlays].into_iter().filter_map(|purpose| taken.propose(purpose)) {
                prop_assert!(nets.iter().all(|net| !overlap(net, &pool)), "{pool} of {nets:?}");
            }
        }

        #[test]
        fn what_is_free_is_found(nets in nets(), size in 9..=24_u8) {
            let taken: Taken = nets.iter().copied().map(IpNet::V4).collect();
            let pool = net(10, 0, 8);
            let free = pool.subnets(size).expect("it fits").find(|net| nets.iter().all(|own| !overlap(own, net)));
            prop_assert_eq!(taken.free_in(pool, size), free);
        }
    }
}
