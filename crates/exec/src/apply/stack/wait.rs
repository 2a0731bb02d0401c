//! Watches services until they run or have failed.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use secrecy::{ExposeSecret, SecretString};
use skep_agent::resource::Progress;
use skep_base::duration::millis;
use skep_docker::{Service, SwarmSnapshot};
use skep_event::{Event, Sink};
use skep_stack::compare::RESUMED;
use skep_stack::converge::{Sent, ServiceWatcher, State};
use skep_stack::health::Assessment;
use skep_stack::image::Image;
use skep_stack::jobs::{self, Ending, Job};
use skep_stack::login::Logins;
use skep_stack::tasks::hint;
use tokio::time::sleep;

use super::Manager;
use super::logs::secret_values;
use skep_wait::stop::Stop;

/// How a command waits for services.
#[derive(Clone, Copy)]
pub struct Waiting<'a> {
    /// How long a service may take until it runs, in addition to its `stop_grace_period`.
    pub limit: Duration,
    /// Where events go.
    pub sink: &'a Sink,
    /// Says whether the user asked to stop.
    pub stop: &'a Stop,
}

/// The services that a command waits for.
pub(super) struct Watch<'a> {
    manager: &'a Manager,
    waiting: Waiting<'a>,
    followed: Vec<Followed>,
    /// What the lines of a failed task must not show.
    pub(super) secrets: &'a [SecretString],
    /// The user's logins to registries, if the nodes may get them.
    pub(super) logins: Option<&'a Logins>,
    /// Services that are finished, and whether they run.
    pub(super) ended: BTreeMap<String, bool>,
}

struct Followed {
    service: Service,
    watcher: ServiceWatcher,
    begun: Instant,
    reported: Option<Progress>,
    /// The swarm keeps the login of a service's last update, and this run has sent none.
    may_have_old_login: bool,
    has_got_login: bool,
}

impl<'a> Watch<'a> {
    pub(super) fn new(manager: &'a Manager, waiting: Waiting<'a>) -> Self {
        Self { manager, waiting, followed: Vec::new(), secrets: &[], logins: None, ended: BTreeMap::new() }
    }

    pub(super) fn announce(&self, service: &str) {
        (self.waiting.sink)(Event::ServiceStarted { service: service.to_owned() });
    }

    /// Watches a service, as the engine has it now.
    pub(super) fn follow(&mut self, service: Service, sent: Sent) -> &mut ServiceWatcher {
        let watcher = ServiceWatcher::new(service.spec().clone(), sent);
        let at = self.followed.len();
        self.followed.push(Followed {
            service,
            watcher,
            begun: Instant::now(),
            reported: None,
            may_have_old_login: sent == Sent::Nothing,
            has_got_login: false,
        });
        &mut self.followed[at].watcher
    }

    pub(super) fn follows(&self, service: &str) -> bool {
        self.followed.iter().any(|one| one.service.name() == service)
    }

    /// Whether all its new tasks have started, although it is not known yet whether they keep running.
    pub(super) fn has_started(&self, service: &str) -> bool {
        let own =
            self.followed.iter().filter(|one| one.service.name() == service && !one.watcher.must_finish);
        own.flat_map(|one| &one.reported).any(|progress| progress.done == progress.total)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.followed.is_empty()
    }

    pub(super) fn done(&mut self, service: &str, how: String, spent: Duration) {
        self.ended.insert(service.to_owned(), true);
        (self.waiting.sink)(Event::ServiceDone { service: service.to_owned(), how, ms: millis(spent) });
    }

    pub(super) fn fail(&mut self, service: &str, cause: impl ToString) {
        self.fail_with_log(service, cause.to_string(), Vec::new());
    }

    fn fail_with_log(&mut self, service: &str, mut cause: String, log: Vec<String>) {
        cause.extend(log.iter().find_map(|line| hint(line)).map(|hint| format!("; {hint}")));
        self.ended.insert(service.to_owned(), false);
        (self.waiting.sink)(Event::ServiceFailed { service: service.to_owned(), cause, log });
    }

    /// Waits for all services. Returns whether they run.
    pub(super) async fn finish(mut self) -> bool {
        while !self.is_idle() && !self.waiting.stop.is_asked() {
            self.look().await;
        }
        self.is_idle() && self.ended.values().all(|well| *well)
    }

    /// Looks at the services once. If the manager does not answer, the next look tries again.
    pub(super) async fn look(&mut self) {
        // Most changes are over soon or take long.
        let shortest = self.followed.iter().map(|one| one.begun.elapsed()).min().unwrap_or_default();
        let pause = (shortest / 32).clamp(Duration::from_millis(250), Duration::from_secs(1));
        let since = Instant::now() + pause / 4;
        sleep(pause).await;
        let ids: Vec<_> = self.followed.iter().map(|one| one.service.id()).collect();
        let swarm = self.manager.polls.lock().await.poll(&self.manager.api, &ids, since).await;
        for one in std::mem::take(&mut self.followed) {
            match &swarm {
                Ok(swarm) => self.judge(one, swarm).await,
                Err(error) => self.keep(one, &error.to_string()),
            }
        }
    }

    async fn judge(&mut self, mut one: Followed, swarm: &SwarmSnapshot) {
        let Some(service) = swarm.services.iter().find(|service| service.id() == one.service.id()) else {
            return self.fail(one.service.name(), "somebody has removed the service");
        };
        if let Some(job) = Job::of(service, swarm) {
            return Box::pin(self.judge_job(one, &job)).await;
        }
        if one.may_have_old_login && Assessment::of(service, swarm).may_need_login() {
            one = Box::pin(self.send_login(one, service)).await;
            return self.followed.push(one);
        }
        match one.watcher.look(service, swarm, one.begun.elapsed()) {
            State::Done(how) if one.has_got_login => {
                let how = format!("{how}, after skep has sent today's login of its registry");
                self.done(service.name(), how, one.begun.elapsed())
            }
            State::Done(how) => self.done(service.name(), how, one.begun.elapsed()),
            State::Failed { cause, task: None } => self.fail(service.name(), cause),
            State::Failed { cause, task: Some(task) } => {
                let sent = self.secrets.iter().map(|secret| secret.expose_secret());
                let secrets = Vec::from_iter(sent.chain(secret_values(service.spec().template())));
                let lines = self.manager.last_lines(&task, &secrets).await;
                self.fail_with_log(service.name(), cause, lines)
            }
            State::Resumable => self.resume(service).await,
            State::Underway(health) => {
                let done = health.running as u64;
                let total = health.wanted as u64;
                let progress = Progress { text: health.reason.clone(), done, total };
                if one.reported.replace(progress.clone()).as_ref() != Some(&progress) {
                    (self.waiting.sink)(Event::ServiceProgress { service: health.service, progress });
                }
                self.keep(one, &format!("{done} of {total} tasks run: {}", health.reason));
            }
        }
    }

    /// Tasks that run already are not replaced by this. If it fails, the watch reports the missing image.
    async fn send_login(&self, mut one: Followed, service: &Service) -> Followed {
        one.may_have_old_login = false;
        let spec = service.spec();
        if let Some(login) = self.logins.and_then(|logins| logins.to(&Image::read(spec.image()).registry))
            && let Ok(stored) = self.manager.send(Some(service), spec.clone(), Some(&login)).await
        {
            let must_finish = one.watcher.must_finish;
            one.watcher = ServiceWatcher::new(stored.spec().clone(), Sent::Nothing);
            one.watcher.must_finish = must_finish;
            one.service = stored;
            one.has_got_login = true;
        }
        one
    }

    /// Waits only for a run that the command has asked for. It closes that run itself, so `skep serve` may be off.
    async fn judge_job(&mut self, one: Followed, job: &Job<'_>) {
        let name = job.service.name();
        if !jobs::runs_now(one.service.spec()) {
            return self.done(name, job.outlook(), one.begun.elapsed());
        }
        if job.is_underway() && job.service.run_number() == one.service.run_number() {
            if let Some(step) = job.closing_step()
                && let Err(error) = self.manager.do_job_step(job, step).await
            {
                return self.keep(one, &error.to_string());
            }
            return self.keep(one, "its run goes on; `skep status` will show the result");
        }
        let Some(run) = &job.record.last else { return self.fail(name, "its run has left no result") };
        let result = format!("its run {}", run.in_words());
        if run.ending == Ending::Succeeded {
            self.done(name, result, one.begun.elapsed());
        } else {
            self.fail_with_log(name, result, run.lines.clone());
        }
    }

    /// Goes on watching a service, unless its time is over.
    fn keep(&mut self, one: Followed, state: &str) {
        let grace = one.service.spec().template().stop_grace_period();
        let limit = self.waiting.limit.saturating_add(grace.unwrap_or_default());
        if one.begun.elapsed() > limit {
            self.fail(one.service.name(), format!("after {limit:?}, {state}"))
        } else {
            self.followed.push(one)
        }
    }

    async fn resume(&mut self, service: &Service) {
        let mut spec = service.spec().clone();
        spec.set_label(RESUMED, &service.version().to_string());
        match self.manager.send(Some(service), spec, None).await {
            Ok(stored) => _ = self.follow(stored, Sent::NewTasks),
            Err(error) => self.fail(service.name(), error),
        }
    }
}
