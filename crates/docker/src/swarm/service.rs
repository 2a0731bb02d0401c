//! Services, as managers report them.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::scheduled::{RunState, take_run};
use super::{Port, Spec, Task, job_run, time};
use crate::json::{owned, text};
use crate::{Labelled, Labels};

/// An item of `/services`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    id: String,
    name: String,
    update: UpdateState,
    scheduled_run: RunState,
    json: Arc<Value>,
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
    fn of(service: &Value) -> Self {
        // Nothing updates the tasks of a job, so the state that its rollback has set never changes again.
        if Spec::of(&service["Spec"]).is_job() {
            return Self::None;
        }
        match text(&service["UpdateStatus"]["State"]) {
            "updating" => Self::Updating,
            "paused" => Self::Paused,
            "completed" => Self::Completed,
            "rollback_started" => Self::RollbackStarted,
            "rollback_paused" => Self::RollbackPaused,
            "rollback_completed" => Self::RollbackCompleted,
            _ => Self::None,
        }
    }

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

impl From<Value> for Service {
    fn from(mut json: Value) -> Self {
        let scheduled_run = take_run(&mut json);
        Self {
            scheduled_run,
            id: owned(&json["ID"]),
            name: owned(&json["Spec"]["Name"]),
            update: UpdateState::of(&json),
            json: Arc::new(json),
        }
    }
}

keeps_json!(Service);

impl Labelled for Service {
    fn stack(&self) -> Option<&str> {
        self.labels().stack()
    }
}

impl Service {
    /// A service that has nothing but its specification, and the one for a rollback.
    pub fn with_specs(spec: &Spec, previous: Option<&Spec>) -> Self {
        Self::from(json!({ "Spec": spec.json(), "PreviousSpec": previous.map(Spec::json) }))
    }

    /// The same with another specification.
    #[must_use]
    pub fn with_spec(mut self, spec: &Spec) -> Self {
        Arc::make_mut(&mut self.json)["Spec"] = spec.json().clone();
        self
    }

    /// Its ID.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its labels.
    pub fn labels(&self) -> Labels<'_> {
        self.spec().labels()
    }

    /// Its specification.
    pub fn spec(&self) -> &Spec {
        Spec::of(&self.json["Spec"])
    }

    /// The specification before its last change. A new service has none, and neither has one that was rolled back.
    pub fn previous(&self) -> Option<&Spec> {
        let previous = &self.json["PreviousSpec"];
        previous.is_object().then(|| Spec::of(previous))
    }

    /// The number that changes with each change of it.
    pub fn version(&self) -> u64 {
        super::version(&self.json)
    }

    /// The path of a request that changes it, unless somebody else has done so.
    pub fn update_path(&self) -> String {
        format!("/services/{}/update?version={}", self.id, self.version())
    }

    /// When it was made.
    pub fn created(&self) -> Timestamp {
        time(&self.json["CreatedAt"])
    }

    /// When it was last changed.
    pub fn updated(&self) -> Timestamp {
        time(&self.json["UpdatedAt"])
    }

    /// How far its last update is.
    pub fn update(&self) -> UpdateState {
        self.update
    }

    /// When that update began.
    pub fn update_began(&self) -> Option<Timestamp> {
        text(&self.json["UpdateStatus"]["StartedAt"]).parse().ok()
    }

    /// None if its specification does not come from a rollback. Only a rollback leaves no previous specification.
    pub fn rollback(&self) -> Option<Rollback> {
        match (self.update, self.previous()) {
            (UpdateState::RollbackStarted, _) => Some(Rollback::Underway),
            (UpdateState::RollbackPaused, _) => Some(Rollback::Paused),
            (UpdateState::RollbackCompleted, _) => Some(Rollback::Done),
            (UpdateState::Completed, None) => Some(Rollback::DoneAsUpdate),
            (_, None) => Some(Rollback::Possible),
            (_, Some(_)) => None,
        }
    }

    /// Whether a task belongs to it.
    pub fn has(&self, task: &Task) -> bool {
        task.service_id() == self.id
    }

    /// Whether one of its tasks belongs to its newest run. Only a job has several.
    pub fn is_newest_run(&self, task: &Task) -> bool {
        job_run(task.json()) == job_run(&self.json["JobStatus"])
    }

    /// The number of the newest run of a job with a schedule.
    pub fn run_number(&self) -> u64 {
        self.scheduled_run.number
    }

    /// Whether it has a schedule, and is not at rest. The tasks of its run may have ended.
    pub fn has_open_run(&self) -> bool {
        self.scheduled_run.is_started
    }

    /// The ports that it has, with those that the swarm has chosen.
    pub fn ports(&self) -> impl Iterator<Item = Port<'_>> {
        Port::all(&self.json["Endpoint"])
    }
}
