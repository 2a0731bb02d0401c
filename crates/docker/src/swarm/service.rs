//! Services, as managers report them.

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{Port, Spec, Task, time};
use crate::json::text;

view! {
    /// An item of `/services`.
    Service
}

/// How far the last update of a service is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UpdateState {
    /// There was none, or it needed no new task.
    None,
    /// Tasks are being replaced.
    Updating,
    /// It has stopped after a failure.
    Paused,
    /// It is over.
    Completed,
    /// The swarm is taking it back.
    RollbackStarted,
    /// That has stopped after a failure.
    RollbackPaused,
    /// The swarm has taken it back.
    RollbackCompleted,
}

impl UpdateState {
    /// Whether the swarm is replacing tasks, in either direction.
    pub fn is_underway(self) -> bool {
        matches!(self, Self::Updating | Self::RollbackStarted)
    }

    /// Whether it has stopped halfway, in either direction.
    pub fn is_paused(self) -> bool {
        matches!(self, Self::Paused | Self::RollbackPaused)
    }
}

/// How far a service has gone back to its previous specification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rollback {
    /// Its tasks are being replaced.
    Underway,
    /// The old version has failed too.
    Paused,
    /// It has ended.
    Done,
    /// It has ended, and a busy swarm has begun it as a new update, some time after the failure.
    DoneAsUpdate,
    /// The swarm does not say. A new service looks the same, so only its old tasks can show a rollback.
    Possible,
}

impl<'a> Service<'a> {
    /// A service that has nothing but its specification, and the one for a rollback.
    pub fn with_specs(spec: Spec<'_>, previous: Option<Spec<'_>>) -> Value {
        let mut service = json!({ "Spec": spec.0 });
        if let Some(previous) = previous {
            service["PreviousSpec"] = previous.0.clone();
        }
        service
    }

    /// Its ID.
    pub fn id(self) -> &'a str {
        text(&self.0["ID"])
    }

    /// Its name.
    pub fn name(self) -> &'a str {
        self.spec().name()
    }

    /// Its specification.
    pub fn spec(self) -> Spec<'a> {
        Spec(&self.0["Spec"])
    }

    /// The specification before its last change. A new service has none, and neither has one that was rolled back.
    pub fn previous(self) -> Option<Spec<'a>> {
        self.0.get("PreviousSpec").filter(|spec| spec.is_object()).map(Spec)
    }

    /// The number that changes with each change of it.
    pub fn version(self) -> u64 {
        super::version(self.0)
    }

    /// The path of a request that changes it, unless somebody else has done so.
    pub fn update_path(self) -> String {
        format!("/services/{}/update?version={}", self.id(), self.version())
    }

    /// When it was made.
    pub fn created(self) -> Timestamp {
        time(&self.0["CreatedAt"])
    }

    /// When it was last changed.
    pub fn updated(self) -> Timestamp {
        time(&self.0["UpdatedAt"])
    }

    /// How far its last update is.
    pub fn update(self) -> UpdateState {
        match text(&self.0["UpdateStatus"]["State"]) {
            "updating" => UpdateState::Updating,
            "paused" => UpdateState::Paused,
            "completed" => UpdateState::Completed,
            "rollback_started" => UpdateState::RollbackStarted,
            "rollback_paused" => UpdateState::RollbackPaused,
            "rollback_completed" => UpdateState::RollbackCompleted,
            _ => UpdateState::None,
        }
    }

    /// None if its specification does not come from a rollback. Only a rollback leaves no previous specification.
    pub fn rollback(self) -> Option<Rollback> {
        Some(match (self.update(), self.previous()) {
            (UpdateState::RollbackStarted, _) => Rollback::Underway,
            (UpdateState::RollbackPaused, _) => Rollback::Paused,
            (UpdateState::RollbackCompleted, _) => Rollback::Done,
            (UpdateState::Completed, None) => Rollback::DoneAsUpdate,
            (_, None) => Rollback::Possible,
            (_, Some(_)) => return None,
        })
    }

    /// When that update began.
    pub fn update_began(self) -> Option<Timestamp> {
        self.0["UpdateStatus"]["StartedAt"].as_str()?.parse().ok()
    }

    /// Whether a task belongs to it.
    pub fn has(self, task: Task<'_>) -> bool {
        task.service_id() == self.id()
    }

    /// Whether one of its tasks belongs to its newest run. Only a job has several.
    pub fn is_newest_run(self, task: Task<'_>) -> bool {
        task.0["JobIteration"] == self.0["JobStatus"]["JobIteration"]
    }

    /// The ports that it has, with those that the swarm has chosen.
    pub fn ports(self) -> impl Iterator<Item = Port<'a>> {
        Port::all(&self.0["Endpoint"])
    }
}
