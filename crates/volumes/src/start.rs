//! Judges whether a service has come back after its volume was moved or restored.

use std::time::Duration;

use skep_docker::{SwarmSnapshot, Task};
use skep_inventory::model::NodeName;
use skep_stack::converge::{ServiceWatcher, State};
use skep_stack::health::Assessment;

/// How long the swarm may take to make a new task.
const REACTION: Duration = Duration::from_secs(5);

/// How far a service is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Start {
    /// It runs, and is healthy if it has a health check.
    Runs,
    /// It does not run yet, for this reason.
    Waits(String),
    /// Its restart policy keeps the swarm from replacing the task that was stopped, or delays that for long.
    NeedsRestart,
    /// Its tasks keep ending, for this reason.
    Fails(String),
}

/// Follows one service on one node.
#[derive(Debug)]
pub struct StartWatch<'a> {
    service: &'a str,
    node: &'a NodeName,
    watcher: ServiceWatcher,
    was_restarted: bool,
}

impl<'a> StartWatch<'a> {
    /// A watch that has not looked yet.
    pub fn new(service: &'a str, node: &'a NodeName) -> Self {
        Self { service, node, watcher: ServiceWatcher::default(), was_restarted: false }
    }

    /// Judges the swarm as it is after `elapsed`.
    pub fn look(&mut self, swarm: &SwarmSnapshot, elapsed: Duration) -> Start {
        let no_task = Start::Waits("no task".to_owned());
        let Some(service) = swarm.service(self.service) else { return no_task };
        let mut tasks = swarm.tasks_of(service).filter(|task| task.should_run()).peekable();
        if !self.was_restarted && tasks.peek().is_none() {
            self.was_restarted = elapsed >= REACTION;
            return if self.was_restarted { Start::NeedsRestart } else { no_task };
        }

        if !self.was_restarted && Assessment::of(service, swarm).is_abandoned() {
            self.was_restarted = true;
            return Start::NeedsRestart;
        }

        let spec = service.spec();
        if !self.watcher.is_for(spec) {
            self.watcher = ServiceWatcher::for_new_tasks(spec.clone());
        }
        let is_there = |task: &Task| {
            swarm.member_of(task).is_some_and(|node| node.inventory_name() == Some(&self.node.0))
        };
        let tasks = Vec::from_iter(tasks);
        match self.watcher.look(service, swarm, elapsed) {
            State::Failed { cause, .. } => Start::Fails(cause),
            State::Underway(health) => Start::Waits(health.reason),
            // Between two rejected tasks, a stopped update has none that speaks against it.
            State::Resumable if !tasks.iter().any(|task| swarm.runs(task)) => no_task,
            // A service that has finished has no task left.
            _ if tasks.is_empty() || tasks.iter().any(|task| is_there(task)) => Start::Runs,
            _ => Start::Waits("it runs on another node".to_owned()),
        }
    }
}
