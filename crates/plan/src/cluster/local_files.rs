//! Finds the files that a service has on its node. They stay behind when a task moves to another node.

use serde_json::Value;
use skep_agent::backup::folders::folder_name;
use skep_docker::{Mount, Node, Spec};

use super::placement::eligible;
pub use skep_agent::backup::folders::is_of_the_host;

/// The nodes between which the tasks of a service may move. Empty if they cannot move: there is one node at most, or
/// each node has its own task. Drained nodes do not count.
pub fn moves_between<'n>(spec: &Value, nodes: &'n [Value]) -> Vec<&'n Value> {
    if !Spec(spec).is_replicated() {
        return Vec::new();
    }
    let between = may_run_on(spec, nodes);
    if between.len() < 2 { Vec::new() } else { between }
}

/// The nodes that the constraints of a service allow, without the drained ones.
pub fn may_run_on<'n>(spec: &Value, nodes: &'n [Value]) -> Vec<&'n Value> {
    eligible(spec, nodes).into_iter().filter(|node| !Node(node).is_drained()).collect()
}

/// The volumes of a service whose files are on the node itself. Anonymous volumes are left out.
pub fn local_volumes(spec: &Value) -> impl Iterator<Item = &str> {
    Spec(spec).mounts().filter_map(Mount::local_volume)
}

/// Those of them that it may write to.
pub fn written_volumes(spec: &Value) -> impl Iterator<Item = &str> {
    Spec(spec).mounts().filter(|mount| mount.is_writable()).filter_map(Mount::local_volume)
}

/// The paths of the node that a service may write to. Includes volumes that only bind such a path.
pub fn written_paths(spec: &Value) -> impl Iterator<Item = &str> {
    Spec(spec).mounts().filter(|mount| mount.is_writable()).filter_map(Mount::path_of_node)
}

/// Those of them that may have data, by their names among the volumes.
pub fn written_folders(spec: &Value) -> impl Iterator<Item = String> {
    written_paths(spec).filter_map(folder_name)
}

/// The volumes and folders that a service can be tied to.
pub fn data_of(spec: &Value) -> impl Iterator<Item = String> {
    let folders = Spec(spec).mounts().filter_map(Mount::path_of_node).filter_map(folder_name);
    local_volumes(spec).map(str::to_owned).chain(folders)
}

#[cfg(test)]
mod tests {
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
        assert_eq!(local_volumes(&spec).collect::<Vec<_>>(), ["plain", "named"]);
        assert_eq!(written_paths(&spec).collect::<Vec<_>>(), ["/srv/bound", "/srv/data"]);
    }

    #[test]
    fn tasks_move_only_if_another_node_takes_them() {
        let node = |name: &str, availability: &str| json!({"ID": name, "Spec": {"Availability": availability, "Role": "worker"}});
        let spec = |mode: &str, id: &str| json!({"Mode": {mode: {}}, "TaskTemplate": {"Placement": {"Constraints": [format!("node.id != {id}")]}}});
        let nodes = [node("a", "active"), node("b", "active"), node("c", "drain")];
        let number = |mode, id| moves_between(&spec(mode, id), &nodes).len();
        assert_eq!((number("Replicated", "x"), number("Replicated", "a"), number("Global", "x")), (2, 0, 0));
    }
}
