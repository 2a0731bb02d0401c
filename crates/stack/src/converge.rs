//! Decides when waiting for a service is over, from its [health](super::health) at several moments.
//!
//! The swarm restarts the failed tasks of a new service for ever, and it forgets old tasks. So skep counts the failures
//! here.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_docker::{Rollback, Service, Spec, SwarmSnapshot, Task};

use super::health::{Condition, MONITOR, Progress, ServiceHealth, went_down};
use super::replicas::{Replica, Replicas};
use super::tasks::cause;

/// A service has failed after this many failures of one replica.
const TRIES: usize = 3;

/// How long the scheduler may take to find a node, after the old tasks have stopped.
const SCHEDULING: Duration = Duration::from_secs(10);

/// The state of a watched service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    /// The wait goes on. Only the replicas with the newest specification count as running here.
    Underway(ServiceHealth),
    /// Its update was stopped, but its new tasks run. If they did not, going on would cost more of the old ones.
    Resumable,
    /// The service runs, or its job is complete. Contains the number of tasks as text.
    Done(String),
    /// It has failed.
    Failed {
        /// The reason.
        cause: String,
        /// The ID of a failed task whose log may explain more.
        task: Option<String>,
    },
}

/// What this run has done with the service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Sent {
    /// Nothing: it has the right specification already.
    #[default]
    Nothing,
    /// A change that keeps its tasks.
    Settings,
    /// A change that starts tasks, which have to run for some time.
    NewTasks,
}

/// Watches one service.
#[derive(Debug, Clone, Default)]
pub struct ServiceWatcher {
    /// The specification as the engine stored it.
    spec: Spec,
    sent: Sent,
    /// Whether its tasks have to run for some time before they count.
    must_last: bool,
    /// Whether another service waits for its end.
    pub must_finish: bool,
    /// The IDs of the running tasks, and since when they are the same.
    stable: (BTreeSet<String>, Duration),
    /// The IDs of the tasks that had ended at the first look.
    history: Option<BTreeSet<String>>,
    /// The IDs of the tasks that have failed since, by their slot.
    failed: BTreeMap<String, BTreeSet<String>>,
    /// Since when the scheduler finds no node, or a rollback does not get on.
    stuck: Option<Duration>,
}

impl ServiceWatcher {
    /// Watches a service. `spec` is its specification as the engine stored it.
    pub fn new(spec: Spec, sent: Sent) -> Self {
        Self { spec, sent, must_last: sent == Sent::NewTasks, ..Self::default() }
    }

    /// Watches a service that gets new tasks without an update, because a label of a node has changed.
    pub fn for_new_tasks(spec: Spec) -> Self {
        Self { must_last: true, ..Self::new(spec, Sent::Nothing) }
    }

    /// Whether it watches this specification.
    pub fn is_for(&self, spec: &Spec) -> bool {
        self.spec == *spec
    }

    /// Returns the state of the service. `now` is the time since the wait began.
    pub fn look(&mut self, service: &Service, swarm: &SwarmSnapshot, now: Duration) -> State {
        let replicas = Replicas::of(service, swarm);
        let health = ServiceHealth { running: replicas.up_to_date(), ..replicas.assess().health };
        if !self.is_for(replicas.service.spec()) {
            // For a moment, the task of a rollback may wait for the port of the one that has failed.
            let is_failing = health.condition > Condition::Starting;
            self.stuck = is_failing.then(|| self.stuck.unwrap_or(now));
            let is_stuck = self.stuck.is_some_and(|since| now >= since + SCHEDULING);
            if replicas.service.rollback() == Some(Rollback::Underway) && !is_stuck {
                let reason = "the update failed; going back".to_owned();
                return State::Underway(ServiceHealth { reason, ..health });
            }
            return taken_back(&replicas);
        }
        if let Some(health) = crate::on_purpose::health(service, swarm) {
            return if health.is_well() { State::Done(health.reason) } else { State::Underway(health) };
        }
        let states = replicas.states();
        let is_stable = self.is_stable(&states, now);
        let is_stopped = health.condition == Condition::Stopped;
        if self.gives_up(&replicas, &states, now) || (is_stopped && self.sent != Sent::Nothing) {
            let has_no_node = matches!(states.first(), Some((Replica::Unplaced, _)));
            let task = if has_no_node { None } else { replicas.failed_in_update() };
            let is_explained = health.condition > Condition::Starting;
            return match task {
                Some(failed_task) if !is_explained => failed(cause(failed_task), task),
                _ => failed(health.reason, task),
            };
        }
        let waits =
            |reason: &str| State::Underway(ServiceHealth { reason: reason.to_owned(), ..health.clone() });
        match health.condition {
            Condition::Stopped if is_stable && new_tasks_run(&replicas, &states) => State::Resumable,
            Condition::Running if health.wanted > 0 && self.must_finish && replicas.may_end() => {
                waits("waiting for its end")
            }
            Condition::Running if health.wanted > 0 && self.must_last && !is_stable => {
                waits(&Progress::YoungTasks.to_string())
            }
            Condition::Running | Condition::Finished => {
                State::Done(health.summary() + &went_down(&replicas.nodes_to_blame()))
            }
            _ => State::Underway(health),
        }
    }

    fn is_stable(&mut self, states: &[(Replica, &Task)], now: Duration) -> bool {
        let running =
            states.iter().filter(|(state, _)| *state == Replica::Runs).map(|(_, task)| id(task)).collect();
        if running != self.stable.0 {
            self.stable = (running, now);
        }
        now.saturating_sub(self.stable.1) >= self.spec.monitor().unwrap_or(MONITOR)
    }

    /// Failures from before the wait do not count, because their cause may be gone.
    fn gives_up(&mut self, replicas: &Replicas<'_>, states: &[(Replica, &Task)], now: Duration) -> bool {
        let history = self.history.get_or_insert_with(|| {
            replicas.tasks.iter().copied().filter(|task| task.has_ended()).map(id).collect()
        });
        for (slot, tasks) in &replicas.slots {
            let failed =
                tasks.iter().copied().filter(|task| replicas.has_failed(task) && replicas.is_current(task));
            self.failed
                .entry(slot.clone())
                .or_default()
                .extend(failed.map(id).filter(|id| !history.contains(id)));
        }
        let any = |wanted| states.iter().any(|(state, _)| *state == wanted);
        self.stuck = any(Replica::Unplaced).then(|| self.stuck.unwrap_or(now));
        any(Replica::GivenUp)
            || next_try_is_far(replicas, states)
            || self.failed.values().any(|failed| failed.len() >= TRIES)
            || self.stuck.is_some_and(|since| now >= since + SCHEDULING)
    }
}

/// Whether a task has failed, and its successor waits longer than a user would.
fn next_try_is_far(replicas: &Replicas<'_>, states: &[(Replica, &Task)]) -> bool {
    const FAR: Duration = Duration::from_secs(600);
    let has_failed = |(_, task): &(Replica, &Task)| replicas.has_failed(task);
    // An update may still be rolled back.
    if replicas.is_updating() || replicas.service.spec().template().restart_delay() < Some(FAR) {
        return false;
    }
    states.iter().any(has_failed) && replicas.tasks.iter().any(|task| task.is_delayed())
}

/// Whether no new task speaks against going on with an update. Between two rejected tasks, a replica has no state.
fn new_tasks_run(replicas: &Replicas<'_>, states: &[(Replica, &Task)]) -> bool {
    if states.is_empty() {
        return replicas.failed_in_update().is_none();
    }
    states.iter().all(|(state, _)| *state >= Replica::Runs)
}

/// The state of a service that no longer has the watched specification.
fn taken_back(replicas: &Replicas<'_>) -> State {
    let what = match replicas.service.rollback() {
        Some(Rollback::Done | Rollback::DoneAsUpdate) => {
            "the update failed, and the swarm has gone back to the old version"
        }
        Some(Rollback::Underway | Rollback::Paused) => {
            "the update failed, and the swarm could not go back to the old version"
        }
        _ => return failed("somebody else has deployed another version in the meantime".to_owned(), None),
    };
    let task = replicas.failed_in_update();
    failed(task.map_or_else(|| what.to_owned(), |task| format!("{what}: {}", cause(task))), task)
}

fn failed(cause: String, task: Option<&Task>) -> State {
    State::Failed { cause, task: task.map(id) }
}

fn id(task: &Task) -> String {
    task.id().to_owned()
}

#[cfg(test)]
mod tests;
