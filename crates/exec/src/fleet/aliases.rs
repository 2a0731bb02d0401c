//! File servers whose `address` is only known to this user's ssh configuration. The other nodes need another name for
//! them.

use skep_inventory::model::Inventory;
use skep_ssh::SshConfig;

use super::connect::given;

/// Looks up the servers of shares in ssh's configuration, unless the inventory says how other nodes reach them.
pub async fn look_up(inventory: &mut Inventory) {
    let servers: Vec<_> = inventory.shares.iter().map(|share| share.server.clone()).collect();
    let is_name = |address: &str| address.parse::<std::net::IpAddr>().is_err();
    let nodes = inventory.nodes.iter_mut();
    let nodes = nodes
        .filter(|node| servers.contains(&node.name) && node.advertise.is_none() && is_name(&node.address));
    let mut config = None;
    for node in nodes {
        // Errors in the configuration are reported when skep connects to the node.
        let target = config.get_or_insert_with(SshConfig::of_user).target(given(node)).await;
        node.host_name = target.ok().map(|target| target.host).filter(|host| is_another(host, &node.address));
    }
}

/// Whether `host` is more than `address` with a domain, which the nodes know as well.
fn is_another(host: &str, address: &str) -> bool {
    let domain = host.strip_prefix(address);
    domain.is_none_or(|rest| !rest.is_empty() && !rest.starts_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_its_domain_is_no_alias() {
        for (host, another) in [("192.168.2.1", true), ("nas", false), ("nas.lan", false), ("nas2", true)] {
            assert_eq!(is_another(host, "nas"), another, "{host}");
        }
    }
}
