//! Finds a host whose IP address has changed, by its hardware address. Usually it is still in the same network.

use std::net::IpAddr;
use std::time::Duration;

use ipnet::{IpNet, Ipv4Net};
use skep_agent::facts::network::{Interface, read};

/// How long to wait for an answer from each address.
const TIMEOUT: Duration = Duration::from_secs(2);

/// In a larger network, skep only scans the /24 around the host's old address.
const SMALLEST_PREFIX: u8 = 24;

/// The address at which the host with this hardware address, `aa:bb:cc:dd:ee:ff`, answers SSH now. `was` is its old
/// address. Scans only networks that this computer itself is in.
pub async fn by_mac(mac: &str, was: Option<IpAddr>, port: u16) -> Option<IpAddr> {
    let addresses = super::addresses(&networks(was, &read())).ok()?;
    let hosts = super::scan(&addresses, port, TIMEOUT).await;
    let has_mac = |host: &super::Found| host.mac.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(mac));
    hosts.into_iter().filter(has_mac).map(|host| host.address).find(|address| Some(*address) != was)
}

/// The network of the old address, if this computer is in it too. If the old address is not known or not IPv4: this
/// computer's own private networks.
fn networks(was: Option<IpAddr>, interfaces: &[Interface]) -> Vec<IpNet> {
    let Some(IpAddr::V4(was)) = was else {
        let own = super::own(interfaces).unwrap_or_default();
        return own.into_iter().filter(|network| network.prefix_len() >= SMALLEST_PREFIX).collect();
    };
    let addresses = interfaces.iter().flat_map(|interface| &interface.addresses);
    let attached = addresses.filter_map(|(address, prefix)| match address {
        IpAddr::V4(own) => Ipv4Net::new(*own, *prefix).ok().filter(|network| network.contains(&was)),
        IpAddr::V6(_) => None,
    });
    // Use the smallest network that contains the old address. A prefix of 0 would mean every host in the world.
    let prefix = attached.map(|network| network.prefix_len()).filter(|prefix| (1..31).contains(prefix)).max();
    let network = prefix.and_then(|prefix| Ipv4Net::new(was, prefix.max(SMALLEST_PREFIX)).ok());
    network.map(|network| IpNet::V4(network.trunc())).into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_networks_of_this_computer_are_asked_and_at_most_a_24() {
        let interface = |name: &str, address: &str, prefix| Interface {
            name: name.to_owned(),
            addresses: vec![(address.parse().unwrap(), prefix)],
            mac: String::new(),
        };
        let interfaces = [
            interface("eth0", "192.168.2.7", 24),
            interface("eth1", "10.1.2.3", 16),
            interface("docker0", "172.17.0.1", 24),
            interface("wg0", "10.9.9.9", 32),
        ];
        for (was, expected) in [
            ("192.168.2.9", vec!["192.168.2.0/24"]),
            ("10.1.200.9", vec!["10.1.200.0/24"]),
            ("172.17.0.9", vec!["172.17.0.0/24"]),
            ("10.9.9.9", vec![]),
            ("192.168.3.9", vec![]),
            ("", vec!["192.168.2.0/24"]),
            ("fd00::1", vec!["192.168.2.0/24"]),
        ] {
            let found: Vec<_> =
                networks(was.parse().ok(), &interfaces).iter().map(ToString::to_string).collect();
            assert_eq!(found, expected, "{was}");
        }
        assert!(networks(None, &[]).is_empty());
    }
}
