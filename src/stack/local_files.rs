//! Finds services whose files stay behind when a task moves to another node.

use serde_json::Value;

use super::placement::eligible;

/// The nodes between which the tasks of a service may move. Empty if they cannot move: there is one node at most, or
/// each node has its own task. Drained nodes do not count.
pub fn moves_between<'n>(spec: &Value, nodes: &'n [Value]) -> Vec<&'n Value> {
    if !spec["Mode"]["Replicated"].is_object() {
        return Vec::new();
    }
    let between = may_run_on(spec, nodes);
    if between.len() < 2 { Vec::new() } else { between }
}

/// The nodes that the constraints of a service allow, without the drained ones.
pub(super) fn may_run_on<'n>(spec: &Value, nodes: &'n [Value]) -> Vec<&'n Value> {
    eligible(spec, nodes).into_iter().filter(|node| node["Spec"]["Availability"] != "drain").collect()
}

/// The volumes of a service whose files are on the node itself. Anonymous volumes are left out.
pub fn local_volumes(spec: &Value) -> impl Iterator<Item = &str> {
    let volumes = mounts(spec).filter(|mount| mount["Type"] == "volume");
    volumes
        .filter(|volume| options(volume).is_some_and(|options| options["type"].is_null()))
        .filter_map(source)
}

/// The paths of the node that a service may write to. Includes volumes that only bind such a path.
pub fn written_paths(spec: &Value) -> impl Iterator<Item = &str> {
    let written = mounts(spec).filter(|mount| mount["ReadOnly"] != true);
    written.filter_map(|mount| match mount["Type"].as_str()? {
        "bind" => source(mount),
        "volume" => {
            let options = options(mount).filter(|options| options["type"] == "none")?;
            options["device"].as_str()
        }
        _ => None,
    })
}

/// How to keep a service together with its files. `node` is the node to name.
pub fn advice(node: &str) -> String {
    format!(
        "put the files on a share (`share: NAME/FOLDER`), or name one node: \
         `placement: {{constraints: [node.labels.skep.node == {node}]}}`"
    )
}

/// The mounts of a service.
pub(super) fn mounts(spec: &Value) -> impl Iterator<Item = &Value> {
    spec["TaskTemplate"]["ContainerSpec"]["Mounts"].as_array().into_iter().flatten()
}

fn source(mount: &Value) -> Option<&str> {
    mount["Source"].as_str().filter(|source| !source.is_empty())
}

/// The options of a volume of the engine itself. None if a plugin has the files.
fn options(volume: &Value) -> Option<&Value> {
    let driver = &volume["VolumeOptions"]["DriverConfig"];
    let of_engine = driver["Name"].as_str().is_none_or(|name| name.is_empty() || name == "local");
    of_engine.then_some(&driver["Options"])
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
