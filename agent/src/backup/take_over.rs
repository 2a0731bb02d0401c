//! The state of a machine that gets a repository: as a new machine, under a new name, or at a new target.

use super::{Entry, Presence, State, unreadable};

impl State {
    /// The state for a node that begins to use a repository with this state. `own` is what the node knew before.
    #[must_use]
    pub fn taken_over(mut self, own: Option<&Self>) -> Self {
        // A board may have died before its first backup of a new generation, and its disk may still have the files.
        let has_begun = |entry: &Entry| entry.generation > 0 && entry.presence.is_copied();
        self.volumes.retain(|_, it| it.backup.is_some() || it.presence == Presence::Skipped || has_begun(it));
        for entry in self.volumes.values_mut() {
            let presence = if entry.presence.is_copied() { Presence::Awaited } else { entry.presence };
            let incomplete = unreadable::in_entry(entry).and(entry.failure.clone());
            (entry.presence, entry.failure, entry.is_found) = (presence, incomplete, false);
        }
        for (name, had) in own.into_iter().flat_map(|own| &own.volumes) {
            if self.volumes.contains_key(name) || (had.generation > 0 && had.presence.is_copied()) {
                let entry = self.entry(name);
                (entry.presence, entry.generation) = (had.presence, had.generation);
            }
        }
        Self { failure: None, check_failure: None, night: None, ..self }
    }

    /// Notes which awaited volumes the machine has files in, each with the ID of its folder. If that is the folder of the
    /// backups, the user has carried its disk over.
    pub fn find(&mut self, found: Vec<(String, Option<String>)>) {
        for (name, copy) in found {
            let entry = self.entry(&name);
            entry.is_found = copy.is_none() || copy != entry.copy;
            if !entry.is_found {
                (entry.presence, entry.failure) = (Presence::Restored, None);
            }
        }
        self.volumes.retain(|_, it| it.presence != Presence::Awaited || it.backup.is_some() || it.is_found);
    }

    /// The state of a node that was called `old`, and is called `new` now.
    #[must_use]
    pub fn renamed(mut self, old: &str, new: &str) -> Self {
        let backups =
            self.volumes.values_mut().flat_map(|entry| entry.backup.iter_mut().chain(&mut entry.history));
        for snapshot in backups.chain(&mut self.swarm) {
            snapshot.node = Some(snapshot.node.take().unwrap_or(old.to_owned())).filter(|node| node != new);
        }
        for real in self.real.values_mut().filter(|real| real.node == old) {
            real.node = new.to_owned();
        }
        self.earlier.retain(|name| name != new);
        self.earlier.push(old.to_owned());
        Self { damage: None, check_failure: None, ..self }
    }

    /// Keeps the backups of the node that had this name before. Those of a newer generation outrank the own files.
    #[must_use]
    pub fn with_backups_of(mut self, stored: Self) -> Self {
        for (name, mut other) in stored.volumes.into_iter().filter(|(_, entry)| entry.backup.is_some()) {
            let own = self.volumes.remove(&name);
            let rank = |entry: &Entry| entry.backup.as_ref().map(|last| (last.generation, last.time));
            let mut kept = match own {
                Some(own) if own.presence.is_copied() && own.generation >= other.generation => own,
                Some(own) if !own.presence.is_copied() && rank(&own) >= rank(&other) => own,
                own => {
                    let is_found = own.as_ref().is_some_and(|own| own.presence.is_copied());
                    let presence = if is_found { Presence::Awaited } else { Presence::Gone };
                    Entry { presence, is_found, ..std::mem::replace(&mut other, own.unwrap_or_default()) }
                }
            };
            other.history.retain(|one| kept.history.iter().all(|own| own.id != one.id));
            kept.history.splice(..0, other.history);
            if rank(&kept).is_none() {
                (kept.backup, kept.copy) = (other.backup, None);
            }
            self.volumes.insert(name, kept);
        }
        self.swarm = self.swarm.into_iter().chain(stored.swarm).max_by_key(|backup| backup.time);
        for (name, real) in stored.real {
            if self.real.get(&name).is_none_or(|own| own.time < real.time) {
                self.real.insert(name, real);
            }
        }
        self.earlier
            .extend(Vec::from_iter(stored.earlier.into_iter().filter(|it| !self.earlier.contains(it))));
        self
    }

    /// The state of a machine that had another name, and takes the place of the machine with the state `stored`. It awaits
    /// the volumes of that one, as a new machine does.
    #[must_use]
    pub fn in_place_of(self, stored: Self) -> Self {
        let mut awaited = stored.clone().taken_over(None).volumes;
        awaited.retain(|name, theirs| {
            let has_newer = |own: &Entry| own.presence.is_copied() && own.generation > theirs.generation;
            theirs.presence != Presence::Gone && !self.volumes.get(name).is_some_and(has_newer)
        });
        let mut state = self.with_backups_of(stored);
        for (name, theirs) in awaited {
            let entry = state.entry(&name);
            *entry = Entry { history: std::mem::take(&mut entry.history), ..theirs };
        }
        state
    }

    /// What stays in the repository of an earlier name. A machine that gets this name must not await these volumes.
    #[must_use]
    pub fn left(&self) -> Self {
        let mut left = Self { real: Default::default(), ..self.clone() };
        self.volumes.keys().for_each(|volume| left.lose(volume));
        left
    }
}

#[cfg(test)]
mod tests {
    use super::Presence::*;
    use super::*;

    const SAMPLE: &str = include_str!("../../../tests/fixtures/volumes/state-v1.json");

    fn presences(state: &State) -> Vec<(&str, Presence)> {
        state.volumes.iter().map(|(name, entry)| (name.as_str(), entry.presence)).collect()
    }

    #[test]
    fn a_new_machine_awaits_what_the_old_one_had() {
        let old = State::parse(SAMPLE.as_bytes()).unwrap();
        let new = old.clone().taken_over(None);
        assert_eq!(
            presences(&new),
            [("shares/media", Awaited), ("web_cache", Skipped), ("web_db", Awaited), ("web_old", Gone)]
        );
        let same = old.clone().taken_over(Some(&old));
        assert_eq!(
            presences(&same),
            [("shares/media", Here), ("web_cache", Skipped), ("web_db", Here), ("web_old", Gone)]
        );
    }

    #[test]
    fn a_machine_that_had_another_name_awaits_it_too_and_keeps_its_own() {
        let mut old = State::parse(SAMPLE.as_bytes()).unwrap();
        old.swarm = Some(Default::default());
        let mut own = State::default();
        own.entry("own");
        own.entry("web_db");
        let new = own.clone().renamed("n4", "n2").in_place_of(old.clone());
        assert_eq!(presences(&new)[0], ("own", Here));
        assert_eq!(presences(&new)[1..], presences(&old.clone().taken_over(None)));
        assert_eq!(new.swarm, old.swarm);
        own.begin("web_db", 7, "n4");
        assert_eq!(own.renamed("n4", "n2").in_place_of(old).volumes["web_db"].presence, Here);
    }

    #[test]
    fn a_renamed_node_knows_where_its_backups_are() {
        let place =
            |state: &State| (state.volumes["web_db"].backup.clone().unwrap().node, state.earlier.clone());
        let renamed = State::parse(SAMPLE.as_bytes()).unwrap().renamed("n2", "db");
        assert_eq!(place(&renamed), (Some("n2".to_owned()), vec!["n2".to_owned()]));
        assert_eq!(place(&renamed.renamed("db", "n2")), (None, vec!["db".to_owned()]));
    }
}
