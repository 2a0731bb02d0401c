//! The state of a swarm, as a manager reports it.

use std::collections::BTreeSet;

use serde_json::Value;
use skep_docker::{Node, Service, Task};

use super::tasks::{has_ended, is_down, name, should_run, state};

/// The state of a swarm at one moment.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// All services.
    pub services: Vec<Value>,
    /// Their tasks, also some that have ended.
    pub tasks: Vec<Value>,
    /// The IDs of the tasks that have the newest specification, if the manager was asked for them.
    pub current: Option<BTreeSet<String>>,
    /// All networks of the swarm, and those of the nodes that services use.
    pub networks: Vec<Value>,
    /// All configs.
    pub configs: Vec<Value>,
    /// All secrets, without their content.
    pub secrets: Vec<Value>,
    /// All nodes.
    pub nodes: Vec<Value>,
    /// When this was read, by the clock of this computer.
    pub at: jiff::Timestamp,
}

impl Observed {
    /// The service with this full name.
    pub fn service(&self, wanted: &str) -> Option<&Value> {
        self.services.iter().find(|service| name(service) == wanted)
    }

    /// The tasks of a service.
    pub fn tasks_of<'a>(&'a self, service: &'a Value) -> impl Iterator<Item = &'a Value> {
        self.tasks.iter().filter(|task| Service(service).has(Task(task)))
    }

    /// The node of a task, if it has one.
    pub fn node_of(&self, task: &Value) -> Option<&Value> {
        self.nodes.iter().find(|node| Task(task).is_on(Node(node)))
    }

    /// Whether a task runs or may still start. The swarm keeps the last state of tasks whose node is down.
    pub fn is_alive(&self, task: &Value) -> bool {
        !has_ended(task) && state(task) != "pending" && self.node_of(task).is_some_and(|node| !is_down(node))
    }

    /// Whether a task runs.
    pub fn runs(&self, task: &Value) -> bool {
        state(task) == "running" && self.is_alive(task)
    }

    /// Whether any task is about to give up its ports and its memory.
    pub(super) fn has_stopping_tasks(&self) -> bool {
        self.tasks.iter().any(|task| !should_run(task) && self.runs(task))
    }
}
