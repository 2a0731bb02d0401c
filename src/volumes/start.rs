//! Judges whether a service has come back after its volume was moved or restored.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use crate::inventory::model::NodeName;
use crate::stack::plan::Observed;
use crate::stack::tasks::{cause, has_ended, inventory_name, should_run, state, text};

/// How long a task must run before it counts. A database that refuses its files ends sooner.
const STEADY: Duration = Duration::from_secs(5);
/// How many new tasks may end before the service counts as failed.
const FAILURES: usize = 3;

/// How far a service is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Start {
    /// It runs, and is healthy if it has a health check.
    Runs,
    /// It does not run yet, for this reason.
    Waits(String),
    /// Its restart policy keeps the swarm from replacing the task that was stopped.
    NeedsRestart,
    /// Its tasks keep ending, for this reason.
    Fails(String),
}

/// Follows one service on one node.
#[derive(Debug)]
pub struct StartWatch<'a> {
    service: &'a str,
    node: &'a NodeName,
    /// The tasks that had ended at the first look.
    earlier: Option<BTreeSet<String>>,
    /// The task that runs, and since when.
    running: Option<(String, Duration)>,
    was_restarted: bool,
}

impl<'a> StartWatch<'a> {
    /// A watch that has not looked yet.
    pub fn new(service: &'a str, node: &'a NodeName) -> Self {
        Self { service, node, earlier: None, running: None, was_restarted: false }
    }

    /// Judges the swarm as it is after `elapsed`.
    pub fn look(&mut self, observed: &Observed, elapsed: Duration) -> Start {
        let tasks: Vec<_> =
            observed.service(self.service).iter().flat_map(|it| observed.tasks_of(it)).collect();
        let id = |task: &Value| text(&task["ID"]).to_owned();
        let is_over = |task: &&&Value| has_ended(task) || !should_run(task);
        let earlier =
            self.earlier.get_or_insert_with(|| tasks.iter().filter(is_over).map(|it| id(it)).collect());
        let is_there = |task: &Value| observed.node_of(task).and_then(inventory_name) == Some(&self.node.0);
        let failed: Vec<_> =
            tasks.iter().filter(|task| has_ended(task) && !earlier.contains(&id(task))).collect();
        let current = tasks.iter().filter(|task| should_run(task) && !has_ended(task));
        match current.max_by_key(|task| (is_there(task), observed.runs(task))) {
            Some(task) if is_there(task) && observed.runs(task) => {
                self.running.take_if(|(known, _)| *known != id(task));
                let (_, since) = self.running.get_or_insert((id(task), elapsed));
                if elapsed >= *since + STEADY { Start::Runs } else { Start::Waits("started".to_owned()) }
            }
            _ if failed.len() >= FAILURES => Start::Fails(cause(failed[0])),
            Some(task) => Start::Waits(state(task).to_owned()),
            None if elapsed < STEADY => Start::Waits("no task".to_owned()),
            None if !std::mem::replace(&mut self.was_restarted, true) => Start::NeedsRestart,
            None => {
                failed.first().map_or(Start::Waits("no task".to_owned()), |task| Start::Fails(cause(task)))
            }
        }
    }
}
