//! What follows from the shares of an inventory: who serves and mounts them, from which address, with which options.

use std::path::{Component, Path, PathBuf};

use skep_agent::resource::exports;

use super::model::{Inventory, Node, NodeName, Placed, Share, ShareMount};
use super::nfs_options::address;
use super::nfs4_path;

/// Mount options that skep always sets. With them, a host boots even if the NFS server does not answer.
const MOUNT_OPTIONS: &[&str] = &["_netdev", "nofail", "noatime"];

/// The NFS version of a node's share, if the inventory names none. It is the newest version; nfs-utils and every kernel since
/// 4.0 support it.
pub const NFS_VERSION: &str = "4.2";

/// Whether nodes need programs for NFS. All get them, so that they are ready for a stack's own volumes.
pub fn needs_nfs(inventory: &Inventory) -> bool {
    inventory.shares.iter().any(|share| !share.is_smb())
}

/// The shares that a node serves.
pub fn served<'a>(inventory: &'a Inventory, node: &'a NodeName) -> impl Iterator<Item = &'a Share> {
    inventory.shares.iter().filter(move |share| share.server == *node && share.elsewhere.is_none())
}

/// The shares that a node mounts.
pub fn mounts<'a>(
    inventory: &'a Inventory,
    node: &'a NodeName,
) -> impl Iterator<Item = (&'a Share, &'a ShareMount)> {
    let mounted = inventory.shares.iter().filter_map(|share| Some((share, share.mount.as_ref()?)));
    mounted.filter(move |(_, mount)| mount.on.contains(node))
}

/// The exports of a share, one for each client.
pub fn entries(share: &Share) -> impl Iterator<Item = exports::ExportEntry> {
    share.clients.iter().map(|client| exports::ExportEntry {
        path: share.path.clone(),
        client: client.clone(),
        options: share.options.clone(),
    })
}

/// The mount options of a share, in the form that mount(8) takes.
pub fn mount_options(inventory: &Inventory, share: &Share, mount: &ShareMount) -> String {
    let own = match credentials(inventory, share) {
        Some(login) => Some(format!("credentials={}", login.to.display())),
        None if share.is_smb() => Some("guest".to_owned()),
        None if negotiates(share) => None,
        None => nfs_version(&mount.options).is_none().then(|| format!("vers={NFS_VERSION}")),
    };
    let more = own.iter().chain(&mount.options).map(String::as_str);
    MOUNT_OPTIONS.iter().copied().chain(more).collect::<Vec<_>>().join(",")
}

/// Whether nodes use the highest version of NFS that the server has: it is not a node, and the inventory names no version.
pub fn negotiates(share: &Share) -> bool {
    let has_version = share.mount.as_ref().is_some_and(|mount| nfs_version(&mount.options).is_some());
    share.elsewhere.is_some() && !share.is_smb() && !has_version
}

/// The type of the file system for mount(8). Only `nfs` allows version 3.
pub fn mount_type(share: &Share, mount: &ShareMount) -> &'static str {
    if share.is_smb() {
        return "cifs";
    }
    if negotiates(share) || wanted_version(mount) == "3" { "nfs" } else { "nfs4" }
}

/// The file with the login for an SMB share.
pub(super) fn credentials<'i>(inventory: &'i Inventory, share: &Share) -> Option<&'i Placed> {
    inventory.files.iter().find(|placed| share.is_smb() && placed.credentials && placed.name == share.name)
}

/// The source of a mount, such as `192.168.2.1:/var/shared/folder`.
pub fn source(inventory: &Inventory, share: &Share, mount: &ShareMount) -> String {
    source_of(inventory, share, &mount.remote)
}

/// A path on the server of a share, in the form that mount(8) takes.
pub(super) fn source_of(inventory: &Inventory, share: &Share, path: &Path) -> String {
    let (server, path) = (server_address(inventory, share), path.display());
    if share.is_smb() { format!("//{server}{path}") } else { format!("{server}:{path}") }
}

/// The address of a share's server, with brackets if it is one of IPv6.
pub fn server_address(inventory: &Inventory, share: &Share) -> String {
    match &share.elsewhere {
        Some(server) if server.address.contains(':') && !server.smb => format!("[{}]", server.address),
        Some(server) => server.address.clone(),
        None => inventory.node(&share.server).map(reached_at).unwrap_or_default(),
    }
}

/// Options that the finished mount must show.
pub fn required(share: &Share, mount: &ShareMount) -> Vec<String> {
    // For `vers=4`, the kernel shows the minor version that client and server agreed on.
    let version = wanted_version(mount);
    let is_open = share.is_smb() || negotiates(share) || version == "4";
    if is_open { Vec::new() } else { vec![format!("vers={version}")] }
}

/// The NFS version that a mount asks for, such as `4.2`.
pub fn wanted_version(mount: &ShareMount) -> &str {
    nfs_version(&mount.options).unwrap_or(NFS_VERSION)
}

/// The NFS version in mount options. If there are several, the last one counts, as in nfs(5).
fn nfs_version(options: &[String]) -> Option<&str> {
    options.iter().rev().find_map(|option| option.strip_prefix("vers=").or(option.strip_prefix("nfsvers=")))
}

/// The address at which the other nodes reach a server. It comes from the inventory alone, so that a mount does not
/// change if another address is reachable in a run.
pub fn reached_at(node: &Node) -> String {
    let named = || node.host_name.as_ref().unwrap_or(&node.address).clone();
    let address = node.advertise.map_or_else(named, |address| address.to_string());
    if address.contains(':') { format!("[{address}]") } else { address }
}

/// The path that clients ask the server for. None if NFSv4 clients cannot see the share.
pub fn asked_path(share: &Share, inventory: &Inventory) -> Option<PathBuf> {
    match &share.mount {
        Some(mount) => Some(mount.remote.clone()),
        None => nfs4_path(share, &inventory.shares),
    }
}

/// The share of the inventory that an NFS volume is on, and the volume's path below it. None for shares of other
/// servers.
pub fn of_volume<'i, 'd>(
    device: &'d str,
    options: &str,
    inventory: &'i Inventory,
) -> Option<(&'i Share, &'d Path)> {
    let device = Path::new(device.strip_prefix(':')?);
    let on_server = |share: &'i Share| {
        let server = share.elsewhere.is_none().then(|| server_address(inventory, share))?;
        let below = device.strip_prefix(asked_path(share, inventory)?).ok()?;
        let is_folder = below.components().all(|part| matches!(part, Component::Normal(_)));
        let is_there = address(options) == Some(server.trim_matches(['[', ']']));
        (is_there && is_folder).then_some((share, below))
    };
    inventory.shares.iter().find_map(on_server)
}
