//! Hosts with disks that are not mounted. Files that are written now would be below the mount point, and hidden when
//! the disk is mounted again.

use std::path::{Path, PathBuf};

use skep_agent::facts::unmounted::above;
use skep_agent::facts::{Engine, SwarmState, Unmounted};
use skep_agent::host::engine_data::DEFAULT_DATA_ROOT;
use skep_agent::resource::{Key, Observed};
use skep_inventory::model::{Inventory, Node};
use skep_inventory::sharing;

use crate::cluster::{Finding, Host};
use crate::plan::PhaseName;
use crate::plan::shares::is_old_mount;

/// Refuses to write the engine's data or a shared directory to a path whose disk is missing.
pub(super) fn refusals(
    inventory: &Inventory,
    node: &Node,
    host: &Host,
    has_steps: impl Fn(PhaseName) -> bool,
) -> Vec<Finding> {
    let facts = &host.facts;
    let in_swarm =
        matches!(&facts.engine, Engine::Running(running) if running.swarm.state != SwarmState::Inactive);
    let writes_data = !in_swarm && (has_steps(PhaseName::Packages) || has_steps(PhaseName::Engine));
    let data = writes_data.then(|| ("its engine's data", data(inventory, host)));
    let shares = sharing::served(inventory, &node.name).filter(|_| has_steps(PhaseName::Exports));
    let shares = shares.map(|share| ("a shared directory", share.path.clone()));
    // The plan mounts a listed disk before it writes to it.
    let listed = &inventory.hardware(&node.name).disks;
    let is_mounted_first = |path: &PathBuf| {
        has_steps(PhaseName::Hardware)
            && listed.keys().any(|at| path.starts_with(at))
            && is_connected(host, path)
    };
    let missing = data.into_iter().chain(shares).filter(|(_, path)| !is_mounted_first(path));
    // The new server of a share may get its files at the path at which it had mounted them.
    let mut disks = facts.unmounted.clone();
    disks.retain(|unmounted| !is_old_mount(inventory, node, host, &unmounted.at));
    let missing = missing.filter_map(|(what, path)| Some((what, above(&disks, &path)?)));
    missing.map(|(what, unmounted)| refusal(node, what, unmounted)).collect()
}

pub(super) fn data(inventory: &Inventory, host: &Host) -> PathBuf {
    let wanted = inventory.engine.options.get("data-root").and_then(|root| root.as_str()).map(PathBuf::from);
    wanted.or_else(|| host.facts.swarm_files.root.clone()).unwrap_or_else(|| DEFAULT_DATA_ROOT.into())
}

fn is_connected(host: &Host, path: &Path) -> bool {
    host.observed.iter().any(|seen| match seen {
        (Key::Disk(key), Ok(Observed::Disk(disk))) => {
            path.starts_with(&key.at)
                && disk.found.as_ref().is_some_and(|it| it.has_file_system && it.twin.is_none())
                && !disk.has_files
        }
        _ => false,
    })
}

fn refusal(node: &Node, what: &str, unmounted: &Unmounted) -> Finding {
    let (Unmounted { at, source, by }, (mount, removal)) = (unmounted, unmounted.advice());
    let (name, at) = (&node.name, at.display());
    Finding::on_node(
        name,
        format!("the disk for {what} is missing: {source} is not mounted at {at} ({by})"),
        format!("connect it and run `{mount}` on {name}; if it is gone for good, {removal}"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{World, outside, running};

    fn refused(world: &World, phase: PhaseName) -> usize {
        let view = world.view();
        let node = &view.inventory.nodes[0];
        refusals(view.inventory, node, &view.hosts[&node.name], |has| has == phase).len()
    }

    #[test]
    fn nothing_is_written_below_an_empty_mount_point() {
        let mut world = World::new("home").manager("n1");
        let unmounted =
            |at: &str| vec![Unmounted { at: at.into(), source: "UUID=1".into(), by: "/etc/fstab:2".into() }];
        assert_eq!(refused(&world, PhaseName::Packages), 0);
        world.facts_mut("n1").unmounted = unmounted("/var/lib/docker");
        assert_eq!(refused(&world, PhaseName::Packages), 1);
        assert_eq!(refused(&world, PhaseName::Labels), 0, "nothing is written");
        let member = world.clone().engine("n1", running(outside(SwarmState::Active)));
        assert_eq!(refused(&member, PhaseName::Engine), 0, "its data are there");
        world.inventory.engine.options.insert("data-root".into(), "/srv/ssd/docker".into());
        assert_eq!(refused(&world, PhaseName::Engine), 0);
        world.facts_mut("n1").unmounted = unmounted("/srv/ssd");
        assert_eq!(refused(&world, PhaseName::Engine), 1);
    }

    #[test]
    fn the_old_mount_of_a_share_is_not_a_disk_of_its_new_server() {
        let mut world = World::new("home").manager("n1");
        crate::plan::tests::share(&mut world.inventory);
        let at = PathBuf::from("/mnt/shared");
        world.inventory.shares[0].path = at.clone();
        let by = "/etc/systemd/system/mnt-shared.mount".into();
        world.facts_mut("n1").unmounted = vec![Unmounted { at: at.clone(), source: "n2:/srv".into(), by }];
        assert_eq!(refused(&world, PhaseName::Exports), 1, "that unit is the user's");
        let own = serde_json::json!({"at": at, "unit": "mnt-shared.mount", "text": "", "enabled": true, "mounted": false});
        world.facts_mut("n1").own_mounts.units.push(serde_json::from_value(own).unwrap());
        assert_eq!(refused(&world, PhaseName::Exports), 0);
    }
}
