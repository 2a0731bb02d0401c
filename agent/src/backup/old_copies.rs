//! `skep-agent backup old-copies`: finds what restores and moves have set aside, measures copies, and removes them.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::engine::LocalEngine;
use super::exposed::{real_path, without_links};
use super::files::{files_below, remove_all};
use super::folders::is_folder;
use super::installed::is_local;
use super::peers::Holding;
use super::volume::{REPLACED, Volume, VolumeKind};
use super::{State, job};
use crate::call::Call;
use crate::host::mounts::{self, Row};
use crate::host::{Fault, Host, entries};

/// The folders in and beside which the controller wants to know what is set aside.
#[derive(Serialize, Deserialize)]
pub struct Request(pub BTreeSet<String>);

/// All local volumes, and what is set aside in them and at those folders.
pub type Answer = Result<Vec<Found>, Fault>;

/// A volume, or a file or folder that is set aside.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// Its name or its path.
    pub name: String,
    /// The volume or folder that it is a copy of, or is in. None for a repository.
    pub of: Option<String>,
    /// The size of its files.
    pub bytes: u64,
    /// When the newest one was changed, in seconds since 1970. 0 if it has none.
    pub changed: u64,
    /// Whether a container has it, other than a task that has ended.
    pub is_used: bool,
}

impl Call for Request {
    const COMMAND: &str = "backup old-copies";
    type Answer = Answer;

    fn answer(self, host: &Host) -> Result<Answer, Fault> {
        Ok(list(host, &self.0, &mounts::table(host)))
    }
}

fn list(host: &Host, folders: &BTreeSet<String>, table: &[Row]) -> Answer {
    let engine = LocalEngine(host);
    let volumes = engine.volumes()?;
    let mounted = mounts::of_all_processes(host);
    let mut all: Vec<Found> = Vec::new();
    let mut add = |name: &str, path: &Path, of: Option<&str>| {
        if all.iter().all(|known| known.name != name) {
            all.push(Found {
                name: name.to_owned(),
                of: of.map(str::to_owned),
                is_used: is_used(name, &volumes) || is_mounted(path, table, &mounted),
                ..measure(path)
            });
        }
    };
    let local = folders.iter().filter(|name| is_local(table, name));
    let mut places =
        Vec::from_iter(local.filter_map(|name| Some((name, real_path(engine, name.as_ref()).ok()?))));
    for volume in &volumes {
        if volume.kind == VolumeKind::Local {
            add(&volume.name, &volume.path, Some(&volume.name));
            // Only the engine and the owner make links on that way.
            places.extend(volume.path.canonicalize().map(|real| (&volume.name, real)));
        } else if volume.kind == VolumeKind::SetAside {
            add(&volume.name, &volume.path, volume.name.split(".skep-").next());
        }
    }
    // The innermost folder comes first.
    for (of, place) in places.into_iter().rev() {
        set_aside_at(&place, table).iter().for_each(|path| add(&path.to_string_lossy(), path, Some(of)));
    }
    Holding::read(host).set_aside.iter().for_each(|path| add(path, path.as_ref(), None));
    Ok(all)
}

/// The replaced files beside a folder, and at any depth in it. Its path has no links.
fn set_aside_at(real: &Path, table: &[Row]) -> Vec<PathBuf> {
    let start = format!("{}{REPLACED}", real.display());
    let mut open = entries(real.parent().unwrap_or(real));
    open.retain(|path| path.to_string_lossy().starts_with(&start));
    open.extend(entries(real));
    let mut found = Vec::new();
    while let Some(path) = open.pop() {
        if is_replaced(&path) {
            found.push(path);
        } else if table.iter().all(|row| row.at != path)
            && path.symlink_metadata().is_ok_and(|entry| entry.is_dir())
        {
            open.extend(entries(&path));
        }
    }
    found
}

fn is_replaced(path: &Path) -> bool {
    path.to_string_lossy().rsplit_once(REPLACED).is_some_and(|(_, time)| time.parse::<u64>().is_ok())
}

fn measure(path: &Path) -> Found {
    let mut found = Found::default();
    for (_, file) in files_below(path) {
        found.bytes += file.len();
        found.changed = found.changed.max(file.mtime().unsigned_abs());
    }
    found
}

fn is_used(name: &str, volumes: &[Volume]) -> bool {
    let own = volumes.iter().filter(|volume| Path::new(&volume.name).starts_with(name));
    own.flat_map(|volume| &volume.users).any(|user| user.is_alive || user.service.is_none())
}

/// A container keeps what it has bound, also after a restore has renamed that. So the names of binds do not show it.
fn is_mounted(path: &Path, own: &[Row], of_containers: &[Row]) -> bool {
    let Some(disk) = mounts::covering(own, path) else { return false };
    let on_disk = disk.root.join(path.strip_prefix(&disk.at).unwrap_or(path));
    of_containers.iter().any(|row| row.device == disk.device && row.root.starts_with(&on_disk))
}

pub(super) fn remove(host: &Host, name: &str) -> Result<(), Fault> {
    let table = &mounts::table(host);
    let _lock = job::lock(host, &|_| ())?;
    let engine = LocalEngine(host);
    if is_used(name, &engine.volumes()?) {
        return Err(super::swap::in_use(name));
    }
    let path = Path::new(name);
    if !is_folder(name) {
        engine.remove(name)?;
        let Some(mut state) = State::read(host, 0)? else { return Ok(()) };
        state.lose(name);
        return state.write(host);
    }
    if !is_replaced(path) && !Holding::read(host).set_aside.iter().any(|own| own == name) {
        return Err(Fault::new(name, "skep has not set it aside"));
    }
    if let Some(row) = table.iter().find(|row| row.at.starts_with(path)) {
        return Err(
            Fault::new(name, format!("{} is a mount point", row.at.display())).help("unmount it first")
        );
    }
    if is_mounted(path, table, &mounts::of_all_processes(host)) {
        return Err(Fault::new(name, "a container still has files of it")
            .help("restart the services that bind the folder whose copy it is"));
    }
    let remove = |_: &Path| if path.is_dir() { remove_all(path) } else { host.remove_file(path) };
    without_links(engine, path.parent().unwrap_or(path), remove)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_mounted_if_a_container_has_it_or_a_part_of_it() {
        let own =
            Vec::from_iter(mounts::rows("1 0 8:1 / / rw - ext4 a rw\n2 1 8:2 /@data /srv rw - btrfs b rw"));
        for (device, root, expected) in [
            ("8:2", "/@data/apps.skep-old-7", true),
            ("8:2", "/@data/apps.skep-old-7/site/index.html", true),
            ("8:2", "/@data/apps/site", false),
            ("8:2", "/@data", false),
            ("8:1", "/@data/apps.skep-old-7", false),
        ] {
            let inside = Vec::from_iter(mounts::rows(&format!("9 8 {device} {root} /www ro - btrfs b rw")));
            assert_eq!(
                is_mounted("/srv/apps.skep-old-7".as_ref(), &own, &inside),
                expected,
                "{device} {root}"
            );
        }
    }
}
