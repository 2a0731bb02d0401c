//! Finds out which node of the inventory a host is.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use skep_inventory::model::{Node, NodeName};

use super::Found;
use crate::KnownHostsError;

/// What the inventory says about a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InventoryMatch {
    /// Nothing.
    New,
    /// It is this node.
    Listed(NodeName),
    /// It has the recorded host key of this node, but the inventory has another address, which comes second.
    Moved(NodeName, String),
}

/// Finds the node for each host: by address or name, else by host key. A key only counts if its node was not found by
/// address or name.
///
/// # Errors
/// Fails if a known_hosts file exists but cannot be read.
pub fn identify_nodes(
    hosts: &[Found],
    port: u16,
    nodes: &[Node],
) -> Result<Vec<InventoryMatch>, KnownHostsError> {
    let listed: Vec<Option<&Node>> =
        hosts.iter().map(|host| nodes.iter().find(|node| is_at(node, host, port))).collect();
    // A board with a copy of a node's card has the node's key too. The real node is the one at the node's address.
    let missing: Vec<&Node> =
        nodes.iter().filter(|node| !listed.iter().flatten().any(|listed| listed.name == node.name)).collect();
    let place = |(host, listed): (&Found, Option<&Node>)| match listed {
        Some(node) => Ok(InventoryMatch::Listed(node.name.clone())),
        None => by_key(host, &missing),
    };
    hosts.iter().zip(listed).map(place).collect()
}

fn is_at(node: &Node, host: &Found, port: u16) -> bool {
    let address = host.address.to_string();
    let mut names = [Some(&address), host.name.as_ref()].into_iter().flatten();
    port_of(node) == port && names.any(|name| node.address.eq_ignore_ascii_case(name))
}

fn port_of(node: &Node) -> u16 {
    node.login.port.unwrap_or(22)
}

fn by_key(host: &Found, nodes: &[&Node]) -> Result<InventoryMatch, KnownHostsError> {
    let Some(key) = &host.key else { return Ok(InventoryMatch::New) };
    for node in nodes {
        if key.is_recorded(&files(node), &node.address, port_of(node))? {
            // A host name may lead to a new address, so the inventory is still correct.
            return Ok(match node.address.parse::<IpAddr>() {
                Ok(_) => InventoryMatch::Moved(node.name.clone(), node.address.clone()),
                Err(_) => InventoryMatch::Listed(node.name.clone()),
            });
        }
    }
    Ok(InventoryMatch::New)
}

/// The files that may contain a node's host key.
fn files(node: &Node) -> Vec<PathBuf> {
    if let Some(file) = &node.login.known_hosts {
        return vec![file.clone()];
    }
    let own = std::env::home_dir().map(|home| home.join(".ssh"));
    let own = own.iter().flat_map(|folder| ["known_hosts", "known_hosts2"].map(|name| folder.join(name)));
    let global = ["ssh_known_hosts", "ssh_known_hosts2"].map(|name| Path::new("/etc/ssh").join(name));
    own.chain(global).collect()
}
