//! Warns of binds that may miss the data disk that they are meant for.

use std::path::{Path, PathBuf};

use skep_base::words::list;
use skep_docker::{Member, NODE_LABEL};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;

use super::plan::{ServiceChange, advice};

/// The warnings about these services. `mounted` has the mount points of data disks that nodes have reported.
pub fn warnings(
    work: &[ServiceChange],
    members: &[Member],
    inventory: &Inventory,
    mounted: &[(NodeName, PathBuf)],
) -> Vec<Finding> {
    let mut found = Vec::new();
    for work in work {
        let service = work.name();
        let spec = &work.spec;
        for path in spec.mounts().filter_map(|mount| mount.bound_path()).map(Path::new) {
            let disks = inventory
                .hardware
                .iter()
                .flat_map(|(node, has)| has.disks.keys().map(move |at| (&*node.0, at)));
            let (nodes, points): (Vec<_>, Vec<_>) = disks.filter(|(_, at)| path.starts_with(at)).unzip();
            let mut others: Vec<_> =
                eligible(spec, members).into_iter().filter_map(Member::inventory_name).collect();
            let shown = path.display();
            let reported = mounted.iter().filter(|(node, _)| others.contains(&&*node.0)).map(|(_, at)| at);
            if points.into_iter().chain(reported).any(|at| at == path) {
                let message = format!(
                    "{service} binds the mount point {shown}: without the disk, it runs with an empty folder"
                );
                found.push(advice(message, "bind a folder on the disk, unless it needs all of it"));
            }
            // A service that cannot run on the disk's node means another folder.
            let may_mean_it = others.iter().any(|node| nodes.contains(node));
            others.retain(|node| !nodes.contains(node));
            others.sort_unstable();
            if may_mean_it && !others.is_empty() && !spec.is_global() {
                let statement = format!(
                    "{shown} is on a disk of {}, but its tasks may also run on {}",
                    list(&nodes),
                    list(&others)
                );
                let help =
                    format!("add `node.labels.{NODE_LABEL} == {}` to its `placement.constraints`", nodes[0]);
                found.push(Finding::of_service(service, statement, help));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_inventory::hardware::{Disk, Hardware};
    use skep_world::World;

    use super::*;

    #[test]
    fn a_service_is_told_to_stay_with_its_disk() {
        let mut inventory = World::new("home").manager("n1").inventory;
        let disks = [("/srv/data".into(), Disk { id: "usb".to_owned(), format: None })].into();
        inventory.hardware.insert("n2".into(), Hardware { disks, ..Hardware::default() });
        let members = ["n1", "n2"].map(|name| json!({"ID": name, "Spec": {"Labels": {NODE_LABEL: name}}}));
        let helps = |source: &str, constraints: &[&str]| {
            let spec = json!({"Name": "s_web", "TaskTemplate": {
                "ContainerSpec": {"Mounts": [{"Type": "bind", "Source": source}]},
                "Placement": {"Constraints": constraints},
            }});
            let found = warnings(
                &[ServiceChange { spec: spec.into(), ..ServiceChange::default() }],
                &skep_docker::read_all(members.to_vec()),
                &inventory,
                &[("n1".into(), "/srv/own".into())],
            );
            found.iter().map(|it| it.help().to_owned()).collect::<String>()
        };
        let stays = "node.labels.skep.node == n2";
        assert!(helps("/srv/data/app", &[]).contains(stays));
        assert_eq!(helps("/srv/data/app", &[stays]), "");
        assert!(
            helps("/srv/own", &[]).starts_with("bind a folder") && helps("/srv/own", &[stays]).is_empty()
        );
        assert_eq!(helps("/srv/database", &[]), "");
        assert!(helps("/srv/data/", &[stays]).starts_with("bind a folder"));
    }
}
