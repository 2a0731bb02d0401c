//! Takes the data of a Compose project straight to another node. That needs no backups, and tells them if there are some.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use super::engine::LocalEngine;
use super::exposed::real_path;
use super::files::{self, make_folders, rename, sync_disk};
use super::folders::is_folder;
use super::places::SETTINGS;
use super::restore::{PART, WHOLE, not_fetched, restored_in};
use super::swap::{Site, in_use, take_out_of_use};
use super::{Presence, Settings, State, job, now};
use crate::host::{Fault, Host};

/// An archive is sent in pieces of so many bytes. The controller asks for each, because its SSH library never slows a sender down.
pub const PIECE: u64 = 1 << 20;
/// How many may be on their way.
pub const PIECES_AHEAD: usize = 16;
const WITH_ALL_RIGHTS: [&str; 4] = ["--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*"];

/// Fails unless the disks of these volumes have room for so many bytes.
pub(crate) fn check_room(host: &Host, volumes: &[(String, u64)]) -> Result<(), Fault> {
    let mut disks = BTreeMap::new();
    for (name, bytes) in volumes {
        let folder = Site::of(LocalEngine(host), name)?.disk()?;
        disks.entry(folder.metadata().map(|it| it.dev()).ok()).or_insert((folder, 0)).1 += bytes;
    }
    disks.values().try_for_each(|(folder, bytes)| files::check_room(folder, *bytes))
}

/// A link moves as a link. If a service binds it, the engine of the other node follows it there.
pub(crate) fn check_links(host: &Host, paths: &[PathBuf]) -> Result<(), Fault> {
    paths.iter().try_for_each(|path| real_path(LocalEngine(host), path).map(drop))
}

/// Fails if tar cannot read a file, or if one changes meanwhile.
pub(crate) fn pack(host: &Host, name: &str, requests: &mut impl Read, mut output: File) -> io::Result<()> {
    let path = idle_path(host, name).map_err(|fault| io::Error::other(fault.to_string()))?;
    let path = path.ok_or(io::ErrorKind::NotFound)?;
    let mut tar = Command::new("tar");
    tar.args(["--create", "--file=-", "--sparse", "--exclude=.skep-old-*", "--exclude=.skep-new"])
        .args(WITH_ALL_RIGHTS);
    tar.current_dir(path.with_file_name("")).arg("--").args(path.file_name());
    let mut child = tar.stdout(Stdio::piped()).spawn()?;
    let mut archive = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    loop {
        requests.read_exact(&mut [0])?;
        if io::copy(&mut (&mut archive).take(PIECE), &mut output)? < PIECE {
            break;
        }
    }
    if child.wait()?.success() { Ok(()) } else { Err(io::Error::other("tar has not read all files")) }
}

pub(crate) fn unpack(host: &Host, name: &str, archive: &mut impl Read) -> Result<(), Fault> {
    let site = Site::of(LocalEngine(host), name)?;
    let _ = site.remove_staging();
    let staging = site.staging()?;
    let part = staging.join(PART);
    make_folders(&part)?;
    let mut extract = || {
        let mut errors = tempfile::tempfile_in("/run")?;
        let mut tar = Command::new("tar");
        tar.args(["--extract", "--file=-"]).args(WITH_ALL_RIGHTS).current_dir(&part);
        let mut child = tar.stdin(Stdio::piped()).stderr(errors.try_clone()?).spawn()?;
        // tar's own words say more than a broken pipe.
        let _ = child.stdin.take().map(|mut input| io::copy(archive, &mut input));
        if child.wait()?.success() {
            return io::copy(archive, &mut io::sink()).map(drop);
        }
        io::Seek::rewind(&mut errors)?;
        Err(io::Error::other(io::read_to_string(errors)?.lines().next().unwrap_or("tar has failed")))
    };
    extract().map_err(|error| Fault::new(name, error)).inspect_err(|_| drop(site.remove_staging()))?;
    sync_disk(&part)?;
    rename(&part, &staging.join(WHOLE))
}

/// What the node has under this name is set aside.
pub(crate) fn arrive(host: &Host, name: &str, labels: &BTreeMap<String, String>) -> Result<(), Fault> {
    let _lock = job::lock(host, &|_| ())?;
    idle_path(host, name)?;
    let site = Site::of(LocalEngine(host), name)?;
    let arrived = restored_in(&site.staging()?).ok_or_else(|| not_fetched(name))?;
    site.clear()?;
    site.fill(&arrived, labels)?;
    site.remove_staging()?;
    let Some(mut state) = State::read(host, 0)? else { return Ok(()) };
    let settings = Settings::read(host, SETTINGS)?;
    let is_skipped = settings.mode(name).is_skipped();
    if skep_docker::is_anonymous(name) || (is_folder(name) && is_skipped) {
        return Ok(());
    }
    state.fill(name);
    state.begin(name, now(), &settings.node);
    if is_skipped {
        state.entry(name).presence = Presence::Skipped;
    }
    state.write(host)
}

pub(crate) fn depart(host: &Host, name: &str) -> Result<(), Fault> {
    let _lock = job::lock(host, &|_| ())?;
    idle_path(host, name)?;
    take_out_of_use(LocalEngine(host), name)?;
    let Some(mut state) = State::read(host, 0)?.filter(|state| state.volumes.contains_key(name)) else {
        return Ok(());
    };
    state.lose(name);
    state.write(host)
}

/// The path without links. None if the engine has no such volume. Fails if a container uses it, or may have turned it into a link.
fn idle_path(host: &Host, name: &str) -> Result<Option<PathBuf>, Fault> {
    let engine = LocalEngine(host);
    let path = match engine.volume(name)? {
        Some(volume) if volume.writers().next().is_some() => return Err(in_use(name)),
        Some(volume) => volume.path,
        None if is_folder(name) => name.into(),
        None => return Ok(None),
    };
    real_path(engine, &path).map(Some)
}
