//! Restores backups: first beside their volumes, so that the services can keep running meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::cause::is_damage;
use super::disk::{find_awaited, place};
use super::files::{check_room, count_files, files_below, remove_all, rename, sync_disk};
use super::folders::is_folder;
use super::job::Worker;
use super::places::{FETCHED, repository_name};
use super::restic_output::unrestored;
use super::swap::{Site, bound_since, in_use, staying_in, take_out_of_use};
use super::volume::{SHARE, STAGED, Volume};
use super::{Mode, Presence, Snapshot, Source, unbound, unreadable};
use crate::host::{Fault, entries, http, text};

/// The folder that restic writes to.
pub(super) const PART: &str = "part";
/// Its name once it is complete and on the disk.
pub(super) const WHOLE: &str = "whole";
/// How many of the files that a restore lacks are named.
const MOST_NAMED: usize = 10;

impl Worker<'_> {
    pub(super) fn prepare(&self, node: &str, volumes: &[(String, u64)]) -> Result<(), Fault> {
        if !self.restic.exists(node)? {
            return Err(Fault::new(self.settings.repository(node), "this node finds no such repository")
                .help("`backup.to` must be the same place for all nodes"));
        }
        super::carry::check_room(self.host, volumes)
    }

    /// Where one of this node's snapshots is.
    pub(super) fn source(&self, snapshot: &Snapshot) -> Source {
        let node = repository_name(snapshot.node.as_ref().unwrap_or(&self.settings.node), self.restic.target);
        Source { node, id: snapshot.id.clone(), bytes: snapshot.disk }
    }

    /// Restores a backup beside a volume, folder or share. Files that are damaged in the backup are left out, and noted.
    pub(super) fn fetch(&mut self, name: &str, source: &Source) -> Result<(), Fault> {
        self.report(&format!("restoring {name} from snapshot {}", source.id.get(..8).unwrap_or_default()));
        if let Some(fault) = self.on_server(&Volume::folder(name)).filter(|_| is_folder(name)) {
            return Err(fault);
        }
        let fetched = if name.starts_with(SHARE) {
            self.in_share(name, || self.stage(source, &self.share_staging(name)?))
        } else {
            let site = Site::of(self.engine, name)?;
            // An earlier try may have filled the disk.
            let _ = site.beside_containers(self.engine, || site.remove_staging());
            check_room(&site.disk()?, 0)?;
            site.beside_containers(self.engine, || {
                self.stage(source, &site.staging()?).inspect_err(|_| drop(site.remove_staging()))
            })
        };
        let damage = match &fetched {
            Ok(missing) => missing.as_ref().map(|missing| format!("invalid data in {name}: {missing}")),
            Err(fault) => is_damage(&fault.cause).then(|| fault.cause.clone()),
        };
        if damage.is_some() {
            self.if_away(self.restic.note_damage(&source.node), "`skep volume repair` finds it again")?;
        }
        if let Some(cause) = damage.filter(|_| source.node == self.restic.own()) {
            self.state.damage = Some(super::restic_fault(&self.state.repository, &cause));
        }
        if let Ok(missing) = &fetched
            && (missing.is_some() || self.state.volumes.contains_key(name))
        {
            self.state.entry(name).missing.clone_from(missing);
        }
        fetched.and(self.state.write(self.host))?;
        self.note_fetched(name, source)
    }

    fn note_fetched(&self, name: &str, source: &Source) -> Result<(), Fault> {
        let mut all: BTreeMap<String, String> =
            serde_json::from_str(&text(self.host, FETCHED)).unwrap_or_default();
        all.insert(name.to_owned(), source.id.clone());
        self.host.write_note(FETCHED, serde_json::json!(all).to_string().as_bytes())
    }

    fn stage(&self, source: &Source, staging: &Path) -> Result<Option<String>, Fault> {
        let (part, whole) = (staging.join(PART), staging.join(WHOLE));
        // What an earlier job has left may be from another backup. It must never be half removed under its name.
        remove_all(&part)?;
        if whole.exists() {
            rename(&whole, &part)?;
        }
        let missing = self.restore(source, &part, &[])?;
        sync_disk(&part)?;
        rename(&part, &whole).map(|()| missing)
    }

    /// Empties a folder, and lets restic write to it. Its older versions cannot restore over existing files. Returns the
    /// files that are damaged in the backup, as words. Fails if no file is whole.
    pub(super) fn restore(
        &self,
        source: &Source,
        folder: &Path,
        options: &[&str],
    ) -> Result<Option<String>, Fault> {
        let Source { node, id, bytes } = source;
        remove_all(folder)?;
        fs::create_dir_all(folder).map_err(|error| Fault::new(folder.display(), error))?;
        let keeps_holes = self.restic.version()?.is_none_or(|version| version >= 15);
        let full = || {
            Ok::<_, Fault>(
                self.restic.json(node, &["stats", "--json", id])?["total_size"].as_u64().unwrap_or(0),
            )
        };
        let is_part = options.contains(&"--include");
        let needed = bytes.filter(|_| keeps_holes || is_part).map_or_else(full, Ok)?;
        check_room(folder, needed)?;
        let target = folder.to_string_lossy();
        let arguments = [
            &["restore", id, "--no-lock", "--target", &target],
            options,
            &["--sparse"][..usize::from(keeps_holes)],
        ]
        .concat();
        let output = self.restic.output(node, &arguments)?;
        let errors = output.stderr.clone();
        let missing = match self.restic.succeeded(node, Ok(output)) {
            Ok(_) => None,
            Err(fault) => Some(self.remove_damaged(source, folder, &errors)?.ok_or(fault)?),
        };
        if !keeps_holes && !is_part && bytes.is_none_or(|bytes| bytes.saturating_add(1 << 20) < needed) {
            self.dig_holes(folder);
        }
        Ok(missing)
    }

    /// Removes the files that restic has only restored in part, and names them. None if the cause is not damage, or if
    /// no file is whole.
    fn remove_damaged(
        &self,
        Source { node, id, .. }: &Source,
        folder: &Path,
        errors: &str,
    ) -> Result<Option<String>, Fault> {
        let is_lost_pack = |line: &str| {
            line.contains("StreamPack") && (line.contains("not exist") || line.contains("no such file"))
        };
        if !errors.contains("There were") || !(is_damage(errors) || errors.lines().any(is_lost_pack)) {
            return Ok(None);
        }
        let listed = self.restic.output(node, &["ls", "--json", "--no-lock", id])?.stdout;
        let path = |line: &str| http::json(line.as_bytes()).ok()?["path"].as_str().map(str::to_owned);
        let known: BTreeSet<_> = listed.lines().filter_map(path).collect();
        let damaged = unrestored(errors, |path| known.contains(path));
        for path in &damaged {
            // A folder has what restic could read of it.
            let _ = fs::remove_file(folder.join(path.trim_prefix("/")));
        }
        let inner = |path: &PathBuf| path.components().skip(2).collect::<PathBuf>().display().to_string();
        let mut names: Vec<_> = damaged.iter().map(inner).collect();
        names.iter().for_each(|name| self.report(&format!("damaged in the backup: {name}")));
        if let Some(more @ 1..) = names.len().checked_sub(MOST_NAMED) {
            names.splice(MOST_NAMED.., [format!("and {more} more")]);
        }
        Ok((!names.is_empty() && count_files(folder, 1) > 0).then(|| names.join(", ")))
    }

    /// restic 0.14 writes the holes of files as zeros.
    fn dig_holes(&self, folder: &Path) {
        for (path, file) in files_below(folder).filter(|(_, file)| file.len() >= 1 << 20) {
            let _ = self
                .host
                .command("fallocate")
                .args(["--dig-holes", &path.to_string_lossy()])
                .limit(super::restic::LONG)
                .run();
            let _ = file.modified().and_then(|time| File::open(path)?.set_modified(time));
        }
    }

    /// Puts what [`Self::fetch`] has restored in its place.
    pub(super) fn swap(&mut self, name: &str, labels: &BTreeMap<String, String>) -> Result<(), Fault> {
        if name.starts_with(SHARE) {
            self.in_share(name, || self.fill_share(name))?;
        } else {
            self.swap_volume(name, labels)?;
        }
        // The backup may be one from after the loss. Then the one before it must still stay.
        let larger = self.state.entry(name).larger.take().filter(|larger| self.is_smaller(name, larger));
        self.state.fill(name);
        self.state.entry(name).larger = larger;
        self.state.write(self.host)
    }

    fn is_smaller(&self, name: &str, than: &Snapshot) -> bool {
        let mut now = Snapshot::default();
        for (_, file) in place(self.engine, self.settings, name).iter().flat_map(|path| files_below(path)) {
            now.bytes += file.len();
            now.files += 1;
        }
        now.has_shrunk_from(than)
    }

    fn swap_volume(&mut self, name: &str, labels: &BTreeMap<String, String>) -> Result<(), Fault> {
        let unbound = unbound::find(self.engine, name)?;
        if self.engine.volume(name)?.iter().chain(&unbound).any(|volume| volume.alive().next().is_some()) {
            return Err(in_use(name));
        }
        // From here on, no container can make a link.
        let site = Site::of(self.engine, name)?;
        let restored = restored_in(&site.staging()?).ok_or_else(|| not_fetched(name))?;
        let mut staying = unbound.as_ref().map(staying_in).unwrap_or_default();
        let volumes = self.engine.volumes()?;
        // Users make empty folders on each node, because the swarm binds only what exists.
        let gets_files = |inner: &PathBuf| {
            let folder = Path::new(name).join(inner);
            let is_in_use =
                volumes.iter().any(|it| it.path.starts_with(&folder) && it.alive().next().is_some());
            is_empty_folder(&folder) && restored.join(inner).exists() && !is_in_use
        };
        staying.retain(|inner| !gets_files(inner));
        let newer =
            if unbound.is_some() { bound_since(self.engine, name.as_ref(), &restored)? } else { Vec::new() };
        let untouched = [&staying[..], &newer].concat();
        let replaced = site.clear_around(&untouched)?;
        replaced.iter().for_each(|place| self.report(&format!("the replaced data are in {place}")));
        site.fill_around(&restored, labels, &untouched)?;
        if !staying.is_empty() {
            self.state.entry(name).left_out.get_or_insert(staying);
        }
        // The files are in their place, so their services must start.
        site.remove_staging()
            .err()
            .iter()
            .for_each(|fault| self.report(&format!("{name}{STAGED} stays: {fault}")));
        Ok(())
    }

    /// Removes a volume that has moved. Files outside the engine's folder are the user's, and are only renamed.
    pub(super) fn remove(&self, name: &str) -> Result<(), Fault> {
        // A tool for rescues may still read what the backup lacks.
        let is_whole = self.state.volumes.get(name).and_then(unreadable::in_entry).is_none();
        if is_whole && let Site::Engine(..) = Site::of(self.engine, name)? {
            return self.engine.remove(name);
        }
        let kept = take_out_of_use(self.engine, name)?;
        kept.iter().for_each(|place| self.report(&format!("the old files are in {place}")));
        Ok(())
    }

    /// Restores what an earlier machine had. Files that this machine has are never replaced. A volume whose backup is
    /// damaged does not stop the others.
    pub(super) fn restore_awaited(&mut self, moved: &[String]) -> Result<(), Fault> {
        self.state.find(find_awaited(self.engine, self.settings, &self.state));
        let volumes = self.volumes()?;
        let is_lost = |name: &String| {
            *self.settings.mode(name) == Mode::Skip && volumes.iter().all(|own| own.name != *name)
        };
        let lacks_skipped = self
            .state
            .volumes
            .iter()
            .any(|(name, entry)| entry.presence == Presence::Skipped && is_lost(name));
        for (name, entry) in self.state.volumes.clone() {
            let lacking = unreadable::in_entry(&entry).map(str::to_owned);
            let Some(last) = entry.backup.filter(|_| entry.presence == Presence::Awaited) else { continue };
            let own = volumes.iter().find(|volume| volume.name == name);
            if moved.contains(&name) || (name.starts_with(SHARE) && own.is_none()) {
                self.state.lose(&name);
            } else if entry.is_found {
                self.report(&format!("{name} has files of unknown origin, which stay as they are"));
            } else {
                self.state.entry(&name).is_held |=
                    lacks_skipped && matches!(self.settings.mode(&name), Mode::Before(_));
                match self.fetch(&name, &self.source(&last)) {
                    Err(fault) if is_damage(&fault.cause) => {
                        self.report(&format!("{name} is not restored: {fault}"))
                    }
                    fetched => fetched.and_then(|()| self.swap(&name, &entry.labels))?,
                }
                let missing = &mut self.state.entry(&name).missing;
                *missing = missing.take().or(lacking);
            }
        }
        self.state.write(self.host)
    }
}

/// A mount point does not count, because it cannot be replaced.
fn is_empty_folder(path: &Path) -> bool {
    let device = |path: &Path| path.metadata().map(|folder| folder.dev()).ok();
    path.is_dir() && device(path) == path.parent().and_then(device) && entries(path).is_empty()
}

/// The restored folder in a place for restores. None unless it is complete, and no container has put a link in its place.
pub(super) fn restored_in(staging: &Path) -> Option<PathBuf> {
    let whole = staging.join(WHOLE);
    let restored = entries(&whole).pop()?;
    [staging, &whole, &restored].iter().all(|path| !path.is_symlink()).then_some(restored)
}

pub(super) fn not_fetched(name: &str) -> Fault {
    Fault::new(name, "its restored copy is gone").help("run the same command again")
}
