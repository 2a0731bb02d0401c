//! Why a service is as it is, and the words for that.

use std::fmt;

use skep_base::words::{count, list};
use skep_docker::{Task, TaskState};
use skep_plan::cluster::Finding;

use super::Condition;
use crate::tasks;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Cause {
    Finished,
    Runs,
    /// Some replicas run, and the others have done their work.
    PartlyFinished {
        running: usize,
        finished: usize,
    },
    Starts(Progress),
    /// A task has failed, but not often enough to count as a crash.
    Restarts(TaskFailure),
    UpdateStopped {
        stop: Stop,
        /// How many tasks of the old version run.
        old: usize,
        running: usize,
        failure: Option<TaskFailure>,
    },
    /// Its tasks fail again and again, or the swarm has given one up.
    Fails(TaskFailure),
    /// Something else than its program has ended a task, and its restart policy allows no successor.
    Abandoned(Option<TaskFailure>),
    /// The scheduler finds no node.
    Unplaced {
        failure: TaskFailure,
        why: Option<NoPlace>,
    },
    /// A node could take its task, but only a restart makes the scheduler try again.
    Forgotten,
    /// One of its networks has no addresses, for this reason.
    NoNetwork(String),
    /// It runs by the clock, and this is to be reported about its runs.
    Scheduled(Option<Box<Finding>>),
}

/// What a service waits for while it starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    NoTasks,
    /// Its slowest task has this state.
    Task(TaskState),
    OldTasks,
    /// All tasks run, but not for long enough yet.
    YoungTasks,
    /// All tasks run, and the swarm has yet to end the update.
    EndOfUpdate,
    Job,
}

/// Why an update does not go on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Stop {
    Paused,
    /// The version that it has gone back to fails too.
    RollbackPaused,
    /// These nodes went down with a new task.
    NodesDown(Vec<String>),
}

/// Why no member can get a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NoPlace {
    ShutDown,
    /// This node fits, but is drained or paused.
    Idle(String),
    /// This node fits, but is down.
    Down(String),
    /// Only its pin keeps it from all nodes.
    Data,
    /// No node meets this constraint.
    Constraint(String),
}

/// What the engine reports about a task that does not run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TaskFailure {
    text: String,
    missing: Option<MissingPath>,
    lacks_image: bool,
}

/// What a task binds and its node lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MissingPath {
    Device,
    FileOrFolder,
}

impl TaskFailure {
    pub(super) fn of(task: &Task) -> Self {
        let kind =
            || if task.error_has("exist: /dev/") { MissingPath::Device } else { MissingPath::FileOrFolder };
        Self {
            text: tasks::cause(task),
            missing: task.lacks_bound_path().then(kind),
            lacks_image: task.lacks_image(),
        }
    }
}

impl Cause {
    pub(super) fn condition(&self) -> Condition {
        match self {
            Self::Finished | Self::Scheduled(_) => Condition::Finished,
            Self::Runs | Self::PartlyFinished { .. } => Condition::Running,
            Self::Starts(_) | Self::Restarts(_) => Condition::Starting,
            Self::UpdateStopped { .. } => Condition::Stopped,
            Self::Fails(_)
            | Self::Abandoned(_)
            | Self::Unplaced { .. }
            | Self::Forgotten
            | Self::NoNetwork(_) => Condition::Failed,
        }
    }

    pub(super) fn missing_path(&self) -> Option<MissingPath> {
        self.failure()?.missing
    }

    pub(super) fn lacks_image(&self) -> bool {
        self.failure().is_some_and(|failure| failure.lacks_image)
    }

    /// That of a task which has ended.
    fn failure(&self) -> Option<&TaskFailure> {
        match self {
            Self::Restarts(failure)
            | Self::Fails(failure)
            | Self::Abandoned(Some(failure))
            | Self::UpdateStopped { failure: Some(failure), .. } => Some(failure),
            _ => None,
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Finished | Self::Runs | Self::Scheduled(_) => Ok(()),
            Self::PartlyFinished { running, finished } => write!(f, "{running} running, {finished} finished"),
            Self::Starts(progress) => write!(f, "{progress}"),
            Self::Restarts(failure) | Self::Fails(failure) | Self::Unplaced { failure, why: None } => {
                f.write_str(&failure.text)
            }
            Self::Abandoned(failure) => {
                let end = failure.as_ref().map_or("its task was stopped", |failure| &failure.text);
                write!(f, "{end}; its `restart_policy` allows no new task now")
            }
            Self::Unplaced { why: Some(why), .. } => write!(f, "{why}"),
            Self::UpdateStopped { stop, old, running, failure } => {
                write!(f, "{stop}")?;
                if *old > 0 {
                    write!(f, " with {} of the old version", count(*old, "task"))?;
                } else if *running == 0 {
                    write!(f, ", and nothing runs")?;
                }
                failure.as_ref().map_or(Ok(()), |failure| write!(f, ": {}", failure.text))
            }
            Self::Forgotten => {
                f.write_str("a node is back, but the swarm does not try to place its task again")
            }
            Self::NoNetwork(why) => f.write_str(why),
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoTasks => "waiting for tasks",
            Self::Task(state) => state.as_str(),
            Self::OldTasks => "old tasks are being replaced",
            Self::YoungTasks | Self::EndOfUpdate => "checking that it keeps running",
            Self::Job => "the job has not ended",
        })
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Paused | Self::RollbackPaused => f.write_str("the update was stopped"),
            Self::NodesDown(nodes) => write!(f, "{} went down, so the update hangs", list(nodes)),
        }
    }
}

impl fmt::Display for NoPlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ShutDown => f.write_str("no node takes tasks until `skep start`"),
            Self::Idle(node) => write!(f, "{node} takes no tasks until `skep node activate {node}`"),
            Self::Down(node) => write!(f, "waits for {node}, which is down"),
            Self::Data => f.write_str("waits for its data"),
            Self::Constraint(text) => write!(f, "no node meets `{text}`"),
        }
    }
}

/// `; n3 went down`, or nothing.
pub(crate) fn went_down(nodes: &[&str]) -> String {
    if nodes.is_empty() { String::new() } else { format!("; {} went down", list(nodes)) }
}
