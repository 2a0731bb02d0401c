//! Does the steps of jobs with a schedule.

use std::time::Duration;

use serde_json::json;
use skep_docker::{Config, Service, SwarmSnapshot, request};
use skep_engine::{Error, query};
use skep_stack::jobs::{Ending, Job, JobStep, LOG_LABEL, RECORD_LABEL, Record};
use skep_wait::Wait;

use super::Manager;

/// How long a command waits for a run to end, or for its task to stop.
const SHORT_RUN: Duration = Duration::from_secs(30);

impl Manager {
    /// All services, and what the jobs among them need: their tasks and records, and the members.
    pub async fn job_snapshot(&self) -> Result<SwarmSnapshot, Error> {
        let services: Vec<Service> = self.api.objects("list the services", "/services").await?;
        let jobs: Vec<_> = services.iter().filter(|it| it.spec().is_scheduled()).map(Service::id).collect();
        if jobs.is_empty() {
            return Ok(SwarmSnapshot::default());
        }
        let filters = query(&json!({ "service": jobs }).to_string());
        Ok(SwarmSnapshot {
            tasks: self.api.objects("list the tasks", &format!("/tasks?filters={filters}")).await?,
            members: self.api.members().await?,
            configs: self.api.configs_with(RECORD_LABEL).await?,
            at: jiff::Timestamp::now(),
            services,
            ..SwarmSnapshot::default()
        })
    }

    /// Does a step, unless another manager or a command has been faster.
    pub async fn do_job_step(&self, job: &Job<'_>, step: JobStep) -> Result<(), Error> {
        let done = match step {
            JobStep::Note(record) => self.write_record(job, &record).await,
            JobStep::Start(number) => self.set_run(job.service, number, job.wanted_tasks()).await,
            JobStep::Rest => self.set_run(job.service, job.service.run_number(), 0).await,
            JobStep::Finish(mut run) => {
                let lines = self.store_log(job, &run).await?;
                if run.ending != Ending::Succeeded {
                    run.lines = lines;
                }
                self.write_record(job, &job.record.after(run)).await
            }
        };
        unless_overtaken(done)
    }

    /// Starts a run now, unless one is working. Returns the service with that run.
    pub(super) async fn run_job(&self, service: &Service) -> Result<Service, Error> {
        let mut wait = Wait::new(format!("the last task of {} to end", service.name()), SHORT_RUN);
        let mut started = None;
        loop {
            let swarm = self.job_snapshot().await?;
            let job = find(service, &swarm)?;
            if started.is_some_and(|number| job.service.run_number() >= number) {
                return Ok(job.service.clone());
            }
            let step = if job.is_underway() {
                let Some(step) = job.closing_step() else { return Ok(job.service.clone()) };
                Ok(step)
            } else {
                started = Some(job.service.run_number() + 1);
                job.starting_step()
            };
            match step {
                Ok(step) => self.do_job_step(&job, step).await?,
                Err(_) if !swarm.occupied_by(job.service).is_empty() && wait.goes_on().await => {}
                Err(why) => return Err(refusal(why)),
            }
        }
    }

    /// Lets a short run end and stops a long one, so that its result and its log outlast a change of the service.
    pub(super) async fn close_run(&self, service: &Service) -> Result<(), Error> {
        let mut wait = Wait::new(format!("the run of {} to end", service.name()), SHORT_RUN);
        loop {
            let swarm = self.job_snapshot().await?;
            let job = find(service, &swarm)?;
            if !job.is_underway() {
                return Ok(());
            }
            match job.closing_step() {
                Some(step) => self.do_job_step(&job, step).await?,
                None if wait.goes_on().await => {}
                None => self.do_job_step(&job, job.interruption()).await?,
            }
        }
    }

    /// Removes the records and the logs of services that no longer exist.
    pub async fn forget_removed_jobs(&self) -> Result<(), Error> {
        let stored =
            [self.api.configs_with(LOG_LABEL).await?, self.api.configs_with(RECORD_LABEL).await?].concat();
        let services: Vec<Service> = self.api.objects("list the services", "/services").await?;
        for config in stored.iter().filter(|config| config.name().starts_with(Record::PREFIX)) {
            if !services.iter().any(|service| config.name().starts_with(&Record::config_name(service))) {
                self.remove_job_config(config).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn remove_job_config(&self, config: &Config) -> Result<(), Error> {
        unless_overtaken(
            self.api.delete("remove a note about a job", &format!("/configs/{}", config.id())).await,
        )
    }

    async fn write_record(&self, job: &Job<'_>, record: &Record) -> Result<(), Error> {
        let spec = request::config_of_labels(
            &Record::config_name(job.service),
            &json!({ RECORD_LABEL: record.label() }),
        );
        let path = Config::write_path(Record::config(job.service, job.swarm));
        self.api.post("note the run of a job", &path, &spec, None).await.map(drop)
    }

    async fn set_run(&self, service: &Service, number: u64, tasks: u64) -> Result<(), Error> {
        let spec = service.spec().for_run(number, tasks);
        self.api.post("start or end a job", &service.update_path(), spec.json(), None).await.map(drop)
    }
}

pub(super) fn unless_overtaken(done: Result<(), Error>) -> Result<(), Error> {
    if done.as_ref().is_err_and(Error::is_overtaken) { Ok(()) } else { done }
}

fn find<'s>(service: &Service, swarm: &'s SwarmSnapshot) -> Result<Job<'s>, Error> {
    let job = Job::all(swarm).find(|job| job.service.id() == service.id());
    job.ok_or_else(|| refusal("the service was removed".to_owned()))
}

fn refusal(message: String) -> Error {
    Error::Refused { doing: "run the job", status: 409, message }
}
