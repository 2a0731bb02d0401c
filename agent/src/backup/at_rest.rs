//! Copies volumes as they are at one moment: one pass while their containers run, then a short one while they are frozen.

use std::time::{Duration, Instant};

use super::folders::is_folder;
use super::freeze::{self, Freeze};
use super::job::{self, Worker};
use super::mapped::Flushed;
use super::pace::Pace;
use super::places::FREEZE_TAG;
use super::restic::{LONG, Pass, Restic};
use super::unreadable::Made;
use super::upkeep::UNFINISHED;
use super::volume::Volume;
use super::{head_start, now};
use crate::host::Fault;

/// The start of a last pass. Its failures wait until restic has ended, whose snapshot must then be removed.
struct Frozen<'h> {
    since: Instant,
    freeze: Result<Freeze<'h>, Fault>,
    users: Result<Vec<Volume>, Fault>,
}

impl Worker<'_> {
    /// None if a container has run during the last pass.
    pub(super) fn copy_at_rest(
        &self,
        group: &[&Volume],
        flushed: &Flushed<'_>,
    ) -> Result<Option<Vec<Made>>, Fault> {
        let is_used = has_writers(&self.users_of(group)?);
        for volume in group {
            self.report(&format!("copying {}", volume.name));
            if is_used {
                self.restic_for(volume).backup_volume(volume, &[UNFINISHED.to_owned()], Pass::First, LONG)?;
            }
        }
        let users = self.users_of(group)?;
        if !is_used && has_writers(&users) {
            return Ok(None);
        }
        let begun = Instant::now();
        let limit = if is_used { Duration::from_secs(self.settings.longest_freeze) } else { LONG };
        let moment = now();
        let of_group = (group.len() > 1).then(|| format!("{FREEZE_TAG}{moment}"));
        let last_pass = |volume: &Volume, waits_for| {
            let restic = if is_used {
                Restic { needed_room: Some(0), ..self.restic.clone() }
            } else {
                self.restic_for(volume)
            };
            let left = limit.saturating_sub(begun.elapsed());
            let tags = Vec::from_iter(self.tags(volume).into_iter().chain(of_group.clone()));
            Restic { waits_for, ..restic }.backup_volume(volume, &tags, Pass::AtRest, left)
        };
        let (frozen, first) = if is_used && self.is_frequent(group) {
            let pipe = job::file(self.host, self.id, "pipe");
            head_start::run(
                &pipe,
                || last_pass(group[0], Some(pipe.clone())),
                || self.freeze(group, &users, flushed),
            )?
        } else {
            let frozen = self.freeze(group, &users, flushed);
            (frozen, last_pass(group[0], None))
        };
        let mut snapshots = Vec::new();
        let mut passes = [first].into_iter().chain(group[1..].iter().map(|volume| last_pass(volume, None)));
        let copied = passes.try_for_each(|made| made.map(|made| snapshots.push(made)));
        let after = self.users_of(group);
        let is_overdue = begun.elapsed() >= limit;
        let length = frozen.since.elapsed();
        let was_at_rest =
            frozen.freeze.and_then(Freeze::end).and_then(|()| Ok(was_at_rest(&frozen.users?, &after?)));
        if is_used {
            self.note_freeze(group, &mut snapshots, length);
        }
        if copied.is_ok() && was_at_rest == Ok(true) {
            // With one time, they are thinned out together.
            let end = now();
            snapshots.iter_mut().for_each(|made| made.snapshot.time = end);
            return Ok(Some(snapshots));
        }
        // A part of a group is not a backup either.
        if !snapshots.is_empty() {
            self.restic.forget(&Vec::from_iter(snapshots.into_iter().map(|made| made.snapshot.id)))?;
        }
        let was_at_rest = was_at_rest?;
        if is_overdue {
            return Err(Fault::new("the freeze", format!("it was ended after {} s", limit.as_secs()))
                .help("check the target; raise `backup.longest_freeze`, or copy a dump with `before`"));
        }
        if was_at_rest { copied.map(|()| None) } else { Ok(None) }
    }

    /// The volumes in the engine's list whose containers may write to the group.
    fn users_of(&self, group: &[&Volume]) -> Result<Vec<Volume>, Fault> {
        let mut volumes = self.engine.volumes()?;
        volumes.retain(|volume| group.iter().any(|own| has_users_of(own, volume)));
        Ok(volumes)
    }

    fn is_frequent(&self, group: &[&Volume]) -> bool {
        group.iter().any(|volume| self.settings.interval(&volume.name).is_some())
    }

    fn freeze(&self, group: &[&Volume], users: &[Volume], flushed: &Flushed<'_>) -> Frozen<'_> {
        let since = Instant::now();
        let freeze = Freeze::begin(self.engine, job::file(self.host, self.id, freeze::LIST), users);
        let users = self.users_of(group);
        flushed.mark_written();
        Frozen { since, freeze, users }
    }

    fn note_freeze(&self, group: &[&Volume], snapshots: &mut [Made], length: Duration) {
        let milliseconds = length.as_millis() as u64;
        self.report(&format!("its containers were frozen for {milliseconds} ms"));
        snapshots.iter_mut().for_each(|made| made.snapshot.frozen = milliseconds);
        for volume in group.iter().filter(|volume| self.settings.interval(&volume.name).is_some()) {
            let mut pace = Pace::read(self.host, &volume.name);
            pace.add_freeze(milliseconds, now());
            pace.write(self.host);
        }
    }
}

fn has_writers(volumes: &[Volume]) -> bool {
    volumes.iter().any(|volume| volume.writers().next().is_some())
}

/// Whether the containers of a volume in the engine's list may write to `own`.
fn has_users_of(own: &Volume, listed: &Volume) -> bool {
    let is_above = own.left_out.is_some() && is_folder(&listed.name) && own.path.starts_with(&listed.path);
    own.name == listed.name || is_above
}

/// Whether the same containers had the volumes at both looks, and all that could write were frozen.
fn was_at_rest(before: &[Volume], after: &[Volume]) -> bool {
    let is_frozen = |volume: &Volume| volume.writers().all(|writer| writer.is_paused);
    let is_same = |(one, other): (&Volume, &Volume)| {
        one.writers().eq(other.writers())
            && other
                .users
                .iter()
                .all(|user| !user.writes || one.users.iter().any(|known| known.id == user.id))
    };
    before.iter().all(is_frozen) && before.iter().zip(after).all(is_same)
}

#[cfg(test)]
mod tests {
    use super::super::volume::Container;
    use super::*;

    fn used_by(users: &[(&str, &str)]) -> [Volume; 1] {
        let user = |(id, state): &(&str, &str)| Container {
            id: (*id).to_owned(),
            is_alive: *state != "exited",
            is_paused: *state == "paused",
            writes: true,
            ..Container::default()
        };
        [Volume { users: users.iter().map(user).collect(), ..Volume::default() }]
    }

    #[test]
    fn a_pass_only_counts_if_no_container_has_run() {
        let frozen = used_by(&[("a", "paused"), ("old", "exited")]);
        for (after, counts) in [
            (&[("a", "paused"), ("old", "exited")][..], true),
            (&[("a", "paused")], true),
            (&[("a", "running")], false),
            (&[("a", "exited")], false),
            (&[("a", "paused"), ("b", "running")], false),
            (&[("a", "paused"), ("b", "exited")], false),
        ] {
            assert_eq!(was_at_rest(&frozen, &used_by(after)), counts, "{after:?}");
        }
        let running = used_by(&[("a", "running")]);
        assert!(!was_at_rest(&running, &running));
    }
}
