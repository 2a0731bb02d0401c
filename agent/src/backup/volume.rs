//! The volumes of one engine, with the containers that use them. The controller lists them in the same way.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::folders::{folder_name, overlap};

/// The name of a share among the volumes begins with this. No volume can have such a name.
pub const SHARE: &str = "shares/";
/// The name of the volume into which a backup is restored first ends with this.
pub(super) const STAGED: &str = ".skep-new";
/// The name of a volume with replaced data has this, and then a time.
pub const REPLACED: &str = crate::sync::write::OLD;

/// A volume or a shared folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    /// Its name.
    pub name: String,
    /// Where its files are.
    pub kind: VolumeKind,
    /// Its folder, as the engine reports it.
    pub path: PathBuf,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// The containers that have it, ended ones too.
    pub users: Vec<Container>,
    /// The folder that it binds, if it has the option `bind`.
    pub binds: Option<String>,
    /// For a chosen folder that no container binds: the relative paths in it that are not a part of it.
    pub left_out: Option<Vec<PathBuf>>,
}

/// Where the files of a volume are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum VolumeKind {
    /// In the engine's data directory, under a name that somebody chose.
    #[default]
    Local,
    /// In a folder that the node shares.
    Share,
    /// In the engine's data directory. The engine removes it together with its container.
    Anonymous,
    /// Somewhere else: it has a plugin or mount options, and its folder is empty while it is not used.
    Elsewhere,
    /// A restore has made it, for data that are not in use.
    SetAside,
    /// In a folder of the node that services bind. Its name is its path.
    Folder,
}

/// A container that has a volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Container {
    /// Its ID.
    pub id: String,
    /// Its service. None if it is not a task.
    pub service: Option<String>,
    /// Its image.
    pub image: String,
    /// Whether it has processes, frozen or not.
    pub is_alive: bool,
    /// Whether it is frozen.
    pub is_paused: bool,
    /// Whether it may write to the volume.
    pub writes: bool,
}

impl VolumeKind {
    /// Whether services can be pinned to it, and take it along to another node.
    pub fn is_movable(self) -> bool {
        matches!(self, Self::Local | Self::Folder)
    }
}

impl Volume {
    /// Joins an engine's answers to `/volumes` and `/containers/json?all=true`. The result is sorted by name. The
    /// folders that containers write to come last.
    pub fn all(volumes: &Value, containers: &Value) -> Vec<Self> {
        let mut all: BTreeMap<_, _> =
            skep_docker::Volume::all(volumes).map(|one| (one.name(), Self::of(one))).collect();
        let mut bound = Vec::new();
        for container in skep_docker::Container::all(containers) {
            for mount in container.mounts() {
                let user = Container::of(&container, mount);
                if let Some(volume) = mount.volume().and_then(|name| all.get_mut(name)) {
                    bound.extend(volume.binds.clone().map(|folder| (folder, user.clone())));
                    volume.users.push(user);
                } else if mount.is_bind() {
                    bound.extend(mount.source().and_then(folder_name).map(|folder| (folder, user)));
                }
            }
        }
        let written: BTreeSet<_> =
            bound.iter().filter(|(_, user)| user.writes).map(|(folder, _)| folder).collect();
        // A container that only reads a folder above this one can keep running if this one is replaced.
        let folders = written.into_iter().map(|name| {
            let has_it = |(other, user): &&(String, Container)| {
                overlap(name, other) && (user.writes || other.len() >= name.len())
            };
            Self {
                users: bound.iter().filter(has_it).map(|(_, user)| user.clone()).collect(),
                ..Self::folder(name)
            }
        });
        all.into_values().chain(folders).collect()
    }

    /// A folder that no container has.
    pub fn folder(name: &str) -> Self {
        Self { name: name.to_owned(), kind: VolumeKind::Folder, path: name.into(), ..Self::default() }
    }

    /// A folder that the node shares.
    pub(crate) fn share(name: &str, path: &Path) -> Self {
        Self { name: name.to_owned(), kind: VolumeKind::Share, path: path.to_owned(), ..Self::default() }
    }

    fn of(volume: skep_docker::Volume<'_>) -> Self {
        let name = volume.name().to_owned();
        let kind = match () {
            () if !volume.is_plain() => VolumeKind::Elsewhere,
            () if skep_docker::is_anonymous(&name) => VolumeKind::Anonymous,
            () if name.ends_with(STAGED) || name.contains(REPLACED) => VolumeKind::SetAside,
            () => VolumeKind::Local,
        };

        let binds = volume.options().bound_path().and_then(folder_name);
        Self {
            name,
            kind,
            path: volume.path().into(),
            labels: volume.labels().to_map(),
            users: Vec::new(),
            binds,
            left_out: None,
        }
    }

    /// The relative paths in it that are not a part of it.
    pub(super) fn left_out(&self) -> &[PathBuf] {
        self.left_out.as_deref().unwrap_or_default()
    }

    /// The containers that have processes.
    pub fn alive(&self) -> impl Iterator<Item = &Container> {
        self.users.iter().filter(|user| user.is_alive)
    }

    /// The containers that may change it now.
    pub(super) fn writers(&self) -> impl Iterator<Item = &Container> {
        self.alive().filter(|user| user.writes)
    }
}

impl Container {
    fn of(container: &skep_docker::Container, mount: skep_docker::ContainerMount<'_>) -> Self {
        Self {
            id: container.id().to_owned(),
            service: container.service().map(str::to_owned),
            image: container.image().to_owned(),
            is_alive: container.is_alive(),
            is_paused: container.is_paused(),
            writes: mount.is_writable(),
        }
    }
}

/// Divides volumes into groups that need the same freeze, because a container writes to several of them.
pub(super) fn groups<'v>(volumes: impl Iterator<Item = &'v Volume>) -> Vec<Vec<&'v Volume>> {
    tied_groups(volumes, |one, other| one.writers().any(|own| other.writers().any(|user| user.id == own.id)))
}

/// Divides items into groups. Two items are in one group if they are tied, directly or through others.
pub fn tied_groups<T: Clone>(
    items: impl IntoIterator<Item = T>,
    are_tied: impl Fn(&T, &T) -> bool,
) -> Vec<Vec<T>> {
    let mut groups: Vec<Vec<T>> = Vec::new();
    for item in items {
        let (tied, others): (Vec<_>, Vec<_>) =
            groups.into_iter().partition(|group| group.iter().any(|other| are_tied(&item, other)));
        groups = others;
        groups.push([tied.concat(), vec![item]].concat());
    }
    groups
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::VolumeKind::*;
    use super::*;

    fn local(name: &str) -> Value {
        json!({"Name": name, "Driver": "local", "Options": null})
    }

    #[test]
    fn only_named_folders_of_the_engine_are_local() {
        let nfs = json!({"Name": "b", "Driver": "local", "Options": {"type": "nfs", "device": ":/srv"}});
        let quota = json!({"Name": "d", "Driver": "local", "Options": {"size": "1G"}});
        let plugin = json!({"Name": "c", "Driver": "sshfs"});
        let list = [local(&"0f".repeat(32)), local("a"), local("a.skep-old-17"), nfs, plugin, quota];
        let kinds: Vec<_> =
            Volume::all(&json!({"Volumes": list}), &json!([])).iter().map(|one| one.kind).collect();
        assert_eq!(kinds, [Anonymous, Local, SetAside, Elsewhere, Elsewhere, Local]);
        assert_eq!(Volume::all(&json!({"Volumes": null}), &Value::Null), []);
    }

    #[test]
    fn a_folder_has_the_containers_that_bind_it_in_any_way() {
        let options = json!({"type": "none", "o": "bind", "device": "/srv/app/"});
        let volumes = json!({"Volumes": [{"Name": "app", "Driver": "local", "Options": options}]});
        let bind = |id: &str, path: &str, writes: bool| json!({"Id": id, "Mounts": [{"Type": "bind", "Source": path, "RW": writes}]});
        let containers = json!([
            {"Id": "by volume", "Mounts": [{"Name": "app"}]},
            bind("below", "/srv/app/site", false),
            bind("above", "/srv", false),
            bind("socket", "/var/run/docker.sock", true),
        ]);
        let all = Volume::all(&volumes, &containers);
        assert_eq!(
            all.iter().map(|one| (&*one.name, one.kind)).collect::<Vec<_>>(),
            [("app", Elsewhere), ("/srv/app", Folder)]
        );
        assert_eq!(all[1].users.iter().map(|user| &user.id).collect::<Vec<_>>(), ["by volume", "below"]);
    }

    #[test]
    fn volumes_of_one_writer_are_frozen_together() {
        let container = |id: &str, state: &str, mounts: &[(&str, bool)]| {
            let mounts: Vec<_> =
                mounts.iter().map(|(name, writes)| json!({"Name": name, "RW": writes})).collect();
            json!({"Id": id, "State": state, "Mounts": mounts})
        };
        let containers = json!([
            container("db", "running", &[("data", true), ("wal", true)]),
            container("archiver", "paused", &[("archive", true), ("wal", true)]),
            container("reader", "running", &[("data", false), ("photos", true)]),
            container("old", "exited", &[("data", true), ("photos", true)]),
        ]);
        let volumes = ["archive", "data", "photos", "wal"].map(local);
        let all = Volume::all(&json!({ "Volumes": volumes }), &containers);
        let names = |group: Vec<&Volume>| group.iter().map(|one| &*one.name).collect::<Vec<_>>().join(" ");
        assert_eq!(
            groups(all.iter()).into_iter().map(names).collect::<Vec<_>>(),
            ["photos", "archive data wal"]
        );
    }
}
