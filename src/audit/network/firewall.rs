//! Whether strangers can send into overlay networks.

use std::net::{IpAddr, Ipv4Addr};

use super::{address, opening};
use crate::audit::{Check, Family};
use crate::cluster::Finding;
use crate::cluster::data_path;
use crate::rules::InspectedHost;

pub(in crate::audit) const FIREWALL: Check = Check {
    id: "firewall",
    family: Family::Network,
    title: "packet filters",
    explanation: "VXLAN has no passwords and no signatures. Whoever can send to 4789/udp of a node, or to \
        the swarm's own `--data-path-port`, can send into its overlay networks. That port must never face \
        the internet (docs.docker.com, \"Use overlay networks\"). The check reads the addresses of the host, \
        and the settings of ufw, firewalld, nftables and netfilter-persistent. A public IPv4 address without \
        any of them is a warning. With one of them it is a note: look at the rules yourself, because this \
        check does not judge them. Ports that containers publish bypass ufw's rules.",
    examine: |case| {
        let port = data_path::port(case.view);
        case.each(|subject| [judge(subject, port)])
    },
};

fn judge(subject: &InspectedHost<'_>, port: u16) -> Finding {
    let interfaces = subject.facts().network.iter();
    let public = interfaces
        .flat_map(|interface| interface.addresses.iter().map(move |(ip, _)| (&interface.name, *ip)));
    let public = public.filter_map(|(link, ip)| match ip {
        IpAddr::V4(v4) if is_public(v4) => Some((link, v4)),
        _ => None,
    });
    let public: Vec<_> = public.collect();
    let filters = opening::filters(subject);
    let Some((link, ip)) = public.first() else {
        let finding = Finding::ok("has no public address");
        return filters.into_iter().fold(finding, |finding, (place, text)| finding.seen(place, text));
    };
    if let Some(filter) = subject.inspection.network.filters.first() {
        let filter = opening::name(&filter.kind);
        let finding = Finding::note(format!(
            "its address {ip} is public, and {filter} is on: check that only the nodes can reach {port}/udp"
        ));
        return filters.into_iter().fold(finding, |finding, (place, text)| finding.seen(place, text));
    }
    let among = address(subject).map(|own| own.trunc().to_string());
    let finding = Finding::warning(format!(
        "its address {ip} is public, and no packet filter is on: anybody can send into overlay networks \
         through {port}/udp"
    ))
    .seen(link.as_str(), ip.to_string())
    .seen("packet filters", "none of ufw, firewalld, nftables and netfilter-persistent is on");
    let command = match among {
        Some(net) if !net.starts_with(&ip.to_string()) => {
            format!(
                "`iptables -I INPUT -p udp --dport {port} ! -s {net} -j DROP`, for each port of the swarm \
                 (until the next boot; ufw or nftables would keep the rule)"
            )
        }
        _ => "let only the other nodes in: `ufw allow OpenSSH; ufw allow from NODE; ufw enable`, with one \
              `ufw allow from` for each node"
            .to_owned(),
    };
    finding.remedy(format!("on {}: {command}", subject.node.name))
}

/// Whether the internet has routes to an address (IANA's registry of special-purpose addresses).
fn is_public(ip: Ipv4Addr) -> bool {
    let [a, b, ..] = ip.octets();
    let shared = a == 100 && (64..128).contains(&b);
    let benchmarking = a == 198 && (b == 18 || b == 19);
    let own = ip.is_private() || ip.is_loopback() || ip.is_link_local();
    let reserved = a == 0 || a >= 224 || ip.is_documentation();
    !(own || shared || benchmarking || reserved)
}
