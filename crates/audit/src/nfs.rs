//! Exports and mounts: as the inventory wants them, as the hosts' files list them, and as they are now.

pub(super) mod answers;
pub(super) mod exports;
pub(super) mod mounts;
pub(super) mod server;
pub(super) mod shared_with_plans;
#[cfg(test)]
mod tests;
pub(super) mod used;
pub(super) mod volumes;

use skep_agent::facts::inspection::nfs::Wanted;
use skep_agent::facts::inspection::nfs::rpc::{Answer, PORT, Server};
use skep_inventory::model::{Inventory, NodeName, Share, ShareMount};
use skep_inventory::sharing;
use skep_plan::cluster::Host;
use skep_plan::plan::bound;
use skep_plan::rules::{SKEP_UP, or_ok};

/// What an audit must read on a node because of its shares.
pub fn wanted(inventory: &Inventory, node: &NodeName) -> Wanted {
    let mounts = || sharing::mounts(inventory, node).filter(|(share, _)| !share.is_smb());
    Wanted {
        shared: sharing::served(inventory, node).map(|share| share.path.clone()).collect(),
        points: mounts()
            .chain(bound::candidates(inventory, node))
            .map(|(_, mount)| mount.at.clone())
            .collect(),
        servers: mounts().filter_map(|(share, mount)| server_of(inventory, share, mount)).collect(),
    }
}

/// The server that a share is mounted from. `None` if the mount does not use TCP.
pub(super) fn server_of(inventory: &Inventory, share: &Share, mount: &ShareMount) -> Option<Server> {
    let address = sharing::server_address(inventory, share);
    let option = |name: &str| mount.options.iter().rev().find_map(|option| option.strip_prefix(name));
    if option("proto=").is_some_and(|proto| !proto.starts_with("tcp")) {
        return None;
    }
    Some(Server::at(&address, option("port=").and_then(|port| port.parse().ok()).unwrap_or(PORT)))
}

/// Whether a host's inspection has found that the server of a share does not serve NFS. A trial mount would only wait.
pub fn has_silent_server(inventory: &Inventory, host: &Host, share: &Share) -> bool {
    let server = share.mount.as_ref().and_then(|mount| server_of(inventory, share, mount));
    let answer = server.and_then(|server| host.facts.nfs()?.answers.get(&server));
    answer.is_some_and(|answer| !matches!(answer, Answer::Serves(_)))
}
