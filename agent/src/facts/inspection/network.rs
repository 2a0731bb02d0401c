//! Links, routes, name servers, packet filters, and services that manage interfaces.

mod filter;
mod route;
mod setting;

use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::facts::read::{names_in, value};
use crate::host::{Host, files_in, name_servers, systemd, text};
use crate::resource::networkd;

pub use filter::{Filter, FilterKind};
pub use route::Route;
pub(in crate::facts) use route::{read_ipv4, read_ipv6_defaults};
pub use setting::Setting;

/// Links, routes, name servers, packet filters, and services that manage interfaces.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Network {
    /// The interfaces in `/sys/class/net` except loopback, sorted by name.
    pub links: Vec<Link>,
    /// The main routing table of IPv4, and the default routes of IPv6.
    pub routes: Vec<Route>,
    /// Name servers in `/etc/resolv.conf`. None if the file does not exist.
    pub resolvers: Option<Vec<String>>,
    /// Name servers that a resolver on the host asks in turn, if it writes them to a file.
    pub upstream_resolvers: Vec<String>,
    /// Active packet filters.
    pub filters: Vec<Filter>,
    /// Lines about forwarding in sysctl files, in the order in which they are read. The last one counts.
    pub forwarding: Vec<Setting>,
    /// `net.ipv6.conf.all.forwarding`. None if the kernel has no IPv6.
    pub forwarding6: Option<bool>,
    /// Running services that manage interfaces, and whether they leave the interfaces of containers alone.
    pub managers: Vec<Manager>,
}

/// A network interface.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Link {
    /// Its name.
    pub name: String,
    /// Its MTU: the size of the largest packet in bytes.
    pub mtu: u32,
    /// Whether it is in use.
    pub up: bool,
    /// Whether it is Wi-Fi.
    pub wireless: bool,
    /// `net.ipv6.conf.NAME.accept_ra`: how it handles router advertisements.
    pub accept_ra: Option<u8>,
}

/// A service that manages interfaces.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Manager {
    /// `NetworkManager`, `connman`, `systemd-networkd`, `dhcpcd`.
    pub name: String,
    /// Whether its configuration makes it leave Docker's interfaces alone.
    pub leaves_docker: bool,
    /// The file that makes systemd-networkd or dhcpcd configure Docker's interfaces.
    pub taken_by: Option<PathBuf>,
}

impl Network {
    /// Reads the network's state. What cannot be read is empty.
    pub fn read(host: &Host) -> Self {
        let (resolvers, upstream_resolvers) = resolvers(host);
        Self {
            links: links(host),
            routes: route::read(host),
            resolvers,
            upstream_resolvers,
            filters: filter::read(host),
            forwarding: setting::read(host),
            forwarding6: flag(&text(host, "/proc/sys/net/ipv6/conf/all/forwarding")),
            managers: managers(host),
        }
    }
}

fn links(host: &Host) -> Vec<Link> {
    let link = |name: String| {
        let of = |file: &str| value(host, &format!("/sys/class/net/{name}/{file}"));
        Some(Link {
            // Entries that are not interfaces, such as `bonding_masters`, have no MTU.
            mtu: of("mtu").parse().ok()?,
            up: matches!(of("operstate").as_str(), "up" | "unknown"),
            wireless: of("uevent").lines().any(|line| line == "DEVTYPE=wlan"),
            accept_ra: value(host, &format!("/proc/sys/net/ipv6/conf/{name}/accept_ra")).parse().ok(),
            name,
        })
    };
    names_in(host, "/sys/class/net").into_iter().filter(|name| name != "lo").filter_map(link).collect()
}

/// The name servers in `/etc/resolv.conf`, and those that a resolver on the host asks in turn.
pub(in crate::facts) fn resolvers(host: &Host) -> (Option<Vec<String>>, Vec<String>) {
    let resolv_conf = fs::read_to_string(host.path("/etc/resolv.conf")).ok();
    let upstream = ["/run/systemd/resolve/resolv.conf", "/run/NetworkManager/no-stub-resolv.conf"]
        .iter()
        .map(|path| name_servers(&text(host, path)))
        .find(|servers| !servers.is_empty());
    (resolv_conf.as_deref().map(name_servers), upstream.unwrap_or_default())
}

fn flag(text: &str) -> Option<bool> {
    Some(text.trim().parse::<i32>().ok()? != 0)
}

fn managers(host: &Host) -> Vec<Manager> {
    let known: [(&str, &[&str]); 2] = [
        ("NetworkManager", &["/usr/lib/NetworkManager", "/run/NetworkManager", "/etc/NetworkManager"]),
        ("connman", &["/etc/connman"]),
    ];
    let running =
        known.into_iter().filter(|(name, _)| systemd::has_processes(host, &format!("{name}.service")));
    let running = running.map(|(name, places)| Manager {
        name: name.to_owned(),
        leaves_docker: places.iter().any(|place| leaves_docker(host, place)),
        taken_by: None,
    });
    // systemd-networkd runs on most hosts, and only configures the interfaces that its files name.
    let taken_by = networkd::taken_by(host);
    let networkd = taken_by.map(|file| Manager {
        name: networkd::service_of(&file).to_owned(),
        leaves_docker: false,
        taken_by: Some(file),
    });
    running.chain(networkd).collect()
}

/// Whether a `*.conf` file in this directory or in its `conf.d` excludes devices of Docker.
fn leaves_docker(host: &Host, place: &str) -> bool {
    let excludes = |line: &str| {
        let names =
            ["unmanaged-devices", "NetworkInterfaceBlacklist"].iter().any(|key| line.starts_with(key));
        names && (line.contains("docker") || line.contains("veth"))
    };
    let files = [files_in(host, place), files_in(host, &format!("{place}/conf.d"))].concat();
    files.iter().any(|file| file.ends_with(".conf") && text(host, file).lines().map(str::trim).any(excludes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::host;

    #[test]
    fn links_are_read_as_they_are() {
        let (_root, host) = host(&[
            ("/sys/class/net/lo/mtu", "65536\n"),
            ("/sys/class/net/wlan0/mtu", "1500\n"),
            ("/sys/class/net/wlan0/operstate", "down\n"),
            ("/sys/class/net/wlan0/uevent", "DEVTYPE=wlan\nINTERFACE=wlan0\n"),
            ("/sys/class/net/eth0/mtu", "9000\n"),
            ("/sys/class/net/eth0/operstate", "up\n"),
            ("/sys/class/net/eth0/uevent", "INTERFACE=eth0\n"),
            ("/proc/sys/net/ipv6/conf/eth0/accept_ra", "1\n"),
            ("/sys/class/net/bonding_masters", "bond0\n"),
        ]);
        let expected = [
            Link { name: "eth0".into(), mtu: 9000, up: true, wireless: false, accept_ra: Some(1) },
            Link { name: "wlan0".into(), mtu: 1500, up: false, wireless: true, accept_ra: None },
        ];
        assert_eq!(Network::read(&host).links, expected);
    }

    #[test]
    fn resolvers_and_those_behind_them() {
        let stub = ("/etc/resolv.conf", "# stub\nnameserver 127.0.0.53\noptions edns0\n");
        let (_root, behind) =
            host(&[stub, ("/run/systemd/resolve/resolv.conf", "nameserver 192.168.2.254\n")]);
        let network = Network::read(&behind);
        assert_eq!(network.resolvers, Some(vec!["127.0.0.53".to_owned()]));
        assert_eq!(network.upstream_resolvers, ["192.168.2.254"]);
        let (_root, alone) = host(&[stub]);
        assert_eq!(Network::read(&alone).upstream_resolvers, [""; 0]);
        assert_eq!(Network::read(&host(&[]).1).resolvers, None);
        assert_eq!(Network::read(&host(&[("/etc/resolv.conf", "search lan\n")]).1).resolvers, Some(vec![]));
    }

    #[test]
    fn managers_that_run_and_whether_they_leave_docker_alone() {
        let runs = ("/sys/fs/cgroup/system.slice/NetworkManager.service/cgroup.procs", "1\n");
        let told = (
            "/etc/NetworkManager/conf.d/docker.conf",
            "[keyfile]\nunmanaged-devices=interface-name:docker*\n",
        );
        let other =
            ("/etc/NetworkManager/NetworkManager.conf", "[keyfile]\nunmanaged-devices=interface-name:wg0\n");
        for (files, expected) in [
            (&[told][..], &[][..]),
            (&[runs], &[("NetworkManager", false)]),
            (&[runs, other], &[("NetworkManager", false)]),
            (&[runs, other, told], &[("NetworkManager", true)]),
            (&[("/sys/fs/cgroup/systemd/system.slice/connman.service/tasks", "1\n")], &[("connman", false)]),
        ] {
            let managers = Network::read(&host(files).1).managers;
            let told: Vec<_> =
                managers.iter().map(|manager| (manager.name.as_str(), manager.leaves_docker)).collect();
            assert_eq!(told, expected, "{files:?}");
        }
    }

    #[test]
    fn forwarding_of_ipv6() {
        let of =
            |text| Network::read(&host(&[("/proc/sys/net/ipv6/conf/all/forwarding", text)]).1).forwarding6;
        assert_eq!([of("0\n"), of("1\n"), of("")], [Some(false), Some(true), None]);
    }
}
