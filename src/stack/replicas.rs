//! The tasks of one service, grouped by the replica that they belong to.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::SignedDuration;
use serde_json::Value;

use super::compare::is_same_task;
use super::placement::eligible;
use super::plan::Observed;
use super::tasks::{
    duration, has_ended, has_health_check, is_down, is_global, is_job, node_name, should_run, state,
    takes_tasks, text, time,
};

/// Tasks that fail sooner than this after their start count as one series.
const SHORT_LIFE: SignedDuration = SignedDuration::from_secs(120);

/// With such a delay before each restart, a task that ends is meant to run periodically.
const PERIODIC: Duration = Duration::from_secs(30);

/// What a replica does with the newest specification, and the task that shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Replica {
    /// It has failed, and gets no new task.
    GivenUp,
    /// Its tasks fail again and again.
    Crashes,
    /// The scheduler finds no node.
    Unplaced,
    Starts,
    Runs,
    Finished,
}

pub(super) struct Replicas<'a> {
    pub(super) service: &'a Value,
    pub(super) observed: &'a Observed,
    /// All tasks, the oldest first.
    pub(super) tasks: Vec<&'a Value>,
    /// Those that count, by slot or node.
    pub(super) slots: BTreeMap<String, Vec<&'a Value>>,
    pub(super) wanted: usize,
}

impl<'a> Replicas<'a> {
    pub(super) fn of(service: &'a Value, observed: &'a Observed) -> Self {
        let (spec, mode) = (&service["Spec"], &service["Spec"]["Mode"]);
        let mut tasks: Vec<_> = observed.tasks_of(service).collect();
        tasks.sort_by_cached_key(|task| time(&task["CreatedAt"]));
        let mut nodes = eligible(spec, &observed.nodes);
        nodes.retain(|node| takes_tasks(node));
        let mut slots: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
        for task in tasks.iter().filter(|task| task["JobIteration"] == service["JobStatus"]["JobIteration"]) {
            if !is_global(spec) || nodes.iter().any(|node| node["ID"] == task["NodeID"]) {
                slots
                    .entry(task[if is_global(spec) { "NodeID" } else { "Slot" }].to_string())
                    .or_default()
                    .push(task);
            }
        }
        let replicas =
            mode["Replicated"]["Replicas"].as_u64().or(mode["ReplicatedJob"]["TotalCompletions"].as_u64());
        let wanted = match is_global(spec) {
            // A node that came after the job does not always run it.
            true if is_job(spec) && !slots.is_empty() => slots.len(),
            true => nodes.len(),
            false => replicas.unwrap_or(1) as usize,
        };
        Self { service, observed, tasks, slots, wanted }
    }

    /// The state of the last update. Empty if there was none.
    pub(super) fn update(&self) -> &'a str {
        text(&self.service["UpdateStatus"]["State"])
    }

    /// Whether a task was made after the last update began.
    pub(super) fn is_of_update(&self, task: &Value) -> bool {
        time(&task["CreatedAt"]) >= time(&self.service["UpdateStatus"]["StartedAt"])
    }

    /// Whether a task has the newest specification.
    pub(super) fn is_current(&self, task: &Value) -> bool {
        let spec = &self.service["Spec"];
        if let Some(current) = &self.observed.current {
            return current.contains(text(&task["ID"]));
        }
        // A task does not show its ports.
        let has_old_ports = self.update() == "paused"
            && !self.is_of_update(task)
            && spec["EndpointSpec"] != self.service["PreviousSpec"]["EndpointSpec"];
        !has_old_ports && is_same_task(&task["Spec"], &spec["TaskTemplate"])
    }

    /// The state of each replica that has the newest specification, the worst first.
    pub(super) fn states(&self) -> Vec<(Replica, &'a Value)> {
        let mut states: Vec<_> = self.slots.values().filter_map(|tasks| self.replica(tasks)).collect();
        // A swarm keeps the history of replicas that are no longer wanted.
        if states.iter().filter(|(state, _)| *state != Replica::GivenUp).count() >= self.wanted {
            states.retain(|(state, _)| *state != Replica::GivenUp);
        }
        states.sort_by_key(|(state, _)| *state);
        states
    }

    fn replica(&self, tasks: &[&'a Value]) -> Option<(Replica, &'a Value)> {
        let Some(at) = tasks.iter().rposition(|task| should_run(task) && self.is_current(task)) else {
            let last = tasks.last().filter(|last| has_ended(last) && self.is_current(last))?;
            // For a moment, a failed task has no successor.
            let goes_on = last["DesiredState"] == "running" && self.has_failed(last) && self.crashes(tasks);
            return if goes_on { Some((Replica::Crashes, last)) } else { self.ended(last) };
        };
        let (task, before) = (tasks[at], tasks[..at].last().copied());
        Some(match state(task) {
            "pending" if task["Status"]["Err"].is_string() && !self.observed.has_stopping_tasks() => {
                (Replica::Unplaced, task)
            }
            _ if self.crashes(&tasks[..=at]) => (Replica::Crashes, before?),
            _ if self.observed.runs(task) => (Replica::Runs, task),
            _ if self.is_periodic()
                && before.is_some_and(|before| self.has_succeeded(before) && self.is_current(before)) =>
            {
                (Replica::Finished, task)
            }
            _ => (
                Replica::Starts,
                before.filter(|before| self.has_failed(before) && self.is_current(before)).unwrap_or(task),
            ),
        })
    }

    fn ended(&self, last: &'a Value) -> Option<(Replica, &'a Value)> {
        let is_limited = self.policy()["Condition"] == "none"
            || self.policy()["MaxAttempts"].as_u64() > Some(0)
            || (self.may_end() && state(last) == "complete");
        match self.has_succeeded(last) {
            true => Some((Replica::Finished, last)),
            false => (is_limited && last["DesiredState"] == "shutdown").then_some((Replica::GivenUp, last)),
        }
    }

    /// Whether the two tasks before the last one failed, and the last one has not yet run for longer than they did.
    fn crashes(&self, tasks: &[&Value]) -> bool {
        let [.., first, second, last] = tasks else { return false };
        let life =
            |task: &Value, next: &Value| time(&next["CreatedAt"]).duration_since(time(&task["CreatedAt"]));
        let longest = life(first, second).max(life(second, last));
        // An engine reports 255 for the containers that a reboot has ended.
        let is_suspect =
            second["Status"]["ContainerStatus"]["ExitCode"] != 255 && state(second) != "rejected";
        let is_unproven = is_suspect
            && longest < SHORT_LIFE
            && self.age(last).is_some_and(|age| age < longest.unsigned_abs());
        [first, second].iter().all(|task| self.has_failed(task) && self.is_current(task))
            && (state(last) != "running" || is_unproven)
    }

    /// How long a task has had its state. None if the clocks differ too much to know.
    pub(super) fn age(&self, task: &Value) -> Option<Duration> {
        self.observed.at.duration_since(time(&task["Status"]["Timestamp"])).try_into().ok()
    }

    fn policy(&self) -> &Value {
        &self.service["Spec"]["TaskTemplate"]["RestartPolicy"]
    }

    fn is_periodic(&self) -> bool {
        duration(&self.policy()["Delay"]) >= Some(PERIODIC)
    }

    /// Whether a task that ends without an error gets no successor.
    pub(super) fn may_end(&self) -> bool {
        is_job(&self.service["Spec"]) || ["none", "on-failure"].contains(&text(&self.policy()["Condition"]))
    }

    fn has_succeeded(&self, task: &Value) -> bool {
        let is_meant = is_job(&self.service["Spec"])
            || (!has_health_check(task) && (self.may_end() || self.is_periodic()));
        state(task) == "complete" && is_meant
    }

    pub(super) fn has_failed(&self, task: &Value) -> bool {
        ["failed", "rejected", "complete"].contains(&state(task)) && !self.has_succeeded(task)
    }

    /// How many tasks of an earlier specification run.
    pub(super) fn old(&self) -> usize {
        self.slots
            .values()
            .flatten()
            .filter(|task| self.observed.runs(task) && !self.is_current(task))
            .count()
    }

    /// The nodes that went down with some of the tasks.
    pub(super) fn lost_nodes(&self, counts: impl Fn(&Value) -> bool) -> Vec<&'a str> {
        let tasks = self.tasks.iter().filter(|task| !has_ended(task) && counts(task));
        let nodes = tasks.filter_map(|task| self.observed.node_of(task)).filter(|node| is_down(node));
        nodes.map(node_name).collect::<BTreeSet<_>>().into_iter().collect()
    }
}
