//! Jobs that `skep serve` runs by the clock.

pub mod cronjob;
mod deployment;
mod health;
mod record;
pub mod schedule;
mod step;

use std::time::Duration;

use jiff::Timestamp;
use skep_docker::{SCHEDULE, Service, Spec, SwarmSnapshot, Task, TaskState};
use skep_plan::cluster::placement::may_start_on;

pub(crate) use deployment::unscheduled;
pub use deployment::{NEXT_RUN, add_next_runs, complete, runs_now, unserved};
pub use record::{Claim, Ending, LOG_LABEL, RECORD_LABEL, Record, RunResult};
use schedule::Schedule;
pub use step::JobStep;

/// The label with the time zone of the schedule.
pub(crate) const TIME_ZONE: &str = "skep.time-zone";
/// The label with the longest time of a run.
pub(crate) const TIME_LIMIT: &str = "skep.time-limit";
const OFF: &str = "switched off by `replicas: 0`";
const USUAL_LIMIT: Duration = Duration::from_hours(6);

/// A job at one moment.
pub struct Job<'a> {
    /// Its service.
    pub service: &'a Service,
    /// The swarm, with the configs of the records.
    pub swarm: &'a SwarmSnapshot,
    /// What is noted about its runs.
    pub record: Record,
    is_recorded: bool,
    /// Its times, or why it cannot run.
    schedule: Result<Schedule, String>,
}

impl<'a> Job<'a> {
    /// None unless the service has a schedule.
    pub fn of(service: &'a Service, swarm: &'a SwarmSnapshot) -> Option<Self> {
        if !service.spec().is_scheduled() {
            return None;
        }
        let (stored, schedule) = match Record::of(service, swarm) {
            Ok(stored) => (stored, schedule_of(service.spec())),
            Err(why) => (None, Err(why)),
        };
        let mut record = stored.clone().unwrap_or_default();
        record.follow(service, swarm.at);
        Some(Self { service, swarm, is_recorded: stored.as_ref() == Some(&record), record, schedule })
    }

    /// All of a swarm.
    pub fn all(swarm: &'a SwarmSnapshot) -> impl Iterator<Item = Self> {
        swarm.services.iter().filter_map(|service| Self::of(service, swarm))
    }

    /// The first time that has had no run. It may be in the past.
    pub fn due(&self) -> Option<Timestamp> {
        self.next_after(self.record.done_until)
    }

    fn next_after(&self, time: Timestamp) -> Option<Timestamp> {
        if is_off(self.service.spec()) { None } else { self.schedule.as_ref().ok()?.next_after(time) }
    }

    /// The tasks of its open run, the oldest first.
    pub fn tasks(&self) -> Vec<&'a Task> {
        let mut tasks: Vec<_> = self.swarm.tasks_of(self.service).collect();
        tasks.retain(|task| {
            task.template().restarts() == self.service.run_number()
                && task.desired_state() != TaskState::Remove
        });
        tasks.sort_by_key(|task| task.created());
        tasks
    }

    /// How many tasks a run has now.
    pub fn wanted_tasks(&self) -> u64 {
        self.service.spec().tasks_in_all().unwrap_or(self.places() as u64)
    }

    fn places(&self) -> usize {
        may_start_on(self.service.spec(), &self.swarm.members).len()
    }

    /// When its open run began. A run by `docker service scale` has no claim.
    fn began(&self) -> Timestamp {
        self.record.claim.as_ref().map_or(self.service.updated(), |claim| claim.at)
    }

    fn time_limit(&self) -> Duration {
        self.service.labels().get(TIME_LIMIT).and_then(skep_base::duration::read).unwrap_or(USUAL_LIMIT)
    }
}

/// Why a job that [is off](is_off) has no runs.
fn why_off(spec: &Spec) -> &'static str {
    if spec.is_stopped() { crate::on_purpose::STOPPED } else { OFF }
}

fn is_off(spec: &Spec) -> bool {
    spec.tasks_in_all() == Some(0) || spec.is_stopped()
}

fn schedule_of(spec: &Spec) -> Result<Schedule, String> {
    let zone = schedule::zone(spec.labels().get(TIME_ZONE).unwrap_or("UTC"))?;
    Schedule::read(spec.labels().get(SCHEDULE).unwrap_or_default(), zone)
}

#[cfg(test)]
mod tests;
