//! What a watcher needs to know about a service beside its health: what has happened to it lately.

use jiff::{SignedDuration, Timestamp};
use skep_docker::{Rollback, Service, SwarmSnapshot, Task, UpdateState};

use super::health::Assessment;
use super::replicas::Replicas;
use super::tasks::cause;

/// Failures of a replica count for this long.
const LATELY: SignedDuration = SignedDuration::from_mins(10);

/// How long a busy swarm may take to begin a rollback.
const ROLLBACK_DELAY: SignedDuration = SignedDuration::from_mins(1);

/// A service at one moment, with its recent past.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Troubles {
    /// How it is.
    pub assessment: Assessment,
    /// How many tasks of an earlier specification run.
    pub old: usize,
    /// The nodes that went down with some of its tasks.
    pub lost_nodes: Vec<String>,
    /// How often its worst replica has failed in the last ten minutes, and why it did last.
    pub failures: Option<(usize, String)>,
    /// When the swarm took its last update back by itself, and why.
    pub rolled_back: Option<(Timestamp, String)>,
    /// Whether the swarm is updating it, or taking an update back.
    pub is_updating: bool,
    /// When it was last changed, or got a new task.
    pub changed: Timestamp,
}

impl Troubles {
    /// Those of one service.
    pub fn of(service: &Service, swarm: &SwarmSnapshot) -> Self {
        let replicas = Replicas::of(service, swarm);
        let newest = replicas.tasks.last().map(|task| task.created()).unwrap_or_default();
        Self {
            assessment: replicas.assess(),
            old: replicas.old(),
            lost_nodes: replicas.nodes_to_blame().into_iter().map(str::to_owned).collect(),
            failures: replicas.slots.values().filter_map(|tasks| failures(&replicas, tasks)).max(),
            rolled_back: cause_of_rollback(&replicas).map(|why| (service.updated(), why)),
            is_updating: replicas.is_updating(),
            changed: newest.max(service.updated()),
        }
    }
}

/// Why the swarm has taken the last update back. None if it has not, or if somebody asked for it.
fn cause_of_rollback(replicas: &Replicas<'_>) -> Option<String> {
    let service = replicas.service;
    let delay = match service.rollback()? {
        // A rollback by hand begins as a new update, so the tasks that failed before it do not count.
        Rollback::Done => SignedDuration::ZERO,
        Rollback::DoneAsUpdate => ROLLBACK_DELAY,
        Rollback::Possible if service.update() == UpdateState::None => ROLLBACK_DELAY,
        Rollback::Possible | Rollback::Underway | Rollback::Paused => return None,
    };
    let began = service.update_began().unwrap_or_default();
    let mut given_up = replicas.tasks.iter().copied().rev().filter(|task| !replicas.is_current(task));
    let is_cause = |task: &&Task| replicas.has_failed(task) && began.duration_since(task.since()) <= delay;
    // The swarm also goes back if a new task is stopped, as when its node is silent for a moment.
    let was_stopped = |task: &Task| service.update_began().is_some_and(|began| task.created() >= began);
    // The rollback itself cancels the starts that are under way.
    match given_up.clone().filter(is_cause).find(|task| !task.error_has("context canceled")) {
        Some(task) => Some(cause(task)),
        None => given_up
            .any(|task| is_cause(&task) || was_stopped(task))
            .then(|| "a new task ended early".to_owned()),
    }
}

fn failures(replicas: &Replicas<'_>, tasks: &[&Task]) -> Option<(usize, String)> {
    let is_recent = |task: &Task| replicas.swarm.at.duration_since(task.since()) < LATELY;
    let counts = |task: &Task| replicas.has_failed(task) && replicas.is_current(task) && is_recent(task);
    // A new node rejects tasks until it has their image.
    let has_image = tasks.iter().any(|task| replicas.is_current(task) && replicas.swarm.runs(task));
    let is_over = |task: &Task| has_image && task.lacks_image();
    let failed: Vec<_> = tasks.iter().filter(|task| counts(task) && !is_over(task)).collect();
    Some((failed.len(), cause(failed.last()?)))
}
