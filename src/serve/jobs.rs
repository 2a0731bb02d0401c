//! Runs the jobs with a schedule, for as long as the daemon runs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use skep_engine::Error;
use skep_exec::apply::stack::Manager;
use skep_stack::jobs::Job;
use tokio::time::{sleep, timeout};

use super::Installation;
use super::journal::{Journal, ServeEvent};
use super::standby::{self, Duty};

/// The pauses after a step, during a run, and otherwise.
const AFTER_A_STEP: Duration = Duration::from_millis(100);
const DURING_A_RUN: Duration = Duration::from_secs(2);
const IDLE: Duration = Duration::from_secs(15);
/// An engine without a leader does not answer.
const TIME_LIMIT: Duration = Duration::from_secs(60);
const BETWEEN_CLEAN_UPS: Duration = Duration::from_secs(3600);

struct Scheduler<'a> {
    installation: &'a Installation,
    journal: &'a Arc<Journal>,
    /// The jobs whose last step has failed. The journal gets only the first failure.
    failing: BTreeSet<String>,
    cleaned: Instant,
}

/// Never returns.
pub(super) async fn run(installation: &Installation, journal: &Arc<Journal>) {
    let mut scheduler =
        Scheduler { installation, journal, failing: BTreeSet::new(), cleaned: Instant::now() };
    loop {
        match timeout(TIME_LIMIT, scheduler.turn()).await {
            Ok(Ok(pause)) => sleep(pause).await,
            Ok(Err(_)) | Err(_) => sleep(IDLE).await,
        }
    }
}

impl Scheduler<'_> {
    /// Does the next step of each job. Returns the pause until the next turn.
    async fn turn(&mut self) -> Result<Duration, Error> {
        let manager = Manager::local();
        if self.cleaned.elapsed() > BETWEEN_CLEAN_UPS {
            self.cleaned = Instant::now();
            manager.forget_removed_jobs().await?;
        }
        let swarm = manager.job_snapshot().await?;
        let jobs: Vec<_> = Job::all(&swarm).collect();
        // No run would start twice if two nodes acted, but their clocks may differ.
        if jobs.is_empty() || !matches!(standby::duty(self.installation).await, Ok(Duty::Acts)) {
            return Ok(IDLE);
        }
        let mut pause = IDLE;
        for job in &jobs {
            pause = pause.min(self.advance(&manager, job).await);
        }
        Ok(pause)
    }

    async fn advance(&mut self, manager: &Manager, job: &Job<'_>) -> Duration {
        let name = job.service.name();
        let Some(step) = job.next_step() else { return time_to_wait(job) };
        let Err(error) = manager.do_job_step(job, step).await else {
            self.failing.remove(name);
            return AFTER_A_STEP;
        };
        if self.failing.insert(name.to_owned()) {
            let _ = self
                .journal
                .record(ServeEvent::Looked { went_well: false, text: format!("{name}: {error}") })
                .await;
        }
        IDLE
    }
}

fn time_to_wait(job: &Job<'_>) -> Duration {
    if job.is_underway() {
        return DURING_A_RUN;
    }
    job.due().and_then(|due| due.duration_since(job.swarm.at).try_into().ok()).unwrap_or(IDLE)
}
