//! Keeps a repository small and whole: removes old backups, and tests it once a week.

use std::collections::BTreeSet;

use super::cause::is_damage;
use super::files::count_files;
use super::job::Worker;
use super::owner::Tagged;
use super::places::{LAST_CHECK, STATE_TAG, SWARM_TAG, UPDATE_TAG, volume_tag};
use super::restic_output::damaged_packs;
use super::unreadable::is_incomplete;
use super::volume::STAGED;
use super::{Entry, Job, now, thinning};
use crate::host::Fault;

/// The tag of first passes. Their files were read while they changed, so they are not backups.
pub(super) const UNFINISHED: &str = "unfinished";
/// The only tag of what a replaced machine has added.
const IGNORED: &str = "ignored";
/// A little less than a week, because runs do not take the same time each night.
const WEEK: u64 = 156 * 3600;
/// The name under which the weekly test restores a volume.
const TRIAL: &str = "trial";
/// A weekly test reads about so many bytes.
const BUDGET: u64 = 2 << 30;
/// It reads more if so many tests together would not read all data.
const MOST_PARTS: u64 = 20;

impl Worker<'_> {
    /// Removes first passes and surplus copies. With `prune`, also removes the backups that are too old, and frees their space.
    pub(super) fn tidy(&mut self, prune: bool) -> Result<(), Fault> {
        let Self { restic, settings, .. } = *self;
        let all = restic.snapshots(&restic.own())?;
        let surplus = self.surplus(&all);
        let goes = |one: &Tagged| one.has(UNFINISHED) || surplus.iter().any(|id| one.id.starts_with(id));
        let (removed, kept): (Vec<_>, Vec<_>) = all.into_iter().partition(goes);
        for entry in self.state.volumes.values_mut() {
            entry.history.retain(|one| {
                one.node != restic.stand_in || kept.iter().any(|it| it.id.starts_with(&one.id))
            });
        }
        // Before 0.17, a restic that was ended at its limit leaves a lock.
        if prune || !removed.is_empty() {
            restic.forget(&Vec::from_iter(removed.into_iter().map(|one| one.id)))?;
        }
        // In a damaged repository, an old backup may be the only whole one.
        if !prune || self.state.damage.is_some() {
            return Ok(());
        }
        self.report("removing old backups");
        self.remove_old_stand_ins()?;
        // They would take the places of real backups.
        let mut ignored = vec!["tag", "--set", IGNORED];
        for name in self.state.volumes.keys() {
            let (own, tag) = (self.state.backups_among(&kept, name), volume_tag(name));
            ignored.extend(kept.iter().filter(|one| one.has(&tag) && !own.contains(one)).map(|one| &*one.id));
        }
        if ignored.len() > 3 {
            restic.run(&ignored)?;
        }
        // restic would keep a series for each path and each set of tags, but these change with the data directory and
        // with the image. So each volume gets a command of its own.
        let state = &self.state;
        let copied = state.volumes.iter().filter(|(_, entry)| {
            entry.presence.is_copied() && entry.larger.is_none() && !lacks_files(entry, &kept)
        });
        let keep: Vec<_> = settings.keep.iter().map(|word| &**word).collect();
        for tag in
            copied.map(|(name, _)| volume_tag(name)).chain(state.swarm.as_ref().map(|_| SWARM_TAG.into()))
        {
            restic.run(
                &[&["forget", "--group-by=host", "--keep-tag", UPDATE_TAG, "--tag", &tag], &keep[..]]
                    .concat(),
            )?;
        }
        restic.run(&["forget", "--group-by=host", "--tag", STATE_TAG, "--keep-last=3"])?;
        restic.run(&["prune", "--quiet"]).map(drop)
    }

    /// The IDs of what would pile up between two nights.
    fn surplus(&self, all: &[Tagged]) -> Vec<String> {
        if self.state.damage.is_some() {
            return Vec::new();
        }
        let mut ids = Vec::new();
        for entry in self.state.volumes.values() {
            let may_go = |id: &String| !lacks_files(entry, all) || is_incomplete(id, all);
            ids.extend(
                thinning::surplus(entry, self.restic.stand_in.as_ref(), now()).into_iter().filter(may_go),
            );
        }
        if *self.job == Job::Frequent {
            let states = all.iter().filter(|one| one.has(STATE_TAG) && one.is_by(&self.restic.machine));
            ids.extend(states.rev().skip(3).map(|one| one.id.clone()));
        }
        ids
    }

    /// Known damage stays until the user acts, so the timer does not read all data each night.
    pub(super) fn is_check_due(&self) -> bool {
        now().abs_diff(self.state.checked) > WEEK
            && self.state.damage.is_none()
            && self.restic.stand_in.is_none()
            && self.restic.has_disk
            && self.state.volumes.values().any(|one| one.backup.is_some())
    }

    /// Reads the next part of the repository, or all of a damaged one. Restores the smallest volume to a scratch volume.
    pub(super) fn check(&mut self) -> Result<(), Fault> {
        self.report("testing the repository");
        let was_damaged = self.state.damage.is_some();
        let read = self.read_next_part();
        let tested =
            read.and_then(|()| self.try_restore()).and(self.engine.remove(&format!("{TRIAL}{STAGED}")));
        self.state.check_failure = None;
        match &tested {
            Ok(()) => {
                (self.state.checked, self.state.checks, self.state.damage) =
                    (now(), self.state.checks + 1, None)
            }
            Err(fault) if is_damage(&fault.cause) => self.state.damage = Some(fault.clone()),
            Err(fault) => self.state.check_failure = Some(fault.clone()),
        }
        self.state.write(self.host)?;
        let noted = match self.state.damage {
            Some(_) if !was_damaged => self.restic.note_damage(&self.restic.own()),
            None if was_damaged => self.restic.forget_damage(),
            _ => Ok(()),
        };
        tested.and(noted)
    }

    fn read_next_part(&self) -> Result<(), Fault> {
        let counted = self.restic.json(&self.restic.own(), &["stats", "--json", "--mode=raw-data"]);
        // The check itself says best why that fails.
        let size = counted.ok().and_then(|counted| counted["total_size"].as_u64()).unwrap_or(0);
        let parts = size.div_ceil(BUDGET).min(MOST_PARTS);
        let mebibytes = size.div_ceil(1 << 20);
        if parts < 2 || self.state.damage.is_some() {
            self.read_data(&["--read-data"]).1?;
            return self.note_extent(&format!("all {mebibytes} MiB"));
        }
        let part = u64::from(self.state.checks) % parts + 1;
        self.read_data(&["--with-cache", &format!("--read-data-subset={part}/{parts}")]).1?;
        self.note_extent(&format!(
            "part {part} of {parts}, about {} of the {mebibytes} MiB",
            mebibytes / parts
        ))
    }

    fn note_extent(&self, extent: &str) -> Result<(), Fault> {
        let line = format!("the test has read {extent} in {}", self.state.repository);
        self.report(&line);
        self.host
            .write_private(format!("{LAST_CHECK}{}", self.restic.target).as_ref(), (line + "\n").as_bytes())
    }

    /// Runs `restic check`. Also returns the packs that are damaged.
    pub(super) fn read_data(&self, options: &[&str]) -> (BTreeSet<String>, Result<(), Fault>) {
        let own = &self.restic.own();
        let output = self.restic.output(own, &[&["check"], options].concat());
        let errors = output.as_ref().map_or("", |output| &output.stderr);
        let packs: BTreeSet<_> = damaged_packs(errors).into_iter().map(str::to_owned).collect();
        let read = match packs.first() {
            Some(first) => {
                let more =
                    if packs.len() > 1 { format!(" and {} more", packs.len() - 1) } else { String::new() };
                Err(super::restic_fault(
                    &self.state.repository,
                    &format!("invalid data in pack {first:.8}{more}"),
                ))
            }
            None => self.restic.succeeded(own, output).map(drop),
        };
        (packs, read)
    }

    fn try_restore(&self) -> Result<(), Fault> {
        let copied = self.state.volumes.iter().filter(|(_, entry)| entry.presence.is_copied());
        let backups = copied.filter_map(|(name, entry)| Some((name, entry.backup.as_ref()?)));
        let Some((name, last)) = backups.min_by_key(|(_, last)| (last.files == 0, last.bytes)) else {
            return Ok(());
        };
        let staging = self.engine.create(&format!("{TRIAL}{STAGED}"), &Default::default())?;
        // With `--verify`, restic reads each restored file again and compares it with the hashes of the backup.
        if let Some(missing) = self.restore(&self.source(last), &staging, &["--verify"])? {
            return Err(super::restic_fault(
                &self.state.repository,
                &format!("invalid data in {name}: {missing}"),
            ));
        }
        match count_files(&staging, u64::MAX) {
            files if files == last.files => {
                self.report(&format!("restored {name} for a test: its {files} files are whole"));
                Ok(())
            }
            files => Err(Fault::new(name, format!("a restore gave {files} of its {} files", last.files))),
        }
    }
}

/// Whether the newest backup of a volume is incomplete. Only older ones have its unreadable files.
fn lacks_files(entry: &Entry, all: &[Tagged]) -> bool {
    entry.backup.as_ref().is_some_and(|last| is_incomplete(&last.id, all))
}
