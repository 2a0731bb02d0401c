//! Whether a service runs as its specification says. Deploys, `stack ls` and `status` all ask here.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_base::words::{count, list};
use skep_docker::{Node, Spec, Task};
use skep_plan::cluster::{AVAILABILITY_LABEL, Finding};

use super::pins;
use super::placement::{Unfit, eligible, unfit};
use super::plan::{Observed, advice};
use super::replicas::{NEXT_TRY, Replica, Replicas};
use super::tasks::cause;

/// How long a task must run before it counts, unless a deploy follows `update_config.monitor`.
pub(super) const MONITOR: Duration = Duration::from_secs(5);

/// A part of the reason if only a restart gets the task a node. `ServiceHealth` is public, so it has no field for this.
const FORGOTTEN: &str = "a node is back, but the swarm does not try to place its task again";
/// The part of a reason before the command that gives the task a node.
const UNTIL: &str = "takes no tasks until ";

/// What an engine says if a task binds a path that its node lacks.
const NO_PATH: &str = "bind source path does not exist";

/// What a service waits for during that time.
pub(super) const CHECKING: &str = "checking that it keeps running";

/// How a service is, from good to bad.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// Its tasks have ended successfully.
    Finished,
    /// All its tasks run, with the newest specification.
    Running,
    /// The swarm is working on it.
    Starting,
    /// Its update does not go on by itself.
    Stopped,
    /// Tasks fail, or get no node.
    Failed,
}

/// The health of a service at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceHealth {
    /// Its name in the swarm.
    pub service: String,
    /// Its stack, if it belongs to one.
    pub stack: Option<String>,
    /// How it is.
    pub condition: Condition,
    /// How many of its replicas run or have finished. During an update, those of the old version count too.
    pub running: usize,
    /// How many should.
    pub wanted: usize,
    /// Why it is not well. Empty if it is.
    pub reason: String,
}

impl ServiceHealth {
    /// The health of a service.
    pub fn of(service: &Value, observed: &Observed) -> Self {
        Replicas::of(skep_docker::Service(service), observed).health()
    }

    /// The health of all services, by name.
    pub fn of_all(observed: &Observed) -> Vec<Self> {
        let mut all: Vec<_> = observed.services.iter().map(|service| Self::of(service, observed)).collect();
        all.sort_by(|one, other| one.service.cmp(&other.service));
        all
    }

    /// Whether nothing is left to wait for.
    pub fn is_well(&self) -> bool {
        self.condition <= Condition::Running
    }

    /// `2/3 running: non-zero exit (1)`, or `finished, 1 task`.
    pub fn summary(&self) -> String {
        match self.condition {
            Condition::Finished => format!("finished, {}", count(self.wanted, "task")),
            Condition::Running => format!("{}/{} running", self.running, self.wanted),
            _ => format!("{}/{} running: {}", self.running, self.wanted, self.reason),
        }
    }

    /// What to report. None unless somebody has to act.
    pub fn finding(&self) -> Option<Finding> {
        (self.condition >= Condition::Stopped)
            .then(|| advice(format!("{}: {}", self.service, self.summary()), self.help()))
    }

    /// The next command if it is not well.
    pub fn help(&self) -> String {
        if let Some((_, command)) = self.reason.split(';').find_map(|part| part.split_once(UNTIL)) {
            return format!("run {command}");
        }
        match (self.condition, &self.stack) {
            _ if self.reason.contains(FORGOTTEN) => format!("run `skep stack restart {}`", self.service),
            _ if self.reason.contains(NO_PATH) => {
                "copy or create that path on the node of the task; the swarm tries again by itself".to_owned()
            }
            (_, None) => format!("`skep stack logs {}` may show why", self.service),
            (Condition::Stopped, Some(stack)) => {
                format!("deploy {stack} again, or go back: `skep stack rollback {}`", self.service)
            }
            (_, Some(stack)) => format!("see `skep stack ps {stack}` and `skep stack logs {}`", self.service),
        }
    }
}

impl Observed {
    /// Whether `skep shutdown` has stopped all services.
    pub fn is_shut_down(&self) -> bool {
        let nodes = || self.nodes.iter().map(Node);
        nodes().all(|node| node.is_drained())
            && nodes().any(|node| node.labels().get(AVAILABILITY_LABEL).is_some())
    }
}

impl Replicas<'_> {
    pub(super) fn health(&self) -> ServiceHealth {
        let states = self.states();
        let running = self.running();
        let (mut condition, mut reason) = self.condition(&states);
        let (old, stop) = (self.old(), self.why_stopped());
        match stop {
            Some(stop) if old > 0 || running < self.wanted => {
                let left = match (old, running) {
                    (0, 0) => ", and nothing runs".to_owned(),
                    (0, _) => String::new(),
                    _ => format!(" with {} of the old version", count(old, "task")),
                };
                let why =
                    self.failed_in_update().map(|task| format!(": {}", cause(task.0))).unwrap_or_default();
                (condition, reason) = (Condition::Stopped, format!("{stop}{left}{why}"));
            }
            None if condition <= Condition::Running && self.is_updating() => {
                (condition, reason) = (Condition::Starting, CHECKING.to_owned())
            }
            None if condition == Condition::Failed && old > 0 => {
                reason = format!("the new version fails: {reason}{}", self.about_lost_nodes())
            }
            None if condition > Condition::Running => reason += &self.about_lost_nodes(),
            _ => {}
        }
        let stack = self.service.spec().labels().stack().map(str::to_owned);
        ServiceHealth {
            service: self.service.name().to_owned(),
            stack,
            condition,
            running,
            wanted: self.wanted,
            reason,
        }
    }

    /// What follows from the tasks alone.
    fn condition(&self, states: &[(Replica, Task<'_>)]) -> (Condition, String) {
        let starting = |reason: &str| (Condition::Starting, reason.to_owned());
        let is_young = |(state, task): &(Replica, Task<'_>)| {
            *state == Replica::Runs && self.age(*task).is_some_and(|age| age < MONITOR)
        };
        match states.first() {
            Some((Replica::Unplaced, task)) if self.is_forgotten(*task) && self.has_place() => {
                (Condition::Failed, FORGOTTEN.to_owned())
            }
            Some((Replica::Unplaced, task)) => (
                Condition::Failed,
                self.lacks_network(*task).unwrap_or_else(|| cause(task.0) + &self.about_idle_nodes()),
            ),
            Some((Replica::GivenUp | Replica::Crashes, task)) => (Condition::Failed, cause(task.0)),
            Some((Replica::Starts, task)) if task.has_ended() => starting(&cause(task.0)),
            _ if self.old() > 0 => starting("old tasks are being replaced"),
            Some((Replica::Starts, task)) => starting(task.state()),
            _ if states.len() < self.wanted => starting("waiting for tasks"),
            Some((Replica::Finished, _)) if self.wanted > 0 => (Condition::Finished, String::new()),
            Some(_) if self.service.spec().is_job() => starting("the job has not ended"),
            _ if states.iter().any(is_young) => starting(CHECKING),
            _ => (Condition::Running, String::new()),
        }
    }

    pub(super) fn is_updating(&self) -> bool {
        self.service.update().is_underway()
    }

    /// An update waits for each new task to start or fail, and a node that is down reports neither.
    fn why_stopped(&self) -> Option<String> {
        if self.service.update().is_paused() {
            return Some("the update was stopped".to_owned());
        }
        let nodes = self
            .lost_nodes(|task| self.is_updating() && self.is_of_update(task) && task.state() != "running");
        (!nodes.is_empty()).then(|| format!("{} went down, so the update hangs", list(&nodes)))
    }

    /// The last task that has failed since the update began.
    pub(super) fn failed_in_update(&self) -> Option<Task<'_>> {
        self.tasks.iter().copied().rfind(|task| self.has_failed(*task) && self.is_of_update(*task))
    }

    /// Whether the scheduler's last reason counts more nodes as unavailable than there are. It never tries a waiting task
    /// again once its service has changed in a way that keeps the tasks (moby/moby#53722).
    fn is_forgotten(&self, task: Task<'_>) -> bool {
        let before = task.error().and_then(|error| Some(error.split_once(" not available for new tasks")?.0));
        let counted = before.and_then(|text| text.rsplit([' ', '(']).nth(1)?.parse::<usize>().ok());
        let idle = self.observed.nodes.iter().filter(|node| !Node(node).takes_tasks()).count();
        counted.is_some_and(|counted| counted > idle) && self.age(task).is_some_and(|age| age >= NEXT_TRY)
    }

    fn has_place(&self) -> bool {
        eligible(self.service.spec().0, &self.observed.nodes).into_iter().any(|node| Node(node).takes_tasks())
    }

    /// Names a node that could run the service if it took tasks. Empty if another one does.
    fn about_idle_nodes(&self) -> String {
        let nodes: Vec<_> =
            eligible(self.service.spec().0, &self.observed.nodes).into_iter().map(Node).collect();
        match (nodes.iter().find(|node| !node.is_down()), nodes.first()) {
            _ if self.has_place() => String::new(),
            _ if self.observed.is_shut_down() => "; no node takes tasks until `skep start`".to_owned(),
            (Some(idle), _) => format!("; {0} {UNTIL}`skep node activate {0}`", idle.name()),
            // A node that went down with a task is named anyway.
            (None, Some(down)) if self.about_lost_nodes().is_empty() => format!("; {} is down", down.name()),
            (None, Some(_)) => String::new(),
            // A pin has a finding of its own.
            (None, None) => match unfit(Spec(&pins::untied(self.service.spec())), &self.observed.nodes) {
                Some(Unfit::Constraint(text)) => format!("; no node meets `{text}`"),
                _ => String::new(),
            },
        }
    }

    /// `; n3 went down`, or nothing.
    pub(super) fn about_lost_nodes(&self) -> String {
        let nodes = self.nodes_to_blame();
        if nodes.is_empty() { String::new() } else { format!("; {} went down", list(&nodes)) }
    }
}
