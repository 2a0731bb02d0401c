//! What only the controller reads: services and all that belongs to them.

pub mod compare;
mod config;
mod edit;
mod image;
mod mount;
mod network;
mod plugin;
mod port;
mod scheduled;
mod service;
mod settings;
mod snapshot;
mod spec;
mod stopped;
mod task;
mod template;

use std::time::Duration;

pub use config::{Config, ConfigKind};
pub use image::{Credentials, Distribution};
use jiff::Timestamp;
pub use mount::{Mount, MountKind};
pub use network::Network;
pub use plugin::{Plugin, Right};
pub use port::Port;
pub use scheduled::{JOB_TASKS, SCHEDULE};
use serde_json::Value;
pub use service::{Rollback, Service, UpdateState};
pub use settings::{MembershipRequest, Settings};
pub use snapshot::SwarmSnapshot;
pub use spec::{Feature, Spec};
pub use task::{Task, TaskState, names_missing_image};
pub use template::Template;

use crate::json::text;

/// A point in time. 1970 if the value is not one.
pub fn time(value: &Value) -> Timestamp {
    text(value).parse().unwrap_or_default()
}

/// A duration, which engines give in nanoseconds. None for 0.
pub fn duration(value: &Value) -> Option<Duration> {
    value.as_u64().filter(|nanoseconds| *nanoseconds > 0).map(Duration::from_nanos)
}

/// The architecture in the answer to `/version`, as images name it.
pub fn engine_architecture(version: &Value) -> &str {
    text(&version["Arch"])
}

/// The key in the answer to `/swarm/unlockkey`. None if the swarm has no lock.
pub fn unlock_key(answer: &Value) -> Option<&str> {
    filled(&answer["UnlockKey"])
}

/// The number that an update of an object must name, so that it does not overwrite another update.
fn version(object: &Value) -> u64 {
    object["Version"]["Index"].as_u64().unwrap_or_default()
}

/// The number of a job's run, in a task or in the status of a service. The engine leaves out the number 0.
fn job_run(object: &Value) -> Option<u64> {
    let iteration = object.get("JobIteration").filter(|iteration| !iteration.is_null())?;
    Some(iteration["Index"].as_u64().unwrap_or_default())
}

fn filled(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty())
}
