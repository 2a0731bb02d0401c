//! A job with a schedule has two forms. skep plans and compares it as a job. The swarm has a replicated service, without
//! replicas between the runs.
//!
//! Docker's own jobs run at each update, and a failed one runs again after a change of the leader. They ignore a drain, and
//! their containers are never removed.

use serde_json::{Value, json};

use super::Spec;

/// The label with the times of a job.
pub const SCHEDULE: &str = "skep.schedule";
/// The label with the number of tasks in a run, or [`EACH_NODE`]. Only skep writes it.
pub const JOB_TASKS: &str = "skep.job-tasks";
const EACH_NODE: &str = "each-node";

/// What only the swarm's form has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RunState {
    /// The count of forced updates, which its tasks have too.
    pub(super) number: u64,
    pub(super) is_started: bool,
}

impl Spec {
    /// Whether `skep serve` runs it by the clock.
    pub fn is_scheduled(&self) -> bool {
        self.labels().get(JOB_TASKS).is_some() && self.labels().get(SCHEDULE).is_some()
    }

    /// Makes it a job with so many tasks, unless it has one on each node. Only `on-failure` lets a task try again.
    pub fn make_scheduled(&mut self, tasks: u64) {
        if self.is_global() {
            self.set_label(JOB_TASKS, EACH_NODE);
            self.allow_one_task_per_node();
        } else {
            self.set_label(JOB_TASKS, &tasks.to_string());
        }
        self.json["Mode"] = self.job_mode();
        self.json["UpdateConfig"] = Value::Null;
        let policy = &mut self.json["TaskTemplate"]["RestartPolicy"];
        let tries_again = policy["Condition"] == "on-failure"
            || (policy["Condition"] != "none" && policy["MaxAttempts"].as_u64() > Some(0));
        policy["Condition"] = if tries_again { "on-failure" } else { "none" }.into();
    }

    /// The swarm's form for the run with this number. Without tasks, it rests.
    pub fn for_run(&self, number: u64, tasks: u64) -> Self {
        let mut json = self.json.clone();
        json["Mode"] = json!({ "Replicated": { "Replicas": tasks } });
        json["TaskTemplate"]["ForceUpdate"] = number.into();
        Self { json }
    }

    fn job_mode(&self) -> Value {
        match self.labels().get(JOB_TASKS).unwrap_or_default() {
            EACH_NODE => json!({ "GlobalJob": {} }),
            tasks => {
                let tasks = tasks.parse().unwrap_or(1_u64);
                json!({ "ReplicatedJob": { "MaxConcurrent": tasks, "TotalCompletions": tasks } })
            }
        }
    }

    fn take_run(&mut self) -> RunState {
        if !self.is_scheduled() {
            return RunState::default();
        }
        let run = RunState { number: self.template().restarts(), is_started: self.replicas() > Some(0) };
        self.json["Mode"] = self.job_mode();
        self.json["TaskTemplate"]["ForceUpdate"] = 0.into();
        run
    }
}

/// Turns a service from the swarm's form into a job, if it has a schedule.
pub(super) fn take_run(service: &mut Value) -> RunState {
    let [run, previous] = ["Spec", "PreviousSpec"]
        .map(|key| service.get_mut(key).map(|spec| Spec::of_mut(spec).take_run()).unwrap_or_default());
    // The start or the end of a run is not a version to go back to.
    if run.is_started || previous.is_started {
        service["PreviousSpec"] = Value::Null;
    }
    run
}
