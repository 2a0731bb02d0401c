//! A swarm with one job, and a clock that the test sets.

mod files;
mod runs;
mod year;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use skep_docker::{Spec, SwarmSnapshot, read_all};

use super::{Job, JobStep, RECORD_LABEL};
use crate::convert::{Stack, convert};
use crate::load::Project;

/// A stack whose service `t_job` has this section `deploy`, and its problems.
fn stack(deploy: &str) -> (Stack, String) {
    let text = format!("services:\n  job:\n    image: localhost/job:1\n    deploy:\n      {deploy}");
    let project = Project::of_text(&text, Default::default());
    let (stack, problems) = convert(&project, "t");
    (stack, project.sources.render(problems.iter(), false))
}

fn time(text: &str) -> Timestamp {
    text.parse().unwrap()
}

#[derive(Clone)]
struct Model {
    now: Timestamp,
    service: Value,
    task: Option<Value>,
    record: Option<String>,
    node: Value,
    starts: Vec<Timestamp>,
}

impl Model {
    /// A job that was deployed half a minute before 2027, in UTC.
    fn new(schedule: &str, zone: &str) -> Self {
        let labels = format!("skep.schedule: '{schedule}', skep.time-zone: {zone}, skep.time-limit: 3h");
        let (stack, problems) = stack(&format!("{{mode: replicated-job, labels: {{{labels}}}}}"));
        assert_eq!(problems, "");
        let now = time("2026-12-31T23:59:30Z");
        let service =
            json!({"ID": "s", "UpdatedAt": now, "Spec": stack.services[0].spec().for_run(0, 0).json()});
        let node = json!({"ID": "a", "Spec": {"Availability": "active", "Labels": {"skep.node": "n1"}}, "Status": {"State": "ready"}});
        Self { now, service, task: None, record: None, node, starts: Vec::new() }
    }

    fn swarm(&self) -> SwarmSnapshot {
        let config = |record| json!({"Spec": {"Name": "skep-job-s", "Labels": {RECORD_LABEL: record}}});
        SwarmSnapshot {
            services: vec![self.service.clone().into()],
            tasks: read_all(Vec::from_iter(self.task.clone())),
            configs: read_all(self.record.iter().map(config)),
            members: vec![self.node.clone().into()],
            at: self.now,
            ..SwarmSnapshot::default()
        }
    }

    fn ask<T>(&self, question: impl FnOnce(&Job<'_>) -> T) -> T {
        question(&Job::all(&self.swarm()).next().unwrap())
    }

    fn finding(&self) -> String {
        self.ask(|job| job.finding()).map(|finding| finding.message).unwrap_or_default()
    }

    /// Returns whether there was a step to do.
    fn step(&mut self) -> bool {
        let (step, record, number) =
            self.ask(|job| (job.next_step(), job.record.clone(), job.service.run_number()));
        match step {
            None => return false,
            Some(JobStep::Note(record)) => self.record = Some(record.label()),
            Some(JobStep::Finish(run)) => self.record = Some(record.after(run).label()),
            Some(JobStep::Start(number)) => self.start(number),
            Some(JobStep::Rest) => self.scale(number, 0),
        }
        true
    }

    fn settle(&mut self) {
        assert!((0..10).any(|_| !self.step()), "the steps do not end");
    }

    fn start(&mut self, number: u64) {
        assert_eq!(self.task, None, "two runs overlap");
        self.scale(number, 1);
        self.starts.push(self.now);
        self.task = Some(json!({
            "ID": self.now, "ServiceID": "s", "NodeID": "a", "Spec": {"ForceUpdate": number},
            "DesiredState": "running", "Status": {"State": "running"},
        }));
    }

    fn scale(&mut self, number: u64, tasks: u64) {
        self.service["PreviousSpec"] = self.service["Spec"].take();
        self.service["Spec"] = Spec::of(&self.service["PreviousSpec"]).for_run(number, tasks).json().clone();
        self.service["UpdatedAt"] = json!(self.now);
        self.task = None;
    }

    /// The swarm gives the task up in this state.
    fn end_task(&mut self, state: &str) {
        if let Some(task) = &mut self.task {
            task["DesiredState"] = "shutdown".into();
            task["Status"] = json!({"State": state, "Timestamp": self.now, "Err": "non-zero exit (3)"});
        }
    }

    fn wait(&mut self, minutes: i64) {
        self.now += SignedDuration::from_mins(minutes);
    }
}
