//! Watches services until they run or have failed.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::Manager;
use crate::engine::{Error, query};
use crate::resource::Progress;
use crate::stack::converge::{ServiceWatcher, State};
use crate::stack::convert::NAMESPACE;

/// The state of a stack and of all nodes at one moment.
pub(super) struct Seen {
    services: Vec<Value>,
    tasks: Vec<Value>,
    /// The IDs of tasks that have the newest specification of their service.
    current: Vec<String>,
    nodes: Vec<Value>,
}

/// How far a service is.
pub(super) enum Outcome {
    /// It does not run yet. Contains the progress if that has changed.
    Underway(Option<Progress>),
    /// It runs, or its job is complete.
    Done(String),
    /// It does not run. [`Followed::look`] returns the ID of a task in `log`, and the caller replaces it with the lines
    /// of that task.
    Failed { cause: String, log: Vec<String> },
}

/// A service that skep watches.
pub(super) struct Followed {
    id: String,
    name: String,
    follower: ServiceWatcher,
    begun: Instant,
    limit: Duration,
    reported: Option<Progress>,
}

impl Followed {
    /// Watches a service. `stored` is the service as the engine has it after the change.
    pub(super) fn new(stored: Value, restarts: bool, limit: Duration) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let follower = ServiceWatcher::new(stored["Spec"].clone(), restarts);
        Self {
            id: text(&stored["ID"]),
            name: text(&stored["Spec"]["Name"]),
            follower,
            begun: Instant::now(),
            limit,
            reported: None,
        }
    }

    /// The same for a service that is rolled back.
    pub(super) fn back(stored: Value, limit: Duration) -> Self {
        let mut followed = Self::new(stored, true, limit);
        followed.follower = followed.follower.going_back();
        followed
    }

    pub(super) fn name(&self) -> String {
        self.name.clone()
    }

    pub(super) fn spent(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Whether its time limit is over.
    pub(super) fn is_late(&self) -> bool {
        self.spent() > self.limit
    }

    pub(super) fn look(&mut self, seen: &Seen, now: Duration) -> Outcome {
        let Some(service) = seen.services.iter().find(|service| service["ID"] == self.id.as_str()) else {
            return Outcome::Failed { cause: "somebody has removed the service".to_owned(), log: Vec::new() };
        };
        let mut tasks: Vec<&Value> =
            seen.tasks.iter().filter(|task| task["ServiceID"] == self.id.as_str()).collect();
        tasks.sort_by_key(|task| task["CreatedAt"].as_str().unwrap_or_default());
        let is_current = |task: &&&Value| {
            task["ID"].as_str().is_some_and(|id| seen.current.iter().any(|current| current == id))
        };
        let current: Vec<&Value> = tasks.iter().filter(is_current).copied().collect();
        let old: Vec<&Value> = tasks.iter().filter(|task| !is_current(task)).copied().collect();
        match self.follower.look(service, &current, &old, &seen.nodes, now) {
            State::Done(how) => Outcome::Done(how),
            State::Failed { cause, task } => Outcome::Failed { cause, log: task.into_iter().collect() },
            State::Underway { running, wanted, text } if self.is_late() => {
                let text = if text.is_empty() { String::new() } else { format!(": {text}") };
                let cause = format!("{running} of {wanted} tasks run after {:?}{text}", self.limit);
                Outcome::Failed { cause, log: Vec::new() }
            }
            State::Underway { running, wanted, text } => {
                let progress = Progress { text, done: running, total: wanted };
                let is_new = self.reported.as_ref() != Some(&progress);
                self.reported = Some(progress.clone());
                Outcome::Underway(is_new.then_some(progress))
            }
        }
    }
}

impl Manager {
    /// Looks at the services and tasks of a stack or of the whole swarm, and at all nodes.
    pub(super) async fn look(&self, stack: Option<&str>) -> Result<Seen, Error> {
        let mut filters = serde_json::json!({});
        if let Some(stack) = stack {
            filters["label"] = vec![format!("{NAMESPACE}={stack}")].into();
        }
        let path = |kind: &str, filters: &Value| format!("/{kind}?filters={}", query(&filters.to_string()));
        let services = self.list("list the services", &path("services", &filters)).await?;
        let tasks = self.list("list the tasks", &path("tasks", &filters)).await?;
        filters["_up-to-date"] = vec!["true"].into();
        let current = self.list("list the tasks", &path("tasks", &filters)).await?;
        let id = |task: &Value| task["ID"].as_str().map(str::to_owned);
        Ok(Seen {
            services,
            tasks,
            current: current.iter().filter_map(id).collect(),
            nodes: self.list("list the nodes", "/nodes").await?,
        })
    }
}
