//! Fetches a repository from its holder, which stays in use during the first pass. Then its file `config` gets another name
//! there, so that no backup can begin, and a second pass fetches the rest.

use std::fs;
use std::path::Path;

use nix::sys::stat::{Mode, umask};
use skep_wait::Wait;

use super::old_holder::{self, Files, OldHolder};
use super::{RUNNING_BACKUP, at, check_room, give_to_account};
use crate::backup::files::{files_below, remove_all, rename, sync_disk};
use crate::backup::now;
use crate::backup::peers::{NODES, Peer};
use crate::backup::places::SETTINGS;
use crate::backup::restic::{LONG, Restic};
use crate::backup::volume::REPLACED;
use crate::host::{Fault, Host};

/// Gives up a move that was killed.
pub(super) fn reopen(folder: &Path, name: &str) -> Result<(), Fault> {
    let repository = folder.join(NODES).join(name);
    rename(&repository.join("config.leaving"), &repository.join("config"))
}

pub(super) fn run(host: &Host, folder: &Path, name: &str, peer: &Peer) -> Result<(), Fault> {
    umask(Mode::S_IRWXG | Mode::S_IRWXO);
    let coming = folder.join("coming");
    let whole = folder.join(NODES).join(name);
    let old = OldHolder { host, peer, name, local: folder };
    let is_open = old.run("ls -1")?.iter().any(|file| file == "config");
    // No backup can begin there, and nothing can be removed.
    let is_read_only = is_open && old.is_read_only();
    if is_open || !at(&whole, whole.join("config").try_exists())? {
        let old = OldHolder { local: &coming.join(name), ..old };
        first_pass(&old)?;
        // This node may have an older repository with that name, from before it was off.
        if whole.exists() {
            let aside = folder.join(format!("{name}{REPLACED}{}", now()));
            rename(&whole, &aside)?;
            println!(
                "its older backups of {name} are in {} now; `skep volume ls` lists them",
                aside.display()
            );
        }
        if is_read_only {
            second_pass(&old, "config")?;
            return rename(old.local, &whole).and_then(|()| remove_all(&coming));
        }
        if is_open {
            old.run("rename config config.leaving")?;
        }
        await_backups(&old)?;
        second_pass(&old, "config.leaving")?;
        rename(old.local, &whole)?;
    }
    give_up(&old, &whole)?;
    remove_all(&coming)
}

fn first_pass(old: &OldHolder<'_>) -> Result<(), Fault> {
    for folder in old_holder::folders().iter().map(String::as_str).chain(["locks"]) {
        at(old.local, fs::create_dir_all(old.local.join(folder)))?;
    }
    // A file may be gone by now.
    fetch(old, "-get")?;
    check(old, &local_files(old.local)?)
}

fn second_pass(old: &OldHolder<'_>, config: &str) -> Result<(), Fault> {
    check(old, &fetch(old, "get")?)?;
    old.run(&format!("get {config} config\n-get copies.json"))?;
    give_to_account(old.host, old.local)?;
    sync_disk(old.local)
}

/// Fails if a backup still writes, and opens the repository again. A lock without any change may be that of a lost machine.
fn await_backups(old: &OldHolder<'_>) -> Result<(), Fault> {
    let before = (old.locks()?, old.files()?);
    let mut wait =
        Wait::new(format!("a backup of {} to end", old.name), RUNNING_BACKUP).every(RUNNING_BACKUP / 20);
    while !old.locks()?.is_empty() {
        if wait.goes_on_blocking() {
            wait.line().inspect(|line| println!("{line}"));
        } else if (old.locks()?, old.files()?) == before {
            break;
        } else {
            old.run("rename config.leaving config")?;
            return Err(Fault::new(
                old.name,
                format!("one of its backups still runs, so they stay on {}", old.peer.name),
            ));
        }
    }
    Ok(())
}

/// Removes the old repository if it has no lock, and no snapshot that the new one lacks. Otherwise, sets it aside.
fn give_up(old: &OldHolder<'_>, whole: &Path) -> Result<(), Fault> {
    // A killed run may have removed these folders.
    let mut folders = old.run("ls -1")?;
    folders.retain(|name| ["locks", "snapshots"].contains(&name.as_str()));
    let left = old.run(&String::from_iter(folders.iter().map(|folder| format!("ls -1 {folder}\n"))))?;
    if left.iter().all(|path| whole.join(path).exists()) {
        return old.remove();
    }
    // No node has such a name.
    let aside = format!("{}@old-{}", old.name, now());
    old.run(&format!("cd ..\nrename {} {aside}", old.name))?;
    println!("the old repository may still be in use, so {} keeps it as {aside}", old.peer.name);
    Ok(())
}

/// Makes the local files those of the holder. Returns the new ones.
fn fetch(old: &OldHolder<'_>, verb: &str) -> Result<Files, Fault> {
    let mut missing = old.files()?;
    for (path, size) in local_files(old.local)? {
        if missing.get(&path) == Some(&size) {
            missing.remove(&path);
        } else {
            old.host.remove_file(old.local.join(path))?;
        }
    }
    check_room(old.local, missing.values().sum())?;
    old.run(&String::from_iter(missing.keys().map(|path| format!("{verb} {path} {path}\n"))))?;
    Ok(missing)
}

fn local_files(folder: &Path) -> Result<Files, Fault> {
    let folder = at(folder, folder.canonicalize())?;
    let all = files_below(&folder);
    Ok(all
        .filter_map(|(path, file)| Some((path.strip_prefix(&folder).ok()?.to_str()?.to_owned(), file.len())))
        .collect())
}

/// Fails if a file is not what its name says, and removes it. `sha256sum` is faster than the agent's small code.
fn check(old: &OldHolder<'_>, files: &Files) -> Result<(), Fault> {
    let mut result = Ok(());
    for paths in Vec::from_iter(files.keys()).chunks(500) {
        let sums = old.host.command("sha256sum").args(paths).folder(old.local).limit(LONG);
        let sums = sums.run()?.expect_success(old.local.display())?;
        for (_, path) in
            sums.lines().filter_map(|line| line.split_once("  ")).filter(|(sum, path)| !path.ends_with(sum))
        {
            old.host.remove_file(old.local.join(path))?;
            let help = format!("`skep volume repair --limit {}` replaces them", old.name);
            result = Err(Fault::new(old.name, "its backups have damaged files").help(help));
        }
    }
    result
        .inspect_err(|_| drop(Restic::of(old.host, SETTINGS).and_then(|restic| restic.note_damage(old.name))))
}
