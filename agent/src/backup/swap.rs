//! Puts restored files in the place of a volume or folder, and keeps the files that were there.
//!
//! Each step may be killed, and repeated. A volume has all its old data, all its new data, or no folder at all, and an
//! engine starts no container with such a volume. Only a mount point, and a folder of which some paths stay, are filled file by
//! file.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use skep_docker::Container;
use skep_wait::Wait;

use super::disk::check_writable;
use super::engine::LocalEngine;
use super::exposed::{real_path, without_links};
use super::files::{has_files_outside, is_set_aside, make_folders, remove_all, rename};
use super::folders::is_folder;
use super::volume::{REPLACED, STAGED, Volume};
use super::{job, now, unbound, without_engine};
use crate::host::failing::takes_writes;
use crate::host::{Fault, Host, entries, mounts, text};

/// How long containers may take to stop.
const STOP_LIMIT: Duration = Duration::from_secs(600);

/// Where the files of a volume really are. A rename cannot leave a file system, so that decides where its copies go.
pub(super) enum Site<'h> {
    /// In the engine's folder for it. Its copies are volumes too.
    Engine(LocalEngine<'h>, &'h str),
    /// In this folder or file. Its copies are beside it.
    Path(PathBuf),
    /// In this mount point. Its copies are in it.
    Mount(PathBuf),
}

impl<'h> Site<'h> {
    pub(super) fn of(engine: LocalEngine<'h>, name: &'h str) -> Result<Self, Fault> {
        let path =
            if is_folder(name) { Some(name.into()) } else { engine.volume(name)?.map(|volume| volume.path) };
        let Some(path) = path else { return Ok(Self::Engine(engine, name)) };
        let real = real_path(engine, &path)?;
        // A link may lead to a folder that an interrupted run has renamed. One further up leads to a disk that is away.
        let is_link = path.is_symlink();
        let real = if is_link || path.exists() { real } else { path };
        Ok(match mounts::at(&text(engine.0, "/proc/self/mountinfo"), &real) {
            Some(_) => Self::Mount(real),
            None if is_link || is_folder(name) => Self::Path(real),
            None => Self::Engine(engine, name),
        })
    }

    /// Does work on its copies while containers run, which may write to the folder that has those.
    pub(super) fn beside_containers<T: Send>(
        &self,
        engine: LocalEngine<'_>,
        work: impl FnOnce() -> Result<T, Fault> + Send,
    ) -> Result<T, Fault> {
        match self {
            Self::Engine(..) => work(),
            Self::Path(path) => without_links(engine, path.parent().unwrap_or(path), |_| work()),
            Self::Mount(path) => without_links(engine, path, |_| work()),
        }
    }

    /// A path for a copy, whose name has this end.
    fn copy(&self, end: &str) -> Result<PathBuf, Fault> {
        match self {
            Self::Engine(engine, name) => engine.create(&format!("{name}{end}"), &BTreeMap::new()),
            Self::Path(path) => {
                make_folders(path.parent().unwrap_or(path))?;
                Ok(PathBuf::from(format!("{}{end}", path.display())))
            }
            Self::Mount(path) => Ok(path.join(end)),
        }
    }

    /// A folder on the disk that gets its copies. Fails if that disk takes no files.
    pub(super) fn disk(&self) -> Result<PathBuf, Fault> {
        let path = match self {
            Self::Engine(engine, name) => engine.folder()?.join(format!("{name}{STAGED}")),
            Self::Path(path) => PathBuf::from(format!("{}{STAGED}", path.display())),
            Self::Mount(path) => path.join(STAGED),
        };
        check_writable(&path).map(Path::to_owned)
    }

    /// The folder into which a backup is restored first.
    pub(super) fn staging(&self) -> Result<PathBuf, Fault> {
        self.copy(STAGED)
    }

    pub(super) fn remove_staging(&self) -> Result<(), Fault> {
        match self {
            Self::Engine(engine, name) => engine.remove(&format!("{name}{STAGED}")),
            Self::Path(path) => remove_all(format!("{}{STAGED}", path.display()).as_ref()),
            Self::Mount(path) => remove_all(&path.join(STAGED)),
        }
    }

    /// Moves its files into a copy. Returns where they are then, or None if it had none.
    pub(super) fn clear(&self) -> Result<Option<String>, Fault> {
        let end = format!("{REPLACED}{}", now());
        let path = match self {
            Self::Engine(engine, name) => engine.volume(name)?.map(|volume| volume.path).unwrap_or_default(),
            Self::Path(path) | Self::Mount(path) => path.clone(),
        };
        let is_data = |entry: &PathBuf| {
            !matches!(self, Self::Mount(_)) || !(is_set_aside(entry) || entry.ends_with("lost+found"))
        };
        let data: Vec<_> = entries(&path).into_iter().filter(is_data).collect();
        if data.is_empty() && !path.is_file() {
            return Ok(None);
        }
        let old = self.copy(&end)?;
        match self {
            Self::Mount(_) => make_folders(&old).and_then(|()| move_into(&data, &old))?,
            _ => rename(&path, &old)?,
        }
        Ok(Some(if let Self::Engine(_, name) = self {
            format!("the volume {name}{end}")
        } else {
            old.display().to_string()
        }))
    }

    /// Puts a restored folder in the place that [`Self::clear`] has left. A new volume gets these labels.
    pub(super) fn fill(&self, restored: &Path, labels: &BTreeMap<String, String>) -> Result<(), Fault> {
        match self {
            Self::Engine(engine, name) => rename(restored, &engine.create(name, labels)?),
            Self::Path(path) => rename(restored, path),
            Self::Mount(path) => {
                let adopt = |own: fs::Metadata| {
                    chown(path, Some(own.uid()), Some(own.gid()))
                        .and_then(|()| fs::set_permissions(path, own.permissions()))
                };
                restored.metadata().and_then(adopt).map_err(|error| Fault::new(path.display(), error))?;
                let mut data = entries(restored);
                data.retain(|entry| !entry.ends_with("lost+found"));
                move_into(&data, path)
            }
        }
    }

    /// As [`Self::clear`], but these relative paths stay in their places.
    pub(super) fn clear_around(&self, staying: &[PathBuf]) -> Result<Option<String>, Fault> {
        let Some(path) = self.folder_around(staying) else { return self.clear() };
        let old = self.copy(&format!("{REPLACED}{}", now()))?;
        let has_data = has_files_outside(path, staying);
        move_around(path, &old, staying)?;
        Ok(has_data.then(|| old.display().to_string()))
    }

    /// As [`Self::fill`], after [`Self::clear_around`].
    pub(super) fn fill_around(
        &self,
        restored: &Path,
        labels: &BTreeMap<String, String>,
        staying: &[PathBuf],
    ) -> Result<(), Fault> {
        match self.folder_around(staying) {
            Some(path) => move_around(restored, path, staying),
            None => self.fill(restored, labels),
        }
    }

    /// None if nothing stays, so that the folder is replaced as a whole.
    fn folder_around(&self, staying: &[PathBuf]) -> Option<&Path> {
        match self {
            Self::Path(path) | Self::Mount(path) if !staying.is_empty() => Some(path),
            _ => None,
        }
    }
}

/// Moves all that is in a folder into another one, except for these relative paths and the folders that lead to them.
fn move_around(from: &Path, to: &Path, staying: &[PathBuf]) -> Result<(), Fault> {
    for entry in entries(from) {
        let name = Path::new(entry.file_name().unwrap_or_default());
        let below: Vec<_> =
            staying.iter().flat_map(|path| path.strip_prefix(name)).map(Path::to_owned).collect();
        let stays = below.iter().any(|path| path.as_os_str().is_empty());
        if stays || is_set_aside(&entry) || entry.ends_with("lost+found") {
            continue;
        }
        if below.is_empty() {
            make_like(to, from)?;
            rename(&entry, &to.join(name))?;
        } else if !entry.is_symlink() {
            make_like(to, from)?;
            move_around(&entry, &to.join(name), &below)?;
        }
    }
    Ok(())
}

/// Makes a folder with the owner and the mode of another one, unless it exists.
fn make_like(folder: &Path, model: &Path) -> Result<(), Fault> {
    if folder.exists() {
        return Ok(());
    }
    let make = |model: fs::Metadata| {
        fs::create_dir(folder)?;
        chown(folder, Some(model.uid()), Some(model.gid()))?;
        fs::set_permissions(folder, model.permissions())
    };
    model.metadata().and_then(make).map_err(|error| Fault::new(folder.display(), error))
}

/// The paths in an unbound folder that are not a part of it, and that the node has.
pub(super) fn staying_in(folder: &Volume) -> Vec<PathBuf> {
    folder
        .left_out()
        .iter()
        .filter(|inner| folder.path.join(inner).symlink_metadata().is_ok())
        .cloned()
        .collect()
}

/// The paths in an unbound folder that containers bind, and that its `restored` copy lacks. They are newer than the backup, and
/// their containers could not start without them.
pub(super) fn bound_since(
    engine: LocalEngine<'_>,
    folder: &Path,
    restored: &Path,
) -> Result<Vec<PathBuf>, Fault> {
    let mut paths = Vec::new();
    for container in Container::all(&engine.containers()?) {
        let inside =
            container.mounts().filter_map(|mount| Path::new(mount.source()?).strip_prefix(folder).ok());
        let is_newer =
            |inner: &&Path| folder.join(inner).exists() && restored.join(inner).symlink_metadata().is_err();
        paths.extend(inside.filter(is_newer).map(Path::to_owned));
    }
    Ok(paths)
}

fn move_into(paths: &[PathBuf], folder: &Path) -> Result<(), Fault> {
    paths.iter().try_for_each(|path| rename(path, &folder.join(path.file_name().unwrap_or_default())))
}

/// Takes a copy out of use, and keeps its files. This needs no settings, so it also works without backups.
pub(super) fn set_aside(host: &Host, name: &str) -> Result<(), Fault> {
    let _lock = job::lock(host, &|text| println!("{text}"))?;
    let kept = take_out_of_use(LocalEngine(host), name)?;
    kept.iter().for_each(|place| println!("its files are in {place}"));
    Ok(())
}

/// Returns where the files are afterwards.
pub(super) fn take_out_of_use(engine: LocalEngine<'_>, name: &str) -> Result<Option<String>, Fault> {
    await_stop(engine, &[name.to_owned()])?;
    let staying = unbound::find(engine, name)?.as_ref().map(staying_in).unwrap_or_default();
    let kept = Site::of(engine, name)?.clear_around(&staying)?;
    if let Some(volume) = engine.volume(name)?.filter(|_| !is_folder(name)) {
        // The engine refuses to remove a volume whose folder is somewhere else.
        if volume.path.is_symlink() {
            engine.0.remove_file(&volume.path)?;
        }
        make_folders(&volume.path)?;
        engine.remove(name)?;
    }
    Ok(kept)
}

/// A task counts as ended while its container still stops, so only the engine can say this.
pub(super) fn await_stop(engine: LocalEngine<'_>, names: &[String]) -> Result<(), Fault> {
    let wait = Wait::new("the containers to stop", STOP_LIMIT);
    loop {
        // A service that keeps crashing has no running container between two starts.
        if takes_writes(engine.0) {
            let own = engine.volumes()?.into_iter().filter(|one| names.contains(&one.name));
            let users = Vec::from_iter(own.flat_map(|one| one.users));
            engine.remove_unstarted_tasks(|id| users.iter().any(|user| user.id == id))?;
        }
        match engine.volumes()?.iter().find(|one| names.contains(&one.name) && one.alive().next().is_some()) {
            None => return Ok(()),
            Some(volume) if wait.goes_on_blocking() => {
                let tasks = volume.alive().filter(|user| user.service.is_some() && !takes_writes(engine.0));
                tasks.for_each(|task| without_engine::stop(engine.0, &task.id));
            }
            Some(volume) => return Err(in_use(&volume.name)),
        }
    }
}

pub(super) fn in_use(name: &str) -> Fault {
    Fault::new(name, "a container still uses it")
        .help(format!("`docker ps --filter volume={name}` on the node shows it"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::files::files_below;
    use crate::host::tests::host;

    #[test]
    fn the_paths_that_stay_are_neither_moved_nor_replaced() {
        let (root, _) = host(&[
            ("/apps/wiki/db/rows", "live"),
            ("/apps/wiki/settings", "mistake"),
            ("/backup/wiki/db/rows", "stale"),
            ("/backup/wiki/settings", "good"),
        ]);
        let read = |path: &Path| fs::read_to_string(path).unwrap();
        let apps = root.path().join("apps");
        let staying = ["wiki/db".into()];
        let site = Site::Path(apps.clone());
        let old = PathBuf::from(site.clear_around(&staying).unwrap().unwrap());
        site.fill_around(&root.path().join("backup"), &BTreeMap::new(), &staying).unwrap();
        assert_eq!(read(&apps.join("wiki/db/rows")), "live");
        assert_eq!(read(&apps.join("wiki/settings")), "good");
        assert_eq!(Vec::from_iter(files_below(&old).map(|(path, _)| read(&path))), ["mistake"]);
    }
}
