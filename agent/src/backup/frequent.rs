//! The job of each minute: copies the volumes with `every` that have their turn, if they have changed.

use std::fs;
use std::time::Duration;

use super::files::has_changes_since;
use super::job::{self, Worker};
use super::pace::Pace;
use super::volume::Volume;
use super::{Mode, Presence, Purpose, disk, now};
use crate::host::Fault;

/// How long a further target is left out after a failure, and how often the first one frees room.
const PAUSE: Duration = Duration::from_mins(15);

impl Worker<'_> {
    pub(super) fn copy_frequent(&mut self) -> Result<(), Fault> {
        let is_first = self.restic.target == 0;
        let mut volumes = self.volumes()?;
        if is_first {
            self.progress.due =
                volumes.iter().filter(|it| self.begin_turn(it)).map(|it| it.name.clone()).collect();
        } else if self.has_lately("failed") {
            // The wait for a target that is away would delay the copies to the first one.
            return Ok(());
        }
        volumes.retain(|volume| self.progress.due.contains(&volume.name));
        let mut changed = Vec::new();
        for volume in volumes {
            let current = now();
            if self.has_changed(&volume) {
                changed.push(volume.name);
            } else if is_first {
                Pace { current, ..Pace::read(self.host, &volume.name) }.write(self.host);
            }
        }
        if changed.is_empty() {
            return Ok(());
        }
        let copied = self.copy_changed(&changed).inspect_err(|_| self.note_time("failed"));
        if is_first && self.state.damage.is_none() && !self.has_lately("pruned") {
            self.note_time("pruned");
            // The night packs the rest again, which costs more writes.
            return copied.and(self.restic.run(&["prune", "--quiet", "--max-unused=50%"]).map(drop));
        }
        copied
    }

    /// Returns whether the volume has a turn.
    fn begin_turn(&self, volume: &Volume) -> bool {
        let Some(every) = self.settings.interval(&volume.name) else { return false };
        let writers: String = volume.writers().map(|writer| format!("{:.12}", writer.id)).collect();
        let pace = Pace::read(self.host, &volume.name);
        let is_due = pace.is_due(every, &writers, now());
        if is_due {
            Pace { tried: now(), writers, ..pace }.write(self.host);
        }
        is_due
    }

    fn has_changed(&self, volume: &Volume) -> bool {
        let Some(entry) = self.state.volumes.get(&volume.name) else { return true };
        if entry.presence == Presence::Awaited || entry.is_held {
            // The user has to decide about it first, and the status says so.
            return false;
        }
        if let Mode::Before(_) = self.settings.mode(&volume.name) {
            return true;
        }
        let is_same_folder = entry.presence == Presence::Here && entry.copy == disk::copy_id(&volume.path);
        match self.state.stored_backup(self.host, &volume.name) {
            Some(last) if is_same_folder && entry.failure.is_none() && last.flushed <= now() => {
                has_changes_since(&volume.path, volume.left_out(), last.flushed)
            }
            _ => true,
        }
    }

    fn copy_changed(&mut self, names: &[String]) -> Result<(), Fault> {
        let failures = self
            .copy_all(names, Purpose::Usual)
            .and_then(|failures| self.restic.store_state(&self.state).map(|()| failures));
        if let Err(fault) = &failures {
            names.iter().for_each(|name| self.state.entry(name).failure = Some(fault.clone()));
            self.state.write(self.host)?;
        }
        failures?.into_iter().next().map_or(self.tidy(false), Err)
    }

    fn note_time(&self, event: &str) {
        let _ = fs::write(job::file(self.host, &self.restic.own(), event), "\n");
    }

    fn has_lately(&self, event: &str) -> bool {
        let noted =
            job::file(self.host, &self.restic.own(), event).metadata().and_then(|file| file.modified());
        noted.is_ok_and(|time| time.elapsed().is_ok_and(|age| age < PAUSE))
    }
}
