//! Since when a run has seen each task running. A plan makes several comparisons, and none has to watch such a task again.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use skep_docker::SwarmSnapshot;

use super::locked;

/// The times are those of this computer, because the clocks of nodes may differ.
#[derive(Default)]
pub(super) struct Sightings(Mutex<BTreeMap<String, Instant>>);

impl Sightings {
    pub(super) fn note(&self, swarm: &SwarmSnapshot) {
        let mut seen = locked(&self.0);
        for task in swarm.tasks.iter().filter(|task| swarm.runs(task)) {
            seen.entry(task.id().to_owned()).or_insert_with(Instant::now);
        }
    }

    /// How long ago each task was first seen, by its ID.
    pub(super) fn ages(&self) -> BTreeMap<String, Duration> {
        locked(&self.0).iter().map(|(id, first)| (id.clone(), first.elapsed())).collect()
    }
}
