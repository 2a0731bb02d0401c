//! Finds the files that a service has on its node. They stay behind when a task moves to another node.

use std::collections::BTreeMap;
use std::path::Path;

use skep_agent::backup::folders::folder_name;
use skep_docker::{Member, Mount, MountKind, Spec};
use skep_inventory::model::NodeName;

use super::Host;
use super::placement::may_run_on;

/// The nodes between which the tasks of a service may move. Empty if they cannot move: there is one node at most, or
/// each node has its own task. Drained nodes do not count.
pub fn moves_between<'n>(spec: &Spec, nodes: &'n [Member]) -> Vec<&'n Member> {
    if spec.is_global() {
        return Vec::new();
    }
    let between = may_run_on(spec, nodes);
    if between.len() < 2 { Vec::new() } else { between }
}

/// The volumes of a service whose files are on the node itself. Anonymous volumes are left out.
pub fn local_volumes(spec: &Spec) -> impl Iterator<Item = &str> {
    spec.mounts().filter_map(Mount::local_volume)
}

/// Those of them that it may write to.
pub fn written_volumes(spec: &Spec) -> impl Iterator<Item = &str> {
    spec.mounts().filter(|mount| mount.is_writable()).filter_map(Mount::local_volume)
}

/// The paths of the node that a service may write to. Includes volumes that only bind such a path.
pub fn written_paths(spec: &Spec) -> impl Iterator<Item = &str> {
    spec.mounts().filter(|mount| mount.is_writable()).filter_map(Mount::path_of_node)
}

/// Those of them that may have data, by their names among the volumes.
pub fn written_folders(spec: &Spec) -> impl Iterator<Item = String> {
    written_paths(spec).filter_map(folder_name)
}

/// The volumes and folders on its node that a service writes to. This is the answer to "does it have local data?".
/// `Layout::local_data` leaves out those that the inventory declares as shared or as caches.
pub fn written_data(spec: &Spec) -> impl Iterator<Item = String> {
    written_volumes(spec).map(str::to_owned).chain(written_folders(spec))
}

/// The same, with the volumes that it only reads. Nothing but its node has their files.
pub fn own_data(spec: &Spec) -> impl Iterator<Item = String> {
    local_volumes(spec).map(str::to_owned).chain(written_folders(spec))
}

/// Whether it has such data, or mounts something of which skep cannot know that: an anonymous volume, the volume of a
/// plugin, or a writable path of the system. An optional move leaves such a service alone.
pub fn may_have_local_data(spec: &Spec) -> bool {
    spec.mounts().any(|mount| match mount.kind() {
        MountKind::Tmpfs => false,
        MountKind::Bind => mount.is_writable(),
        MountKind::Volume | MountKind::Other => {
            !matches!(mount.options().file_system(), Some("nfs" | "nfs4" | "cifs" | "tmpfs"))
        }
    })
}

/// The volumes and folders that a service can be pinned to: all that it mounts, also those that it only reads.
pub fn data_of(spec: &Spec) -> impl Iterator<Item = String> {
    let folders = spec.mounts().filter_map(Mount::path_of_node).filter_map(folder_name);
    local_volumes(spec).map(str::to_owned).chain(folders)
}

/// Whether one of these hosts has a folder from a file server, also by a mount that skep has not made.
pub fn is_on_server(folder: &str, hosts: &BTreeMap<NodeName, Host>) -> bool {
    let mut mounts = hosts.values().flat_map(|host| &host.facts.surroundings.hardware.shares);
    mounts.any(|mount| Path::new(folder).starts_with(&mount.at))
}

/// Whether a volume or folder is one of them.
pub fn uses(spec: &Spec, volume: &str) -> bool {
    data_of(spec).any(|own| own == volume)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use serde_json::json;

    use super::*;

    #[test]
    fn files_on_the_node_itself_are_known_by_the_options() {
        let volume = |source: &str, driver: Value| json!({"Type": "volume", "Source": source, "VolumeOptions": {"DriverConfig": driver}});
        let options =
            |kind: &str, device: &str| json!({"Name": "local", "Options": {"type": kind, "device": device}});
        let spec = json!({"TaskTemplate": {"ContainerSpec": {"Mounts": [
            {"Type": "volume", "Source": "plain"},
            {"Type": "volume", "Target": "/anonymous"},
            volume("named", json!({"Name": "local"})),
            volume("plugin", json!({"Name": "vieux/sshfs"})),
            volume("nfs", options("nfs", ":/srv")),
            volume("smb", options("cifs", "//nas/x")),
            volume("memory", options("tmpfs", "tmpfs")),
            volume("bound", options("none", "/srv/bound")),
            {"Type": "bind", "Source": "/srv/data"},
            {"Type": "bind", "Source": "/srv/site", "ReadOnly": true},
            {"Type": "tmpfs", "Target": "/tmp"},
        ]}}});
        assert_eq!(local_volumes(Spec::of(&spec)).collect::<Vec<_>>(), ["plain", "named"]);
        assert_eq!(written_paths(Spec::of(&spec)).collect::<Vec<_>>(), ["/srv/bound", "/srv/data"]);
    }

    #[test]
    fn tasks_move_only_if_another_node_takes_them() {
        let node = |name: &str, availability: &str| json!({"ID": name, "Spec": {"Availability": availability, "Role": "worker"}});
        let spec = |mode: &str, id: &str| json!({"Mode": {mode: {}}, "TaskTemplate": {"Placement": {"Constraints": [format!("node.id != {id}")]}}});
        let nodes = [node("a", "active"), node("b", "active"), node("c", "drain")].map(Member::from);
        let number = |mode, id| moves_between(&spec(mode, id).into(), &nodes).len();
        assert_eq!((number("Replicated", "x"), number("Replicated", "a"), number("Global", "x")), (2, 0, 0));
        assert_eq!((number("ReplicatedJob", "x"), number("GlobalJob", "x")), (2, 0));
    }
}
