//! What is noted about the runs of a job. The swarm keeps it in a label of a config, so all managers see the same.

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::json;
use skep_docker::{Config, SCHEDULE, Service, SwarmSnapshot};

use super::{TIME_ZONE, is_off};

/// The label with a [`Record`].
pub const RECORD_LABEL: &str = "skep.job";
/// The label of a config with the log of a run. It has the ID of the service.
pub const LOG_LABEL: &str = "skep.job-log";
const VERSION: u32 = 1;
/// A record that is further ahead comes from a wrong clock. A board without a clock may boot some hours in the past.
const MOST_AHEAD: SignedDuration = SignedDuration::from_hours(48);

/// The runs of a job.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    version: u32,
    /// The schedule, its time zone, and whether the job is off.
    times: String,
    /// No time up to this one gets another run.
    pub(super) done_until: Timestamp,
    /// The run that is about to start, or has started.
    pub claim: Option<Claim>,
    /// The last run that has ended.
    pub last: Option<RunResult>,
    /// The end of the last one that has succeeded.
    pub succeeded: Option<Timestamp>,
}

/// It is stored before a run starts. Any manager may then start that run, because the swarm takes only the first request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The number of the run.
    pub number: u64,
    pub(super) at: Timestamp,
}

/// A run that has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunResult {
    /// Its number.
    pub number: u64,
    /// Its start.
    pub began: Timestamp,
    /// Its end, or its start if the end is not known.
    pub ended: Timestamp,
    /// How it has ended.
    pub ending: Ending,
    /// The ID of the task that shows this.
    pub task: Option<String>,
    /// The node of that task.
    pub node: Option<String>,
    /// The last lines of that task, unless it has succeeded.
    pub lines: Vec<String>,
}

/// How a run has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// All its tasks have ended with 0.
    Succeeded,
    /// A task has failed, or has found no node.
    Failed(String),
    /// It has reached its time limit of so many seconds.
    TooLong(u64),
    /// Its node went down.
    NodeLost,
    /// The swarm has stopped its task.
    Evicted,
    /// The service was changed.
    Changed,
}

impl Record {
    /// What the names of the configs of records and logs begin with.
    pub const PREFIX: &str = "skep-job-";

    /// The name of its config.
    pub fn config_name(service: &Service) -> String {
        format!("{}{}", Self::PREFIX, service.id())
    }

    /// That config.
    pub fn config<'s>(service: &Service, swarm: &'s SwarmSnapshot) -> Option<&'s Config> {
        let name = Self::config_name(service);
        swarm.configs.iter().find(|config| config.name() == name)
    }

    /// The value of [`RECORD_LABEL`].
    pub fn label(&self) -> String {
        json!(self).to_string()
    }

    pub(super) fn of(service: &Service, swarm: &SwarmSnapshot) -> Result<Option<Self>, String> {
        let Some(config) = Self::config(service, swarm) else { return Ok(None) };
        match serde_json::from_str::<Self>(config.labels().get(RECORD_LABEL).unwrap_or_default()) {
            Ok(record) if record.version == VERSION => Ok(Some(record)),
            _ => Err(format!("the config {} is from a newer skep", config.name())),
        }
    }

    /// A new schedule counts from its deployment.
    pub(super) fn follow(&mut self, service: &Service, now: Timestamp) {
        let mut times =
            [SCHEDULE, TIME_ZONE].map(|label| service.labels().get(label).unwrap_or_default()).join(" ");
        if is_off(service.spec()) {
            times += " off";
        }
        if self.times != times {
            self.version = VERSION;
            self.times = times;
            self.done_until = self.done_until.max(service.updated());
        }
        if self.done_until.duration_since(now) > MOST_AHEAD {
            self.done_until = now;
        }
    }

    /// The record after a run. The times that have passed during it get no run.
    pub fn after(&self, run: RunResult) -> Self {
        let succeeded = if run.ending == Ending::Succeeded { Some(run.ended) } else { self.succeeded };
        Self {
            done_until: self.done_until.max(run.ended),
            claim: None,
            last: Some(run),
            succeeded,
            ..self.clone()
        }
    }
}
