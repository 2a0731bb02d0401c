//! Shares on their own server: the shared directory is also bound to the path at which the other nodes mount it. A
//! service that uses this path can then run on any node.

use std::path::Path;

use skep_agent::facts::Facts;
use skep_agent::facts::inspection::nfs::place::Found;
use skep_agent::resource::{Resource, mount};
use skep_inventory::model::{Inventory, NodeName, Share, ShareMount};
use skep_inventory::sharing;

/// The shares that a server could bind to the path of the other nodes.
pub fn candidates<'a>(
    inventory: &'a Inventory,
    node: &'a NodeName,
) -> impl Iterator<Item = (&'a Share, &'a ShareMount)> {
    let shares = sharing::served(inventory, node).filter_map(|share| Some((share, share.mount.as_ref()?)));
    shares.filter(|(share, mount)| {
        let apart = !mount.at.starts_with(&share.path) && !share.path.starts_with(&mount.at);
        apart && !mount.on.contains(node)
    })
}

/// What is at such a path on the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PathState {
    /// Nothing, or a directory that skep has bound there.
    Free,
    /// The shared directory, through a link that skep did not make.
    Shared,
    /// Something else.
    Taken,
    /// The path was not checked.
    Unknown,
}

/// What the server has at `at`, the path at which the other nodes mount the shared directory `path`.
pub(super) fn there(facts: &Facts, path: &Path, at: &Path) -> PathState {
    if facts.own_mounts.units.iter().any(|own| own.at == at) {
        return PathState::Free;
    }
    let Some(place) = facts.nfs().and_then(|nfs| nfs.place(at)) else { return PathState::Unknown };
    let is_mounted = place.on.as_ref().is_some_and(|on| on.at == at);
    match place.found {
        _ if place.real == path => PathState::Shared,
        Found::Absent => PathState::Free,
        Found::Directory { filled: false, .. } if !is_mounted => PathState::Free,
        _ => PathState::Taken,
    }
}

/// The mount that binds a shared directory.
pub(super) fn mounted(share: &Share, mount: &ShareMount) -> Resource {
    let value = |path: &Path| super::desire::systemd_value(&path.to_string_lossy());
    let text = format!(
        "# Written by skep from its inventory; `skep up` puts it back.\n\
         [Unit]\n\
         Description=Share {name}, where the other nodes have it\n\n\
         [Mount]\n\
         What={what}\n\
         Where={at}\n\
         Type=none\n\
         Options=bind\n\n\
         [Install]\n\
         WantedBy=remote-fs.target\n",
        name = share.name,
        what = value(&share.path),
        at = value(&mount.at),
    );
    Resource::Mount(mount::Desired {
        at: mount.at.clone(),
        unit: mount::unit_name(&mount.at),
        text,
        source: share.path.to_string_lossy().into_owned(),
        required: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use skep_agent::facts::inspection::Nfs;
    use skep_agent::facts::inspection::nfs::place::InspectedPath;
    use skep_agent::facts::own_mounts::OwnMount;
    use skep_agent::host::mounts::rows;

    use super::*;
    use crate::world::World;

    /// The result for `/mnt/shared` on the server of `/srv/shared`.
    fn seen(real: &str, found: Found, mounted: &str) -> PathState {
        let mut world = World::new("home").manager("n1");
        let on = rows(&format!("22 1 8:1 / {mounted} rw - ext4 /dev/sda1 rw")).next();
        let places = vec![InspectedPath {
            path: "/mnt/shared".into(),
            real: real.into(),
            found,
            owners: Default::default(),
            on,
        }];
        world.facts_mut("n1").shares = Some(Box::new(Nfs { places, ..Nfs::default() }));
        there(world.facts_mut("n1"), Path::new("/srv/shared"), Path::new("/mnt/shared"))
    }

    #[test]
    fn only_a_free_place_is_taken() {
        let directory = |filled| Found::Directory { mode: 0o755, uid: 0, gid: 0, filled };
        let at = "/mnt/shared";
        for (real, found, mounted, expected) in [
            (at, Found::Absent, "/", PathState::Free),
            (at, directory(false), "/", PathState::Free),
            (at, directory(true), "/", PathState::Taken),
            (at, directory(false), at, PathState::Taken),
            ("/srv/shared", directory(true), "/", PathState::Shared),
            (at, Found::Other, "/", PathState::Taken),
        ] {
            assert_eq!(seen(real, found.clone(), mounted), expected, "{real} {found:?} {mounted}");
        }
        let mut world = World::new("home").manager("n1");
        let look = |world: &mut World| {
            there(world.facts_mut("n1"), Path::new("/srv/shared"), Path::new("/mnt/shared"))
        };
        assert_eq!(look(&mut world), PathState::Unknown);
        let (text, unit) = (String::new(), "mnt-shared.mount".to_owned());
        let own = OwnMount { at: at.into(), unit, text, enabled: true, mounted: true };
        world.facts_mut("n1").own_mounts.units = vec![own];
        assert_eq!(look(&mut world), PathState::Free);
    }
}
