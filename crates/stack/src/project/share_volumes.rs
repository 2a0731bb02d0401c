//! Fits the volumes with `share:` of a project, by the rules of [`crate::share_volumes`].

use serde_json::Value;
use skep_docker::{Container, VolumeOptions, items, text};
use skep_inventory::model::{Inventory, Share};
use skep_inventory::nfs_options::version;
use skep_inventory::sharing::negotiates;

use crate::compose::document::{entries, unescaped};
use crate::compose::{Document, ProjectService};
use crate::first_copy::FirstCopy;
use crate::share_trial::with_version;
use crate::share_volumes::{Versions, share_of};
use crate::trial::{self, Volume};

fn nfs_volume(declared: &Value) -> Option<Volume> {
    trial::of_options(text(&declared["name"]), VolumeOptions(&declared["driver_opts"]))
}

/// The volumes on a NAS whose version is open, by their keys. Each has its version in `last`, if it has one.
fn on_nas<'i>(
    wanted: &Document,
    last: Option<&Document>,
    inventory: &'i Inventory,
) -> Vec<(String, &'i Share, Option<String>)> {
    let one = |(key, declared): (&str, &Value)| {
        let volume = nfs_volume(declared)?;
        let share = share_of(&volume, inventory).filter(|share| negotiates(share))?;
        let earlier = last
            .and_then(|last| nfs_volume(&last.json["volumes"][key]))
            .filter(|old| old.name == volume.name);
        Some((key.to_owned(), share, earlier.and_then(|old| version(&old.options).map(str::to_owned))))
    };
    entries(&wanted.json["volumes"]).filter_map(one).collect()
}

/// The shares whose servers must be asked for their versions.
pub fn without_version<'i>(
    wanted: &Document,
    last: Option<&Document>,
    inventory: &'i Inventory,
) -> Vec<&'i Share> {
    let open = on_nas(wanted, last, inventory).into_iter().filter(|(.., earlier)| earlier.is_none());
    open.map(|(_, share, _)| share).collect()
}

/// Gives the volumes on a NAS their versions.
pub fn set_versions(
    wanted: &mut Document,
    last: Option<&Document>,
    inventory: &Inventory,
    versions: &Versions,
) {
    for (key, share, earlier) in on_nas(wanted, last, inventory) {
        if let Some(version) = earlier.as_ref().or(versions.get(&share.name)) {
            let options = &mut wanted.json["volumes"][key]["driver_opts"]["o"];
            *options = with_version(text(options), version).into();
        }
    }
}

/// Gives `nocopy` to the mounts on shares, unless their service runs as it is. Returns the copies that skep makes instead, each
/// with the key of its service.
pub fn end_engines_copy(
    wanted: &mut Document,
    last: Option<&Document>,
    containers: &[Container],
    inventory: &Inventory,
) -> Vec<(String, FirstCopy)> {
    let stays = |service: ProjectService<'_>| {
        let before = last.and_then(|last| last.service(service.key));
        let has_started = |one: &Container| service.has(one) && one.waits_since().is_none();
        before.is_some_and(|before| service.changes(before).is_empty()) && containers.iter().any(has_started)
    };
    let mut copies = Vec::new();
    for service in wanted.clone().services().filter(|service| !stays(*service)) {
        for (place, mount) in items(&service.json["volumes"]).enumerate() {
            let volume = nfs_volume(service.declared("volumes", text(&mount["source"])));
            let Some(volume) = volume.filter(|volume| share_of(volume, inventory).is_some()) else {
                continue;
            };
            if mount["type"] != "volume" || mount["volume"]["nocopy"] == true {
                continue;
            }
            wanted.json["services"][service.key]["volumes"][place]["volume"]["nocopy"] = true.into();
            let copy = FirstCopy {
                service: service.name(),
                image: service.image().to_owned(),
                volume,
                subpath: text(&mount["volume"]["subpath"]).to_owned(),
                target: unescaped(&mount["target"]),
            };
            copies.push((service.key.to_owned(), copy));
        }
    }
    copies
}
