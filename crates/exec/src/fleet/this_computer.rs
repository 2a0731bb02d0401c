//! Finds out whether the node with `connection: local` is this computer. An inventory is also used on other computers,
//! and these must not be set up as that node.

use std::net::{IpAddr, ToSocketAddrs};
use std::path::PathBuf;

use skep_agent::facts::network::{self, Interface};
use skep_inventory::model::{Connection, Inventory, Jump, Node};

/// Whether this computer runs Linux, as nodes, labs and the daemon of `skep serve` need.
pub const IS_LINUX: bool = cfg!(target_os = "linux");

/// Marks the node that is this computer. Until then, skep uses SSH for all nodes. A Mac is never a node.
pub fn recognise(inventory: &mut Inventory) {
    if !IS_LINUX {
        return;
    }
    for node in inventory.nodes.iter_mut().filter(|node| node.login.connection == Some(Connection::Local)) {
        let host_name = nix::unistd::gethostname().unwrap_or_default();
        let found = (node.address.as_str(), 0).to_socket_addrs().into_iter().flatten();
        let addresses: Vec<_> = found.map(|socket| socket.ip()).collect();
        if is_this_computer(node, &addresses, &network::read(), &host_name.to_string_lossy()) {
            node.login.is_this_computer = true;
            // Somebody works on it, so it is not freshly flashed.
            node.first_login = None;
        }
    }
}

/// `addresses` are those that the node's `address` stands for here.
fn is_this_computer(node: &Node, addresses: &[IpAddr], own: &[Interface], host_name: &str) -> bool {
    let short = |name: &str| name.split('.').next().unwrap_or_default().to_lowercase();
    // Debian gives a computer's own name the address 127.0.1.1.
    let is_own_name = |address: &IpAddr| address.is_loopback() && short(&node.address) == short(host_name);
    let has_address =
        addresses.iter().any(|address| own.iter().any(|card| card.has(*address)) || is_own_name(address));
    // Behind a jump host is another network, in which this computer's address may exist too.
    let is_direct = !matches!(node.login.jump, Some(Jump::Via(_))) && node.login.proxy_command.is_none();
    has_address && node.mac.as_ref().map_or(is_direct, |mac| own.iter().any(|card| card.mac == *mac))
}

/// skep's folder below the one that an XDG variable names, or else below `default` in the user's home.
pub fn folder(variable: &str, default: &str) -> PathBuf {
    let named = std::env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let home = || std::env::home_dir().unwrap_or_else(|| PathBuf::from("/root"));
    named.unwrap_or_else(|| home().join(default)).join("skep")
}

#[cfg(test)]
mod tests {
    use skep_world::World;

    use super::*;

    const MAC: &str = "dc:a6:32:01:02:03";

    fn is_it(address: &str, stands_for: &str, change: fn(&mut Node)) -> bool {
        let mut node = World::new("home").manager("n1").inventory.nodes.remove(0);
        node.address = address.to_owned();
        change(&mut node);
        let addresses = vec![("192.168.2.1".parse().unwrap(), 24)];
        let own = [Interface { name: "eth0".to_owned(), addresses, mac: MAC.to_owned() }];
        is_this_computer(&node, &Vec::from_iter(stands_for.parse()), &own, "Desk")
    }

    #[test]
    fn only_a_computer_with_the_address_is_the_node() {
        for (address, stands_for, expected) in [
            ("192.168.2.1", "192.168.2.1", true),
            ("192.168.2.2", "192.168.2.2", false),
            ("nas.lan", "192.168.2.1", true),
            ("desk.lan", "127.0.1.1", true),
            ("desk.lan", "192.168.2.2", false),
            ("tunnel", "127.0.0.1", false),
            ("alias", "", false),
        ] {
            assert_eq!(is_it(address, stands_for, |_| ()), expected, "{address} as {stands_for}");
        }
    }

    #[test]
    fn the_same_address_in_another_network_is_another_computer() {
        let is_it = |change| is_it("192.168.2.1", "192.168.2.1", change);
        assert!(!is_it(|node| node.mac = Some("dc:a6:32:01:02:04".to_owned())));
        assert!(!is_it(|node| node.login.jump = Some(Jump::Via(vec!["hop".parse().unwrap()]))));
        assert!(!is_it(|node| node.login.proxy_command = Some("nc %h %p".to_owned())));
        assert!(is_it(|node| {
            node.login.proxy_command = Some("nc %h %p".to_owned());
            node.mac = Some(MAC.to_owned());
        }));
    }
}
