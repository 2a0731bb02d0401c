//! Volumes on shares of the inventory: `share: NAME/FOLDER` becomes the options that the engine needs.

use std::path::{Component, Path, PathBuf};

use skep_agent::resource::file::sha256;
use skep_inventory::model::{Inventory, Share};
use skep_inventory::nfs_options::{is_for_mount, version};
use skep_inventory::sharing::{NFS_VERSION, asked_path, of_volume, server_address};
use skep_inventory::yaml::{Pair, Yaml};
use skep_inventory::{Diagnostic, did_you_mean};

use super::load::Project;
use super::plan::Folder;
use super::scalar;
use super::trial::Volume;
use super::volume_faults::faults;

/// Replaces `share: NAME` by the options of a volume, and adds what is wrong with volumes to the project's problems.
pub fn prepare(project: &mut Project, inventory: Option<&Inventory>) {
    let own = inventory
        .into_iter()
        .flat_map(|inventory| &inventory.stacks)
        .find(|stack| stack.name == project.name);
    for volume in project.root.get_mut("volumes").into_iter().flat_map(Yaml::entries_mut) {
        if let Some(share) = volume.value.get("share").cloned() {
            match inventory {
                Some(inventory) => {
                    project.problems.extend(on_share(volume, &share, &project.name, inventory).err())
                }
                // For a check of the files alone, it only matters that the volume is not local.
                None => volume
                    .value
                    .set("driver_opts", Yaml::of_pairs([("type", Yaml::text("nfs", &share))], &share)),
            }
        } else {
            project.problems.extend(faults(&volume.value));
            if let Some(was) = own.and_then(|stack| stack.was.as_ref()) {
                keep_name(volume, was);
            }
        }
    }
}

/// Gives a volume of a renamed stack the name that it had.
fn keep_name(volume: &mut Pair, was: &str) {
    let is_external =
        volume.value.get("external").is_some_and(|value| scalar::text(value).as_deref() != Some("false"));
    let place = volume.value.place.clone();
    let name = Yaml::text(format!("{was}_{}", volume.key), &place);
    if volume.value.is_null() {
        volume.value = Yaml::of_pairs([("name", name)], &place);
    } else if !is_external && volume.value.get("name").is_none() {
        volume.value.set("name", name);
    }
}

fn on_share(volume: &mut Pair, named: &Yaml, stack: &str, inventory: &Inventory) -> Result<(), Diagnostic> {
    let other = ["driver", "driver_opts", "external"].into_iter().find(|key| volume.value.get(key).is_some());
    if let Some(other) = other {
        let message = format!("this volume has both `share` and `{other}`");
        return Err(Diagnostic::error(named, message, "remove one of them"));
    }
    let (share, path) = named_path(named, inventory)?;
    let (o, device) = (volume_options(share, inventory), format!(":{}", path.display()));
    let place = &named.place;
    let opts =
        [("type", "nfs"), ("o", &o), ("device", &device)].map(|(key, text)| (key, Yaml::text(text, place)));
    if volume.value.get("name").is_none() {
        volume
            .value
            .set("name", Yaml::text(format!("{stack}_{}{}", volume.key, name_ending(&o, &device)), place));
    }
    volume.value.set("driver_opts", Yaml::of_pairs(opts, place));
    volume.value.take("share");
    Ok(())
}

/// The end of the name of a volume on a share. Nodes never change an existing volume, so other options need another name.
pub(crate) fn name_ending(options: &str, device: &str) -> String {
    format!("-{:.8}", sha256(format!("{options} {device}").as_bytes()))
}

/// The share that `NAME/FOLDER` names, and the path to ask its server for.
fn named_path<'i>(named: &Yaml, inventory: &'i Inventory) -> Result<(&'i Share, PathBuf), Diagnostic> {
    let wrong = |message: String, help: &str| Diagnostic::error(named, message, help.to_owned());
    let text = scalar::text(named).unwrap_or_default();
    let (name, below) = text.split_once('/').unwrap_or((&text, ""));
    let Some(share) = inventory.shares.iter().find(|share| share.name == name) else {
        let names: Vec<_> = inventory.shares.iter().map(|share| share.name.as_str()).collect();
        let help = match did_you_mean(name, &names) {
            Some(help) => help,
            None if names.is_empty() => "add it to `shares` in the inventory".to_owned(),
            None => format!("its shares are: {}", names.join(", ")),
        };
        return Err(wrong(format!("the inventory has no share `{name}`"), &help));
    };
    if !Path::new(below).components().all(|part| matches!(part, Component::Normal(_))) {
        let message = format!("`{below}` is not a folder of the share");
        return Err(wrong(message, "write it as `share: NAME/FOLDER`"));
    }
    if let Some(mount) = share.mount.as_ref().filter(|_| share.is_smb()) {
        let help = format!("bind it in the service: `{}:/data`", mount.at.join(below).display());
        return Err(wrong(format!("`{name}` is an SMB share, and volumes cannot have its login"), &help));
    }
    let Some(path) = asked_path(share, inventory) else {
        let message = format!("NFSv4 clients cannot see `{name}`, because another share has `fsid=0`");
        return Err(wrong(message, "remove `fsid=0` from that share"));
    };
    // `join` of nothing would add a slash.
    let path = path.join(below).components().collect();
    Ok((share, path))
}

/// The server's address, and the mount options of the share that the kernel understands.
pub(crate) fn volume_options(share: &Share, inventory: &Inventory) -> String {
    let server = server_address(inventory, share);
    let own = share.mount.iter().flat_map(|mount| &mount.options).map(String::as_str);
    let own: Vec<_> = own.filter(|option| !is_for_mount(option)).collect();
    let mut all = vec![format!("addr={}", server.trim_matches(['[', ']']))];
    if version(&own.join(",")).is_none() {
        all.push(format!("vers={NFS_VERSION}"));
    }
    all.extend(own.into_iter().map(str::to_owned));
    all.join(",")
}

/// The directory of a volume, if it is a folder of a share of the inventory.
pub fn folder(volume: &Volume, inventory: &Inventory) -> Option<Folder> {
    let (share, below) = of_volume(&volume.device, &volume.options, inventory)?;
    (below != Path::new("")).then(|| Folder { node: share.server.clone(), path: share.path.join(below) })
}

#[cfg(test)]
mod tests {
    use skep_inventory::Surroundings;

    use super::*;
    use crate::convert::convert;

    const INVENTORY: &str = "nodes:\n  n1: {address: 10.0.0.1, user: root, role: manager}\n  \
        n2: {address: 10.0.0.2, user: root, role: worker}\nshares:\n  \
        shared: {server: n1, path: /srv/x, clients: [10.0.0.0/24], mount: {at: /mnt/x, options: [soft, nofail]}}\n";

    fn inventory() -> Inventory {
        let path = "i.yml".as_ref();
        skep_inventory::read(path, INVENTORY, &Surroundings::of(path)).expect("valid").inventory
    }

    fn prepared(volume: &str) -> Project {
        let text = format!(
            "services: {{web: {{image: x, volumes: ['data:/data']}}}}\nvolumes: {{data: {{{volume}}}}}\n"
        );
        let mut project = Project::of_text(&text, std::collections::BTreeMap::new());
        project.name = "s".to_owned();
        prepare(&mut project, Some(&inventory()));
        project
    }

    #[test]
    fn a_share_becomes_a_volume() {
        for (share, device) in
            [("shared", ":/srv/x"), ("shared/web/a", ":/srv/x/web/a"), ("shared/", ":/srv/x")]
        {
            let (stack, problems) = convert(&prepared(&format!("share: {share}")), "s");
            assert_eq!(problems, []);
            let mount = &stack.services[0].spec["TaskTemplate"]["ContainerSpec"]["Mounts"][0];
            assert!(mount["Source"].as_str().unwrap().starts_with("s_data-"), "{mount}");
            let options = &mount["VolumeOptions"]["DriverConfig"]["Options"];
            assert_eq!(options["o"], "addr=10.0.0.1,vers=4.2,soft");
            assert_eq!(options["device"], device);
        }
        let (stack, _) = convert(&prepared("share: shared, name: mine"), "s");
        assert_eq!(stack.services[0].spec["TaskTemplate"]["ContainerSpec"]["Mounts"][0]["Source"], "mine");
    }

    #[test]
    fn a_missing_folder_of_a_share_is_known_by_its_path_on_the_server() {
        let inventory = inventory();
        let of = |options: &str, device: &str| {
            let (options, device) = (options.to_owned(), device.to_owned());
            folder(&Volume { name: "a".into(), kind: "nfs".into(), options, device }, &inventory)
        };
        let web = Folder { node: "n1".into(), path: "/srv/x/web".into() };
        assert_eq!(of("addr=10.0.0.1,vers=4.2", ":/srv/x/web"), Some(web));
        for (options, device) in [
            ("addr=10.0.0.2", ":/srv/x/web"),
            ("addr=10.0.0.1", ":/srv/x"),
            ("addr=10.0.0.1", ":/srv/xy"),
            ("addr=10.0.0.1", ":/srv/x/../etc"),
        ] {
            assert_eq!(of(options, device), None, "{device}");
        }
    }

    #[test]
    fn wrong_shares_are_reported_at_their_place() {
        for (volume, message) in [
            ("share: shred", "no share `shred`"),
            ("share: shared/../etc", "not a folder of the share"),
            ("share: shared, driver: x", "both `share` and `driver`"),
        ] {
            let problems = prepared(volume).problems;
            assert!(problems.len() == 1 && problems[0].message.contains(message), "{problems:?}");
        }
    }
}
