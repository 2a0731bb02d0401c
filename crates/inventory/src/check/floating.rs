//! Section `floating`.

use std::net::{IpAddr, Ipv4Addr};

use super::{Checker, is_lower_name, is_word, pairs};
use crate::floating::{Floating, FloatingKeys, Probe};
use crate::located_value::Spot;

impl Checker<'_> {
    pub(super) fn floating(&mut self) -> Vec<Floating> {
        let file = self.file;
        let all: Vec<_> =
            file.floating.iter().filter_map(|(name, keys)| self.floating_one(name, keys)).collect();
        for (first, later) in pairs(&all).filter(|(first, later)| first.router_id() == later.router_id()) {
            let message = format!(
                "the addresses of `{}` and `{}` are the same, or end in the same number",
                first.name, later.name
            );
            let help = "choose another address: nodes tell floating addresses apart by that number";
            self.error(&file.floating.span_of(&later.name), message, help);
        }
        all
    }

    fn floating_one(&mut self, name: &Spot<String>, keys: &FloatingKeys) -> Option<Floating> {
        let help = "use 1 to 30 lower-case letters, digits, `-` and `_`";
        self.require(name, is_lower_name(name, "-_", 30), "cannot be the name of an address", help);
        let on = self.chosen_nodes(keys.on.as_deref());
        if on.is_empty() && keys.on.is_some() {
            self.refuse(name, "has no node", "name nodes in `on`, or remove that key");
        }
        let (address, probe) = (self.floating_address(name, keys), self.probe(name, keys));
        let place = keys.address.as_ref()?.place;
        Some(Floating { name: name.value.clone(), place, address: address?, probe: probe?, on })
    }

    fn floating_address(&mut self, name: &Spot<String>, keys: &FloatingKeys) -> Option<Ipv4Addr> {
        const FREE: &str =
            "choose a free address of the nodes' network, outside the range of your DHCP server";
        let Some(text) = &keys.address else {
            self.refuse(name, "has no address", "add `address:`, for example `address: 192.168.2.50`");
            return None;
        };
        let is_of_host = |it: Ipv4Addr| {
            !(it.is_loopback() || it.is_multicast() || it.is_unspecified() || it.is_broadcast())
        };
        let (trouble, help) = match text.parse() {
            Ok(address) if self.node_addresses().iter().any(|(_, own)| *own == address) => {
                ("is the address of a node", FREE)
            }
            Ok(IpAddr::V4(address)) if is_of_host(address) => return Some(address),
            Ok(IpAddr::V4(_)) => ("cannot be the address of a host", FREE),
            Ok(IpAddr::V6(_)) => ("is an IPv6 address", "a floating address must be IPv4"),
            Err(_) => {
                ("is not an IPv4 address", "write it without a prefix length or a port: `192.168.2.50`")
            }
        };
        self.refuse(text, trouble, help);
        None
    }

    fn probe(&mut self, name: &Spot<String>, keys: &FloatingKeys) -> Option<Probe> {
        match (&keys.port, &keys.dns) {
            (Some(port), None) if port.value > 0 => return Some(Probe::Port(port.value)),
            (Some(port), None) => self.error(port, "0 is not a port", "use 1 to 65535"),
            (None, Some(dns)) => {
                let plain = dns.trim_suffix('.');
                if plain.len() <= 253 && plain.split('.').all(|part| is_word(part, "-_") && part.len() <= 63)
                {
                    return Some(Probe::Dns(plain.to_ascii_lowercase()));
                }
                self.refuse(
                    dns,
                    "is not a name in DNS",
                    "write a name that your DNS server knows itself: `router.lan`",
                );
            }
            (Some(port), Some(_)) => {
                self.error(port, "`port` and `dns` exclude each other", "remove one; `dns` asks port 53")
            }
            (None, None) => self.refuse(
                name,
                "names no service",
                "add `port:` with a TCP port that must answer, or `dns:` with a name",
            ),
        }
        None
    }
}
