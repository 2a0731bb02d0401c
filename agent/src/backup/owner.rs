//! Which machine may write to a repository, and which of its snapshots count.
//!
//! A repository has the name of a node, and several machines may have had that name. A machine that takes a repository over
//! stores a claim in it. Claims are numbered, so no clock decides between them.

use serde_json::Value;
use skep_docker::text;

use super::places::{MACHINE_TAG, volume_tag};
use super::{Snapshot, State};

/// This, a number, a colon and a machine are the tag of a claim.
const CLAIM_TAG: &str = "owner=";

/// A snapshot, as a repository lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tagged {
    /// Its ID.
    pub id: String,
    /// Its tags.
    pub tags: Vec<String>,
}

impl Tagged {
    /// Reads the output of `restic snapshots --json`.
    pub fn all(list: &Value) -> Vec<Self> {
        let read = |one: &Value| Self {
            id: text(&one["id"]).to_owned(),
            tags: one["tags"].as_array().into_iter().flatten().map(|tag| text(tag).to_owned()).collect(),
        };
        list.as_array().into_iter().flatten().map(read).collect()
    }

    /// Whether it has this tag.
    pub fn has(&self, tag: &str) -> bool {
        self.tags.iter().any(|own| own == tag)
    }

    pub(super) fn value(&self, key: &str) -> Option<&str> {
        self.tags.iter().find_map(|tag| tag.strip_prefix(key))
    }

    /// Whether this machine has made it.
    pub fn is_by(&self, machine: &str) -> bool {
        self.value(MACHINE_TAG) == Some(machine)
    }
}

/// The newest claim in a repository.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    number: u64,
    /// The machine. Empty if the node was removed.
    pub machine: String,
    /// The snapshot of the claim. It has the state of that moment.
    pub snapshot: String,
}

impl Owner {
    /// None if only one machine has had the repository.
    pub fn of(snapshots: &[Tagged]) -> Option<Self> {
        let claim = |one: &Tagged| {
            let (number, machine) = one.value(CLAIM_TAG)?.split_once(':')?;
            Some(Self { number: number.parse().ok()?, machine: machine.to_owned(), snapshot: one.id.clone() })
        };
        snapshots.iter().filter_map(claim).max()
    }

    /// Whether a machine may write to a repository with these snapshots.
    pub fn allows(snapshots: &[Tagged], machine: &str) -> bool {
        Self::of(snapshots).is_none_or(|owner| owner.machine == machine)
    }

    /// The tag with which a machine takes over a repository with these snapshots.
    pub fn claim(snapshots: &[Tagged], machine: &str) -> String {
        format!("{CLAIM_TAG}{}:{machine}", Self::of(snapshots).map_or(1, |owner| owner.number + 1))
    }
}

impl State {
    /// The snapshots of a volume that are backups of this node. An older skep does not read claims, and may have added
    /// others after its machine was replaced.
    pub fn backups_among<'t>(&self, snapshots: &'t [Tagged], volume: &str) -> Vec<&'t Tagged> {
        let (owner, tag) = (Owner::of(snapshots), volume_tag(volume));
        let noted =
            || self.volumes.get(volume).into_iter().flat_map(|it| it.history.iter().chain(&it.backup));
        let counts = |one: &&Tagged| {
            owner.as_ref().is_none_or(|owner| owner.machine == self.machine && one.is_by(&self.machine))
                || noted().any(|noted| one.id.starts_with(&noted.id))
        };
        snapshots.iter().filter(|one| one.has(&tag)).filter(counts).collect()
    }

    /// Notes all backups that count so far, so that they still do after a claim.
    #[must_use]
    pub fn with_all_backups(mut self, snapshots: &[Tagged]) -> Self {
        for volume in Vec::from_iter(self.volumes.keys().cloned()) {
            let (all, history) = (self.backups_among(snapshots, &volume), &mut self.entry(&volume).history);
            let unnoted = all.into_iter().filter(|one| history.iter().all(|it| !one.id.starts_with(&it.id)));
            let unnoted =
                Vec::from_iter(unnoted.map(|one| Snapshot { id: one.id.clone(), ..Snapshot::default() }));
            history.splice(..0, unnoted);
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snapshot(id: &str, tags: &str) -> Tagged {
        Tagged { id: id.to_owned(), tags: tags.split(',').map(str::to_owned).collect() }
    }

    #[test]
    fn what_a_replaced_machine_writes_does_not_count() {
        let mut all = vec![snapshot("before", "volume=db"), snapshot("other", "volume=db2")];
        let mut state = State::default();
        state.entry("db");
        assert!(Owner::allows(&all, "old"));
        let state = State { machine: "new".to_owned(), ..state.with_all_backups(&all) };
        all.push(snapshot("claim", &Owner::claim(&all, "new")));
        all.extend([
            snapshot("late", "volume=db"),
            snapshot("racing", "volume=db,machine=old"),
            snapshot("own", "volume=db,machine=new"),
        ]);
        let ids =
            |all: &[Tagged]| Vec::from_iter(state.backups_among(all, "db").iter().map(|it| it.id.clone()));
        assert_eq!(ids(&all), ["before", "own"]);
        assert_eq!(["old", "new"].map(|machine| Owner::allows(&all, machine)), [false, true]);
        all.insert(0, snapshot("removal", &Owner::claim(&all, "")));
        assert!(!Owner::allows(&all, "new"));
    }
}
