//! Moves all repositories of a holder to another folder. sshd changes to that folder between the two steps.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use skep_wait::Wait;

use super::{at, check_room};
use crate::backup::files::{disk_use, remove_all, sync_disk};
use crate::backup::peers::{KEYS_FILE, NODES, login_folder};
use crate::host::{Fault, Host};

/// A line among the keys names each old folder. So the next plan finds a move that has not ended.
const MARK: &str = "# moving from ";

/// Copies the repositories while they are in use.
pub(super) fn begin(host: &Host, folder: &str) -> Result<(), Fault> {
    let Some(old) = login_folder(host) else { return Ok(()) };
    let Some((from, to)) = both_ends(host, &old, folder)? else { return Ok(()) };
    check_room(&to, disk_use(&from, &[]).saturating_sub(disk_use(&to, &[])))?;
    copy_newer(&from, &to)?;
    sync_disk(&to)?;
    let keys = host.read_text(KEYS_FILE)?.unwrap_or_default();
    host.write_system_file(KEYS_FILE, &format!("{MARK}{old}\n{keys}"))
}

/// Copies what has come since, and removes the old folder. Fails if a login still uses it after `limit`.
pub(super) fn finish(host: &Host, folder: &str, limit: Duration) -> Result<(), Fault> {
    let keys = host.read_text(KEYS_FILE)?.unwrap_or_default();
    for old in keys.lines().filter_map(|line| line.strip_prefix(MARK)) {
        let Some((from, to)) = both_ends(host, old, folder)? else { continue };
        let mut wait = Wait::new(format!("the backups in {old} to end"), limit);
        while has_login(host, old)? && wait.goes_on_blocking() {
            wait.line().inspect(|line| println!("{line}"));
        }
        let is_in_use = has_login(host, old)?;
        // The next backups use the new folder in either case.
        copy_newer(&from, &to)?;
        sync_disk(&to)?;
        if is_in_use {
            return Err(Fault::new(old, "a backup still uses it, so it stays"));
        }
        remove_all(&from)?;
        // It may be a mount point, or have other files.
        let _ = fs::remove_dir(host.path(old));
    }
    Ok(())
}

/// The folders with the repositories. None if there is nothing to move.
fn both_ends(host: &Host, old: &str, new: &str) -> Result<Option<(PathBuf, PathBuf)>, Fault> {
    let [from, to] = [old, new].map(|folder| host.path(folder).join(NODES));
    if !at(&from, from.try_exists())? || identity(&from)? == identity(&to)? {
        return Ok(None);
    }
    Ok(Some((from, to)))
}

fn identity(path: &Path) -> Result<(u64, u64), Fault> {
    at(path, path.metadata()).map(|found| (found.dev(), found.ino()))
}

/// Whether sshd has confined a process to this folder.
fn has_login(host: &Host, folder: &str) -> Result<bool, Fault> {
    let folder = identity(&host.path(folder))?;
    Ok(host.names("/proc")?.iter().any(|pid| identity(&host.path(format!("/proc/{pid}/root"))) == Ok(folder)))
}

/// Leaves out the locks, because their owners would remove only the originals.
fn copy_newer(from: &Path, to: &Path) -> Result<(), Fault> {
    let is_repository = from.join("keys").is_dir();
    for entry in at(from, fs::read_dir(from))? {
        let name = at(from, entry)?.file_name();
        let source = from.join(&name);
        let copy = to.join(&name);
        match source.symlink_metadata().and_then(|found| copy_one(&source, &found, &copy).map(|()| found)) {
            Ok(found) if found.is_dir() && !(is_repository && name == "locks") => copy_newer(&source, &copy)?,
            Ok(_) => {}
            // restic has just removed or renamed it.
            Err(_) if matches!(source.try_exists(), Ok(false)) => {}
            Err(error) => return Err(Fault::new(copy.display(), error)),
        }
    }
    Ok(())
}

/// A file gets its name only when it is whole.
fn copy_one(source: &Path, found: &Metadata, copy: &Path) -> io::Result<()> {
    if found.is_dir() {
        fs::create_dir_all(copy)?;
        fs::set_permissions(copy, found.permissions())?;
        return lchown(copy, Some(found.uid()), Some(found.gid()));
    }
    let changed = found.modified()?;
    let is_current =
        |there: Metadata| there.len() >= found.len() && there.modified().is_ok_and(|own| own >= changed);
    if !found.is_file() || copy.metadata().is_ok_and(is_current) {
        return Ok(());
    }
    let part = copy.with_file_name(".skep-part");
    fs::copy(source, &part)?;
    lchown(&part, Some(found.uid()), Some(found.gid()))?;
    let file = File::open(&part)?;
    file.set_modified(changed)?;
    file.sync_all()?;
    fs::rename(part, copy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_old_folder_stays_while_a_backup_uses_it() {
        let (_root, host) = crate::host::tests::host(&[
            (KEYS_FILE, "# moving from /old\nkey\n"),
            ("/old/nodes/n2/keys/a", "whole"),
            ("/old/nodes/n2/locks/b", "lock"),
            ("/new/nodes/n2/keys/a", "wh"),
            ("/proc/7/status", ""),
        ]);
        std::os::unix::fs::symlink(host.path("/old"), host.path("/proc/7/root")).unwrap();
        assert!(finish(&host, "/new", Duration::ZERO).unwrap_err().cause.contains("so it stays"));

        fs::write(host.path("/old/nodes/n2/late"), "late").unwrap();
        fs::remove_file(host.path("/proc/7/root")).unwrap();
        finish(&host, "/new", Duration::ZERO).unwrap();
        let text = |name| crate::host::text(&host, &format!("/new/nodes/n2/{name}"));
        assert_eq!(["keys/a", "late", "locks/b"].map(text), ["whole", "late", ""]);
        assert!(!host.path("/old").exists());
    }
}
