//! Section `firewall`.

use ipnet::IpNet;

use super::Checker;
use super::clients::network;
use crate::firewall::{Firewall, Limit};
use crate::located_value::Spot;

impl Checker<'_> {
    pub(super) fn firewall(&mut self) -> Option<Firewall> {
        let file = self.file;
        let written = file.firewall.as_ref()?.value.0.as_ref()?;
        let ssh_port = |port: &Option<Spot<u16>>| {
            port.as_ref().or(file.defaults.port.as_ref()).map_or(22, |port| port.value)
        };
        let mut limits: Vec<Limit> = Vec::new();
        for (ports, networks) in written.limit.iter() {
            let from = networks.iter().filter_map(|text| self.limit_network(text)).collect();
            let Some(limit) = Limit::read(ports) else {
                self.refuse(ports, "is not a port", "write `8080`, `53/udp` or `9000-9100/tcp`");
                continue;
            };
            let overlaps = |other: &Limit| {
                let first = *limit.ports.start().max(other.ports.start());
                limit
                    .protocols
                    .iter()
                    .any(|protocol| limit.has(first, protocol) && other.has(first, protocol))
            };
            if file.nodes().any(|(_, node)| limit.has(ssh_port(&node.port), "tcp")) {
                self.refuse(ports, "would limit SSH, which could lock you out", "leave the port of SSH out");
            } else if [2377, 7946, 4789].iter().any(|port| limit.ports == (*port..=*port)) {
                self.refuse(
                    ports,
                    "is a port of the swarm, which only its members reach",
                    "remove this line",
                );
            } else if limits.iter().any(overlaps) {
                self.refuse(
                    ports,
                    "has a port that is limited already",
                    "name each port once, with all of its networks",
                );
            }
            limits.push(Limit { from, ..limit });
        }
        Some(Firewall { limits, is_auto: written.is_auto })
    }

    fn limit_network(&mut self, text: &Spot<String>) -> Option<IpNet> {
        let found = network(text);
        if let Some(written) = found.filter(|it| *it != it.trunc()) {
            let help = format!(
                "write `{}` for one machine, or `{}` for all of them",
                written.addr(),
                written.trunc()
            );
            self.refuse(text, "is an address in a network, not the network itself", help);
        } else if found.is_none() {
            self.refuse(
                text,
                "is not an address or a network",
                "write `192.168.2.7`, `192.168.2.0/24` or `fd00::/8`",
            );
        }
        found
    }
}
