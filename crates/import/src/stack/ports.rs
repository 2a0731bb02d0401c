//! The ports of a container, and the addresses on which they are open.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use skep_docker::text;

use super::container::Inspected;
use super::project::Project;
use super::values::{entries, items};

/// The option of a bridge with the address for ports that name none. For the default bridge, it is `ip` of the engine.
pub(super) const DEFAULT_ADDRESS: &str = "com.docker.network.bridge.host_binding_ipv4";

const ANY_IPV4: &str = "0.0.0.0";
const ANY_IPV6: &str = "::";

/// A port of a container that some addresses of its node do not have.
pub(super) struct PrivatePort<'a> {
    /// Its number in the container.
    pub(super) target: &'a str,
    /// `127.0.0.1`, `IPv4` or `IPv6`.
    pub(super) open_on: &'a str,
}

impl<'a> Inspected<'a> {
    /// Ports of the node itself, as before. The ingress network would open them on all nodes, and hide who connects.
    pub(super) fn ports(self) -> Vec<Value> {
        let mut ports = BTreeSet::new();
        for (inside, bindings) in entries(&self.host()["PortBindings"]) {
            let (target, protocol) = split(inside);
            for binding in items(bindings) {
                ports.insert((number(target), protocol, self.published(inside, text(&binding["HostPort"]))));
            }
        }
        let port = |(target, protocol, published)| json!({"TargetPort": target, "PublishedPort": published, "Protocol": protocol, "PublishMode": "host"});
        ports.into_iter().map(port).collect()
    }

    /// Of a range, the port that the container has got. None if the engine may choose any.
    fn published(self, inside: &str, asked: &str) -> Option<u16> {
        let Some((first, last)) = asked.split_once('-') else { return number(asked) };
        let range = number(first)?..=number(last)?;
        let mut real = self.real_bindings(inside).filter_map(|binding| number(text(&binding["HostPort"])));
        Some(real.find(|port| range.contains(port)).unwrap_or(*range.start()))
    }

    /// Empty while the container is stopped.
    fn real_bindings(self, inside: &str) -> impl Iterator<Item = &'a Value> {
        items(&self.container["NetworkSettings"]["Ports"][inside])
    }
}

impl<'a> Project<'a> {
    pub(super) fn private_ports(&self, container: Inspected<'a>) -> Vec<PrivatePort<'a>> {
        let address = |binding: &'a Value| text(&binding["HostIp"]);
        let mut private = Vec::new();
        for (inside, bindings) in entries(&container.host()["PortBindings"]) {
            let mut addresses = BTreeSet::from_iter(items(bindings).map(address));
            if addresses.remove("") {
                addresses.extend([ANY_IPV4, ANY_IPV6]);
                addresses.extend(self.default_addresses(container));
            }
            addresses.extend(container.real_bindings(inside).map(address));
            private.extend(
                narrowest(&addresses).map(|open_on| PrivatePort { target: split(inside).0, open_on }),
            );
        }
        private
    }

    fn default_addresses(&self, container: Inspected<'a>) -> impl Iterator<Item = &'a str> {
        container.networks().filter_map(|(name, _)| self.network(name)["Options"][DEFAULT_ADDRESS].as_str())
    }
}

/// None if these are all addresses of both families.
fn narrowest<'a>(addresses: &BTreeSet<&'a str>) -> Option<&'a str> {
    match Vec::from_iter(addresses.iter().copied())[..] {
        [ANY_IPV4] => Some("IPv4"),
        [ANY_IPV6] => Some("IPv6"),
        _ => addresses.iter().copied().find(|address| ![ANY_IPV4, ANY_IPV6].contains(address)),
    }
}

/// The number and the protocol of `53/udp`.
fn split(port: &str) -> (&str, &str) {
    port.split_once('/').unwrap_or((port, "tcp"))
}

fn number(text: &str) -> Option<u16> {
    text.parse().ok().filter(|number| *number > 0)
}
