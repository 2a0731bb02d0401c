//! Commands that open a port in the packet filter of a host.

use std::net::IpAddr;

use skep_agent::facts::inspection::network::{Filter, FilterKind};
use skep_plan::rules::InspectedHost;

use crate::Protocol;

/// The command, to run on the host, that lets packets of `from` reach a port of it.
pub(super) fn open(subject: &InspectedHost<'_>, from: IpAddr, port: u16, protocol: Protocol) -> String {
    let node = &subject.node.name;
    let (iptables, family, any) = match from {
        IpAddr::V4(_) => ("iptables", "ip", "ipv4"),
        IpAddr::V6(_) => ("ip6tables", "ip6", "ipv6"),
    };
    let iptables = format!("{iptables} -I INPUT -s {from} -p {protocol} --dport {port} -j ACCEPT");
    match kind(subject) {
        Some(FilterKind::Ufw) => {
            format!("on {node}: `ufw prepend allow from {from} to any port {port} proto {protocol}`")
        }
        Some(FilterKind::Firewalld) => format!(
            "on {node}: `firewall-cmd --permanent --add-rich-rule='rule family={any} source address={from} \
             port port={port} protocol={protocol} accept' && firewall-cmd --reload`"
        ),
        Some(FilterKind::Nftables(chain)) => format!(
            "on {node}: `nft insert rule {} {family} saddr {from} {protocol} dport {port} accept`; add the \
             same rule to /etc/nftables.conf",
            chain.as_deref().unwrap_or("inet filter input")
        ),
        Some(FilterKind::Iptables) => format!("on {node}: `{iptables} && netfilter-persistent save`"),
        None => format!("on {node}: `{iptables}` (until the next boot)"),
    }
}

/// Where else to look for the cause. Returns `None` if the host has a known packet filter.
pub(super) fn elsewhere(subject: &InspectedHost<'_>) -> Option<String> {
    let node = &subject.node.name;
    kind(subject).is_none().then(|| {
        format!(
            "{node} has no packet filter that starts at boot: run `iptables -S; nft list ruleset` on it; if \
             no rule drops the packets, the cause is a switch, a router or a provider's security group"
        )
    })
}

/// The packet filters that are on, as evidence.
pub(super) fn filters(subject: &InspectedHost<'_>) -> Vec<(String, String)> {
    let filters = subject.inspection.network.filters.iter();
    filters.map(|Filter { kind, place }| (place.clone(), format!("{} is on", name(kind)))).collect()
}

pub(super) fn name(kind: &FilterKind) -> &'static str {
    match kind {
        FilterKind::Ufw => "ufw",
        FilterKind::Firewalld => "firewalld",
        FilterKind::Nftables(_) => "nftables",
        FilterKind::Iptables => "netfilter-persistent",
    }
}

fn kind<'a>(subject: &InspectedHost<'a>) -> Option<&'a FilterKind> {
    subject.inspection.network.filters.first().map(|filter| &filter.kind)
}
