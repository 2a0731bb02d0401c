//! Compares what is exported now, as `exportfs -s` lists it, with what should be exported.

use std::net::{IpAddr, Ipv4Addr};

use super::{ExportEntry, options, written};
use crate::host::{Fault, Host};

/// Reads what is exported now. `exportfs` lists the real path behind links, and the full name of a host that was
/// written as an address or a short name. This function changes such paths and clients back to what `own` has.
pub(super) fn read(host: &Host, own: &[ExportEntry]) -> Result<Vec<ExportEntry>, Fault> {
    let listed = host.run("exportfs", &["-s"])?.expect_success("exportfs -s")?;
    let mut served = written(&listed);
    for entry in own {
        let real = std::fs::canonicalize(host.path(&entry.path)).unwrap_or_else(|_| host.path(&entry.path));
        for other in &mut served {
            if other.path != entry.path && host.path(&other.path) == real {
                other.path.clone_from(&entry.path);
            }
            if other.path == entry.path && is_same_host(host, &entry.client, &other.client) {
                other.client.clone_from(&entry.client);
            }
        }
    }
    Ok(served)
}

/// The entries that are not exported as they should be.
pub fn missing<'e>(entries: &'e [ExportEntry], served: &[ExportEntry]) -> Vec<&'e ExportEntry> {
    let is_served = |entry: &ExportEntry| {
        served.iter().any(|other| {
            other.path == entry.path
                && same_client(&other.client, &entry.client)
                && options::agree(&entry.options, &other.options)
        })
    };
    entries.iter().filter(|entry| !is_served(entry)).collect()
}

/// Whether two texts name the same client. Host names are not resolved.
pub fn same_client(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
        || network(one).is_some_and(|network| Some(network) == self::network(other))
}

/// An IPv4 network with its dotted mask turned into a prefix length.
fn network(client: &str) -> Option<(Ipv4Addr, u32)> {
    let (address, mask) = client.split_once('/')?;
    let length = match mask.parse::<Ipv4Addr>() {
        Ok(mask) => u32::from(mask).count_ones(),
        Err(_) => mask.parse().ok()?,
    };
    Some((address.parse().ok()?, length))
}

/// Whether `client` is the name of one host, and not an address, a network, a pattern or a netgroup.
pub(super) fn is_host_name(client: &str) -> bool {
    client.parse::<IpAddr>().is_err() && !client.contains(['/', '*', '?', '[', '@'])
}

/// The addresses of `name`, as the host resolves it. Empty if it cannot.
pub(super) fn addresses(host: &Host, name: &str) -> Vec<String> {
    let found = host.run("getent", &["ahosts", name]).map(|output| output.stdout).unwrap_or_default();
    found.lines().filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect()
}

fn is_same_host(host: &Host, written: &str, listed: &str) -> bool {
    let is_host = |client: &str| is_host_name(client) || client.parse::<IpAddr>().is_ok();
    if written == listed || !is_host(written) || !is_host_name(listed) {
        return false;
    }
    let listed = addresses(host, listed);
    addresses(host, written).iter().any(|address| listed.contains(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_compared_by_what_they_mean() {
        for (one, other, same) in [
            ("192.168.2.0/24", "192.168.2.0/24", true),
            ("192.168.2.0/24", "192.168.2.0/255.255.255.0", true),
            ("192.168.2.0/24", "192.168.2.0/25", false),
            ("192.168.2.0/24", "192.168.3.0/24", false),
            ("Node", "node", true),
            ("node", "node2", false),
            ("*", "*", true),
        ] {
            assert_eq!(same_client(one, other), same, "{one} {other}");
        }
    }

    #[test]
    fn host_names_are_told_from_the_rest() {
        for (client, is_name) in [
            ("node", true),
            ("node.lan", true),
            ("10.0.0.1", false),
            ("fd00::1", false),
            ("10.0.0.0/8", false),
            ("*.lan", false),
            ("@group", false),
            ("node[1-3]", false),
        ] {
            assert_eq!(is_host_name(client), is_name, "{client}");
        }
    }
}
