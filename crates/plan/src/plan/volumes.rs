//! Steps about volumes and volume plugins. Services that use a volume move away before it changes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_agent::mask::{masked, masked_arguments};
use skep_base::words::list;
use skep_docker::Right;
use skep_inventory::model::NodeName;

use super::in_turn::while_drained;
use super::{Action, PhaseName, Plan, Step};
use crate::cluster::{ClusterView, Finding};

/// A change of a node's volumes or volume plugins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum VolumeAction {
    /// Removes network volumes, so that the next container creates them with the options of its service. Their files
    /// are on a server, and stay.
    Forget {
        /// The names of the volumes.
        names: Vec<String>,
    },
    /// Installs a plugin from a registry, or replaces it by another version.
    Plugin {
        /// The name that services use.
        name: String,
        /// Its image.
        image: String,
        /// Its settings, as `NAME=VALUE`.
        #[serde(serialize_with = "without_secrets")]
        settings: Vec<String>,
        /// The rights that it wants, as engines list them.
        rights: Value,
        /// Whether the node has it already.
        update: bool,
    },
    /// Downloads a program that is a plugin, and runs it as a service of systemd.
    Program {
        /// The name that services use.
        name: String,
        /// Where it comes from.
        url: String,
        /// SHA-256 of the program, in hexadecimal.
        sha256: String,
        /// Its arguments.
        #[serde(serialize_with = "without_secrets")]
        arguments: Vec<String>,
        /// Whether the node has it already.
        update: bool,
    },
    /// Removes a plugin of either kind that skep has installed, and that no volume needs.
    RemovePlugin {
        /// The name that services use.
        name: String,
    },
}

/// The names of the plugins that skep has installed on a host for the inventory, one on each line.
pub const OWN_PLUGINS: &str = "/etc/skep/plugins";

/// A plan is only written for people and journals. No run is executed from that text.
fn without_secrets<S: serde::Serializer>(arguments: &[String], serializer: S) -> Result<S::Ok, S::Error> {
    masked_arguments(arguments).serialize(serializer)
}

impl VolumeAction {
    pub(super) fn title(&self) -> String {
        let verb = |update: &bool| if *update { "update" } else { "install" };
        match self {
            Self::Forget { names } => {
                format!("remove {}: the next container creates it with the new options", list(names))
            }
            Self::Plugin { name, image, rights, update, .. } => format!(
                "{} the volume plugin {name} ({image}), which may use: {}",
                verb(update),
                self::rights(rights)
            ),
            Self::RemovePlugin { name } => format!("remove the volume plugin {name}"),
            Self::Program { name, url, update, .. } => {
                format!("{} the volume plugin {name} from {}", verb(update), masked(url))
            }
        }
    }

    /// Whether the node's tasks would notice the change.
    fn disturbs(&self) -> bool {
        match self {
            Self::Forget { .. } => true,
            Self::RemovePlugin { .. } => false,
            Self::Plugin { update, .. } | Self::Program { update, .. } => *update,
        }
    }
}

/// The rights of a plugin in one line: `network host, mount /dev`. `nothing of the host` if it wants none.
pub fn rights(rights: &Value) -> String {
    let rights: Vec<_> = Right::all(rights).map(|right| right.name_and_values().join(" ")).collect();
    if rights.is_empty() { "nothing of the host".to_owned() } else { rights.join(", ") }
}

/// What a node has instead of a network volume of today's services.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OldVolume {
    /// The same volume with other options. No container runs with it.
    Unused,
    /// The same volume with other options, used by running containers.
    Used,
    /// A local directory, which may have files.
    Directory,
}

/// Removes volumes with old options. Nodes whose containers use them are drained, one after another.
pub fn recreate(view: &ClusterView<'_>, old: &BTreeMap<NodeName, BTreeMap<String, OldVolume>>) -> Plan {
    let (mut problems, mut changes) = (Vec::new(), Vec::new());
    for (node, volumes) in old {
        let of = |wanted: &OldVolume| {
            let names = volumes.iter().filter(|(_, volume)| *volume == wanted);
            names.map(|(name, _)| name.clone()).collect::<Vec<_>>()
        };
        for name in of(&OldVolume::Directory) {
            problems.push(Finding::of(node, format!("the volume {name} on {node} is a local directory, and may have files"), format!(
                    "copy what you need from `docker volume inspect -f '{{{{.Mountpoint}}}}' {name}`, then run \
                     `docker volume rm {name}` on {node}"
                )));
        }
        let (used, unused) = (of(&OldVolume::Used), of(&OldVolume::Unused));
        let both = [used.clone(), unused].concat();
        if !both.is_empty() {
            changes.push((!used.is_empty(), node.clone(), VolumeAction::Forget { names: both }));
        }
    }
    Plan { problems, ..arranged(view, changes) }
}

/// Plans changes of plugins. Nodes that have a plugin already are drained while it is replaced.
pub fn plugins(view: &ClusterView<'_>, changes: Vec<(NodeName, VolumeAction)>) -> Plan {
    let changes = changes.into_iter().map(|(node, action)| (action.disturbs(), node, action));
    arranged(view, changes.collect())
}

/// First the nodes whose tasks notice nothing, all at once. Then the others, one after another.
fn arranged(view: &ClusterView<'_>, changes: Vec<(bool, NodeName, VolumeAction)>) -> Plan {
    let membership = view.membership();
    let disturbed: BTreeSet<NodeName> =
        changes.iter().filter(|(disturbs, ..)| *disturbs).map(|(_, node, _)| node.clone()).collect();
    let steps = changes.into_iter().map(|(_, node, action)| Step { node, action: Action::Volumes(action) });
    let (in_turn, mut steps): (Vec<_>, Vec<_>) = steps.partition(|step| disturbed.contains(&step.node));
    for node in &disturbed {
        let own = in_turn.iter().filter(|step| step.node == *node).cloned().collect();
        steps.extend(while_drained(node, own, membership));
    }
    Plan::of(PhaseName::Mounts, steps)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_docker::Availability;
    use skep_inventory::model::Role;

    use super::*;
    use crate::plan::tests::titles;
    use crate::world::World;

    fn world() -> World {
        let members = [("n1", Role::Manager), ("n2", Role::Worker), ("n3", Role::Worker)];
        World::new("home").manager("n1").worker("n2").worker("n3").swarm("c1", Some("home"), &members)
    }

    #[test]
    fn used_volumes_are_recreated_node_by_node() {
        let world = world();
        let on = |node: &str, volume| (NodeName::from(node), BTreeMap::from([("data".to_owned(), volume)]));
        let old = [on("n1", OldVolume::Unused), on("n2", OldVolume::Used), on("n3", OldVolume::Directory)];
        let plan = recreate(&world.view(), &BTreeMap::from(old));
        let forget = "remove data: the next container creates it with the new options";
        assert_eq!(
            titles(&plan),
            [
                format!("mounts n1: {forget}"),
                "mounts n2: drain: its tasks move to other nodes".to_owned(),
                format!("mounts n2: {forget}"),
                "mounts n2: make available again".to_owned(),
            ]
        );
        assert!(plan.problems[0].message.contains("on n3 is a local directory"), "{:?}", plan.problems);
    }

    #[test]
    fn plugins_are_installed_at_once_and_updated_in_turn() {
        let world = world();
        let plugin = |node: &str, update| {
            let (name, image) = ("fs".to_owned(), "demo/fs:2".to_owned());
            let rights = json!([{"Name": "network", "Value": ["host"]}]);
            (node.into(), VolumeAction::Plugin { name, image, settings: Vec::new(), rights, update })
        };
        let changes = vec![plugin("n1", true), plugin("n2", false), plugin("n3", true)];
        let mut plan = Plan::new(Vec::new());
        plan.phases = plugins(&world.view(), changes).phases;
        let titles = titles(&plan);
        let nodes: Vec<_> = titles.iter().map(|title| &title[7..9]).collect();
        assert_eq!(nodes, ["n2", "n1", "n1", "n1", "n3", "n3", "n3"]);
        assert_eq!(
            titles[0],
            "mounts n2: install the volume plugin fs (demo/fs:2), which may use: network host"
        );
    }

    #[test]
    fn rights_fit_in_a_line() {
        let wanted = json!([
            {"Name": "network", "Description": "x", "Value": ["host"]},
            {"Name": "capabilities", "Value": ["CAP_SYS_ADMIN", "CAP_NET_ADMIN"]},
            {"Name": "allow-all-devices", "Value": []},
        ]);
        assert_eq!(
            rights(&wanted),
            "network host, capabilities CAP_SYS_ADMIN CAP_NET_ADMIN, allow-all-devices"
        );
        assert_eq!(rights(&json!([])), "nothing of the host");
    }

    #[test]
    fn a_node_that_a_killed_run_left_drained_gets_its_tasks_back() {
        let id = world().member("n2", Role::Worker).id;
        let world = crate::world::know(world(), &id, |record| {
            record.availability = Availability::Drain;
            record.labels.insert(crate::cluster::AVAILABILITY_LABEL.to_owned(), "active".to_owned());
        });
        let old = BTreeMap::from([("n2".into(), BTreeMap::from([("data".to_owned(), OldVolume::Used)]))]);
        let titles = titles(&recreate(&world.view(), &old));
        assert_eq!(titles.last().unwrap(), "mounts n2: make available again");
    }
}
