//! Keeps backups, restores and moves from following a link that a container may have made.
//!
//! Root in a container makes links that root owns, so only its place shows whose a link is. One above the folders that
//! containers write to is the owner's, such as a link to a data disk.

use std::panic::resume_unwind;
use std::path::{Component, Path, PathBuf};
use std::{fs, io, thread};

use super::engine::LocalEngine;
use super::folders::is_folder;
use super::installed::is_local;
use super::places::SETTINGS;
use super::volume::VolumeKind;
use super::{Presence, Settings, State};
use crate::host::mounts::{self, Row};
use crate::host::{Fault, platform};

/// How many links a path may lead through. The kernel has the same limit.
const MOST_LINKS: usize = 40;

/// The path without links. Fails if one of them is in a folder that containers write to. The path need not exist.
pub(super) fn real_path(engine: LocalEngine<'_>, path: &Path) -> Result<PathBuf, Fault> {
    let way = Way::to(path);
    let exposed = if way.links.is_empty() { Vec::new() } else { exposed_folders(engine)? };
    way.end_unless_inside(&exposed).map_err(|link| refusal(path, &link))
}

/// Does work with the [`real_path`] while containers run. The kernel follows no link in the folder that they write to, also
/// not for a program that the work starts. The work cannot rename anything into or out of that folder.
pub(super) fn without_links<T: Send>(
    engine: LocalEngine<'_>,
    path: &Path,
    work: impl FnOnce(&Path) -> Result<T, Fault> + Send,
) -> Result<T, Fault> {
    let exposed = exposed_folders(engine)?;
    let real = &Way::to(path).end_unless_inside(&exposed).map_err(|link| refusal(path, &link))?;
    let Some(outermost) = exposed.iter().filter(|folder| real.starts_with(folder)).min() else {
        return work(real);
    };
    let table = &mounts::table(engine.0);
    // Only this thread gets the other mounts, and they end with it.
    let in_own_thread = || {
        // A system that allows no mounts must still get its backups.
        let _ = forbid_links(outermost, table);
        work(real)
    };
    thread::scope(|scope| scope.spawn(in_own_thread).join().unwrap_or_else(|panic| resume_unwind(panic)))
}

/// Kernels before 5.10 ignore it.
fn forbid_links(folder: &Path, table: &[Row]) -> io::Result<()> {
    platform::mount_privately(folder)?;
    let inner = table.iter().map(|row| row.at.as_path()).filter(|at| at.starts_with(folder));
    for at in [folder].into_iter().chain(inner).filter(|at| is_local(table, &at.to_string_lossy())) {
        let options = mounts::covering(table, at).map_or(&[][..], |row| &row.info.options);
        platform::follow_no_links(at, options)?;
    }
    Ok(())
}

fn refusal(path: &Path, link: &Path) -> Fault {
    let cause = format!("{} is a link, in a folder that containers write to", link.display());
    Fault::new(path.display(), cause).help(
        "if you have made that link, write the path that it leads to in your files; \
         if not, a container has made it: stop that container, and remove the link",
    )
}

/// The volumes, the shares, and the folders that containers write to or have written to.
fn exposed_folders(engine: LocalEngine<'_>) -> Result<Vec<PathBuf>, Fault> {
    let host = engine.0;
    let volumes = engine
        .volumes()?
        .into_iter()
        .filter(|it| !matches!(it.kind, VolumeKind::Elsewhere | VolumeKind::SetAside));
    let mut folders = Vec::from_iter(volumes.map(|volume| volume.path));
    // A restored folder has the links of its backup before any container binds it.
    for (name, entry) in State::read(host, 0)?.unwrap_or_default().volumes {
        if is_folder(&name) && entry.left_out.is_none() && entry.presence != Presence::Gone {
            folders.push(name.into());
        }
    }
    folders.extend(Settings::read(host, SETTINGS).unwrap_or_default().shares.into_values());
    let table = &mounts::table(host);
    Ok(folders.iter().map(|folder| Way::on_own_disks(folder, table).end).collect())
}

/// How the kernel gets to a path. No path in it has a link above its last part.
#[derive(Debug, Default)]
struct Way<'t> {
    links: Vec<PathBuf>,
    end: PathBuf,
    /// No link is read on the file servers among these mounts.
    mounts: &'t [Row],
}

impl<'t> Way<'t> {
    fn to(path: &Path) -> Self {
        Self::on_own_disks(path, &[])
    }

    /// Reading a link on a file server could hang.
    fn on_own_disks(path: &Path, mounts: &'t [Row]) -> Self {
        let mut way = Self { mounts, ..Self::default() };
        way.go(path);
        way
    }

    /// Fails with the first link that is inside one of these folders.
    fn end_unless_inside(self, folders: &[PathBuf]) -> Result<PathBuf, PathBuf> {
        let is_inside =
            |link: &PathBuf| folders.iter().any(|folder| link.starts_with(folder) && link != folder);
        self.links.into_iter().find(is_inside).map_or(Ok(self.end), Err)
    }

    fn go(&mut self, path: &Path) {
        for part in path.components() {
            match part {
                Component::CurDir => {}
                Component::ParentDir => _ = self.end.pop(),
                _ => self.enter(part),
            }
        }
    }

    fn enter(&mut self, part: Component<'_>) {
        self.end.push(part);
        if self.links.len() < MOST_LINKS
            && is_local(self.mounts, &self.end.to_string_lossy())
            && let Ok(target) = fs::read_link(&self.end)
        {
            self.links.push(self.end.clone());
            self.end.pop();
            self.go(&target);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn only_a_link_in_a_written_folder_is_suspect() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path().canonicalize().unwrap();
        fs::create_dir_all(root.join("disk/data/real")).unwrap();
        for (link, target) in [
            ("apps", "disk"),
            ("disk/data/uploads", "/etc"),
            ("disk/data/broken", "gone"),
            ("disk/data/loop", "loop"),
            ("short", "apps/data/real/../uploads"),
        ] {
            symlink(target, root.join(link)).unwrap();
        }
        let written = [Way::to(&root.join("apps/data")).end];
        for (path, suspect) in [
            ("apps/data", None),
            ("apps/data/real/new", None),
            ("apps/data/uploads", Some("uploads")),
            ("disk/data/uploads/ssl", Some("uploads")),
            ("short", Some("uploads")),
            ("apps/data/broken/new", Some("broken")),
            ("apps/data/loop", Some("loop")),
        ] {
            let found = Way::to(&root.join(path)).end_unless_inside(&written).err();
            assert_eq!(found, suspect.map(|name| root.join("disk/data").join(name)), "{path}");
        }
    }

    #[test]
    fn a_link_to_a_file_server_is_followed_only_to_its_mount() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path().canonicalize().unwrap();
        fs::create_dir(root.join("nas")).unwrap();
        symlink("nas/films", root.join("media")).unwrap();
        symlink("other", root.join("nas/films")).unwrap();
        let table =
            Vec::from_iter(mounts::rows(&format!("1 1 0:9 / {}/nas rw - nfs4 nas:/ rw", root.display())));
        assert_eq!(Way::on_own_disks(&root.join("media"), &table).end, root.join("nas/films"));
    }
}
