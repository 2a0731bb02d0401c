//! Disks that are missing or read-only, and devices that tasks cannot use.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use skep_agent::facts::hardware::{DataDisk, DiskState};
use skep_agent::resource::mount::unit_name;
use skep_agent::resource::{Key, Observed, directory};
use skep_base::words::typed_word;
use skep_inventory::model::NodeName;
use skep_inventory::sharing::served;

use super::{ClusterView, Finding, Host};

/// The disks of a node that it needs: those of the inventory, of its engine, of its shares, and of the `bound` folders.
pub fn needed_disks<'h>(
    view: &ClusterView<'_>,
    node: &NodeName,
    host: &'h Host,
    bound: &[PathBuf],
) -> Vec<&'h DataDisk> {
    let (listed, root) = (&view.inventory.hardware(node).disks, host.facts.swarm_files.data_directory());
    let shares = served(view.inventory, node).map(|share| share.path.as_path());
    let own: Vec<&Path> = shares.chain(listed.keys().map(PathBuf::as_path)).chain([root]).collect();
    let has = |disk: &DataDisk, path: &Path| {
        [&disk.at].into_iter().chain(&disk.pool).any(|at| path.starts_with(at))
    };
    let is_needed = |disk: &&DataDisk| {
        own.iter().any(|path| has(disk, path))
            || match disk.is_own {
                // skep's unit stays after the disk has left the inventory, and the disk may be in another node.
                true => disk.state != DiskState::Missing,
                false => bound.iter().any(|path| has(disk, path)),
            }
    };
    host.facts.surroundings.hardware.disks.iter().filter(is_needed).collect()
}

/// None if the disk works.
pub fn of_disk(node: &NodeName, disk: &DataDisk) -> Option<Finding> {
    let (at, unit) = (disk.at.display(), typed_word(&unit_name(&disk.at)));
    let (state, help) = match disk.state {
        DiskState::Mounted => return None,
        DiskState::Missing => (
            "is not mounted",
            format!(
                "connect it, and check its power; if it stays away, run `systemctl start {unit}` on {node}, and then `skep up`"
            ),
        ),
        DiskState::ReadOnly => (
            "is read-only, or has errors",
            format!(
                "`dmesg | tail` on {node} shows why; check its cable and power, then reboot {node}; that checks the file system, unless its line in fstab ends with 0"
            ),
        ),
    };
    Some(Finding::of(node, format!("the disk for {at} on {node} {state}"), help))
}

/// The listed devices that are not connected, or that a container has lost.
pub fn of_devices<'v>(view: &'v ClusterView<'_>) -> impl Iterator<Item = Finding> + 'v {
    view.hosts.iter().flat_map(|(node, host)| {
        let hardware = &host.facts.surroundings.hardware;
        // The node learns of a new device only by a run.
        let is_absent = |path: &&PathBuf| {
            let observed = host.observed.get(&Key::Directory((*path).clone()));
            matches!(observed, Some(Ok(Observed::Directory(directory::Observed::Absent))))
        };
        let listed = view.inventory.hardware(node).devices.values();
        let missing: BTreeSet<_> = listed.filter(is_absent).chain(&hardware.missing).collect();
        let missing = missing.into_iter().map(move |path| {
            let help =
                "connect it, and its task starts by itself; `skep node hardware` lists what is connected";
            Finding::warning_of(
                node,
                format!("the device {} of {node} is not connected", path.display()),
                help,
            )
        });
        missing.chain(hardware.replugged.iter().map(move |path| {
            let message = format!(
                "{} was plugged into {node} again, and a container still has the old one",
                path.display()
            );
            Finding::warning_of(node, message, "restart its service: `skep stack restart STACK SERVICE`")
        }))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::World;

    #[test]
    fn a_disk_that_has_left_the_inventory_and_the_node_is_not_missed() {
        use DiskState::{Missing, ReadOnly};
        for (is_own, state, needed) in [(true, Missing, 0), (true, ReadOnly, 1), (false, Missing, 1)] {
            let mut world = World::new("home").manager("n1");
            let disk = DataDisk { at: "/mnt/disk".into(), is_own, state, pool: None };
            world.facts_mut("n1").surroundings.hardware.disks.push(disk);
            let (view, node) = (world.view(), NodeName::from("n1"));
            let found = needed_disks(&view, &node, &view.hosts[&node], &["/mnt/disk/films".into()]);
            assert_eq!(found.len(), needed, "{is_own} {state:?}");
        }
    }
}
