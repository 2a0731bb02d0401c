//! Executes the plan of a project, and goes back to its last files if that fails.

use std::time::{Duration, Instant};

use skep_agent::host::Fault;
use skep_base::words::shell_word;
use skep_event::Event;
use skep_gate::Allowed;
use skep_gate::project::{ProjectChange, Rollout, SET_ASIDE, Work};
use skep_stack::compose::{Document, Note, ProjectHealth};
use skep_stack::health::Condition;
use skep_wait::Wait;

use super::{CURRENT, Compose, NEXT};
use crate::apply::millis;
use crate::apply::stack::Waiting;
use crate::apply::stack::logs::masked_line;
use crate::fleet::HostSession;

/// How long a container may end again and again. A program often does so until its database runs.
const FAILING: Duration = Duration::from_secs(30);

/// Executes an allowed plan on one node.
pub struct ProjectExecutor<'a> {
    compose: Compose<'a>,
    change: &'a Allowed<ProjectChange>,
    waiting: Waiting<'a>,
}

impl<'a> ProjectExecutor<'a> {
    /// The executor for the node of this session.
    pub fn new(session: &'a HostSession, change: &'a Allowed<ProjectChange>, waiting: Waiting<'a>) -> Self {
        Self { compose: Compose::new(session, &change.shown.stack), change, waiting }
    }

    /// Sends the files of a deployment, and lets Compose check them. No container stops for that.
    pub async fn prepare(&self) -> Result<(), Fault> {
        let Some(rollout) = self.change.rollout() else { return Ok(()) };
        let sent = async {
            // If the first deployment fails or is killed, it goes back to the user's own files, or goes on from them.
            if let Some(last) = &rollout.last
                && rollout.adopts
            {
                self.compose.send(last).await?;
                self.compose.keep(last).await?;
            }
            self.compose.send(&rollout.wanted).await
        };
        sent.await.map_err(|fault| self.about_compose(&fault).help("no container was changed"))
    }

    /// Removes the project from a node that it leaves.
    pub async fn leave(&self) -> Result<(), Fault> {
        self.compose.remove().await
    }

    /// Does the work. Returns whether all its services run.
    pub async fn run(&self) -> Result<bool, Fault> {
        match &self.change.work {
            Work::Deploy(rollout) => Box::pin(self.deploy(rollout)).await,
            Work::Restart(deployed, keys) => {
                let restart = async {
                    self.compose.stop(keys).await?;
                    self.compose.start(CURRENT, keys, self.waiting.limit).await
                };
                Ok(self.watch(deployed, keys, restart).await?.is_empty())
            }
            Work::Remove => self.remove().await.map(|()| true),
        }
    }

    async fn remove(&self) -> Result<(), Fault> {
        let begun = Instant::now();
        let services = || self.change.shown.services.iter().map(|service| service.name.clone());
        services().for_each(|service| (self.waiting.sink)(Event::ServiceStarted { service }));
        self.compose.remove().await?;
        for service in services() {
            (self.waiting.sink)(Event::ServiceDone {
                service,
                how: "removed".to_owned(),
                ms: millis(begun.elapsed()),
            });
        }
        Ok(())
    }

    async fn deploy(&self, rollout: &Rollout) -> Result<bool, Fault> {
        let compose = &self.compose;
        let has_way_back = rollout.last.is_some() || !rollout.replaced.is_empty();
        if !has_way_back {
            compose.keep(&rollout.wanted).await?;
        }
        let change = async {
            self.set_aside(rollout).await?;
            compose.remove_services(&rollout.removed).await?;
            compose.make(NEXT, &rollout.made).await?;
            compose.start(NEXT, &rollout.started, self.waiting.limit).await
        };
        let failed = self.watch(&rollout.wanted, &rollout.awaited, change).await;
        if self.waiting.stop.is_asked() {
            return Err(stopped(compose.name));
        }
        let is_at_fault = |key: &String| failed.as_ref().map_or(true, |failed| failed.contains(key));
        if has_way_back && rollout.changed.iter().any(is_at_fault) {
            let cause = failed.err().map(|fault| format!(" ({})", fault.cause)).unwrap_or_default();
            return Err(self.go_back(rollout, &cause).await);
        }
        compose.keep(&rollout.wanted).await?;
        compose.run("tidy_up").await?;
        Ok(failed?.is_empty())
    }

    /// Stops the single containers for good, and frees their names.
    async fn set_aside(&self, rollout: &Rollout) -> Result<(), Fault> {
        for (old, id) in rollout.single_containers() {
            self.compose.api.retire(id).await.map_err(|error| self.compose.fault(error))?;
            self.rename(id, &format!("{}{SET_ASIDE}", old.name)).await?;
        }
        Ok(())
    }

    async fn rename(&self, id: &str, name: &str) -> Result<(), Fault> {
        let [id, name] = [id, name].map(shell_word);
        let script = format!(
            "[ \"$(docker inspect -f '{{{{.Name}}}}' {id})\" = /{name} ] || docker rename {id} {name}"
        );
        self.compose.run(&script).await.map(drop)
    }

    /// Returns what has become of the project.
    async fn go_back(&self, rollout: &Rollout, cause: &str) -> Fault {
        let name = self.compose.name;
        let why_not = match Box::pin(self.run_last_version(rollout)).await {
            Ok(failed) if failed.is_empty() => {
                return Fault::new(
                    name,
                    format!("the new version has failed{cause}, so the last one runs again"),
                )
                .help("correct the files, and deploy it again");
            }
            Ok(failed) => failed.join(", "),
            Err(fault) => fault.cause,
        };
        Fault::new(name, format!("the new version has failed{cause}, and so has the last one: {why_not}"))
            .help(format!("see `skep stack ps {name}` and `skep stack logs {name}`"))
    }

    async fn run_last_version(&self, rollout: &Rollout) -> Result<Vec<String>, Fault> {
        let compose = &self.compose;
        let was_there = |key: &String| rollout.last.as_ref().is_some_and(|last| last.service(key).is_some());
        let (old, new): (Vec<_>, Vec<_>) =
            rollout.changed.iter().chain(&rollout.removed).cloned().partition(was_there);
        compose.remove_services(&new).await?;
        for (single, id) in rollout.single_containers() {
            self.rename(id, single.name).await?;
            compose.api.revive(id, single.restart).await.map_err(|error| compose.fault(error))?;
        }
        let Some(last) = &rollout.last else { return compose.remove().await.map(|()| Vec::new()) };
        let change = async {
            compose.make(CURRENT, &old).await?;
            compose.start(CURRENT, &old, self.waiting.limit).await
        };
        let failed = self.watch(last, &old, change).await?;
        compose.run("tidy_up").await.map(|_| failed)
    }

    /// Does `work`, and waits until these services run. Returns the keys of those that have failed.
    async fn watch(
        &self,
        document: &Document,
        keys: &[String],
        work: impl Future<Output = Result<(), Fault>>,
    ) -> Result<Vec<String>, Fault> {
        let Waiting { sink, stop, .. } = self.waiting;
        let begun = Instant::now();
        for service in keys.iter().filter_map(|key| document.service(key)) {
            sink(Event::ServiceStarted { service: service.name() });
        }
        let done = tokio::select! {
            done = work => done.map_err(|fault| self.about_compose(&fault)),
            () = stop.asked() => return Err(stopped(self.compose.name)),
        };
        let note = Note::of(document).only(keys);
        let mut failed = Vec::new();
        for ProjectHealth { key, health, .. } in self.settle(&note).await? {
            let service = health.service.clone();
            if health.is_well() && done.is_ok() {
                sink(Event::ServiceDone { service, how: health.summary(), ms: millis(begun.elapsed()) });
            } else if health.is_well() {
                sink(Event::ServiceFailed {
                    service,
                    cause: "Compose has not finished".to_owned(),
                    log: Vec::new(),
                });
            } else {
                sink(Event::ServiceFailed {
                    service,
                    cause: health.summary(),
                    log: self.last_lines(document, &key).await,
                });
                failed.push(key);
            }
        }
        done.map(|()| failed)
    }

    /// Waits until no service starts any more, or one has failed for too long.
    async fn settle(&self, note: &Note) -> Result<Vec<ProjectHealth>, Fault> {
        let mut wait = Wait::new(format!("{} to run", note.name), self.waiting.limit);
        loop {
            let all = self.compose.judge(note).await?;
            let is_open = |one: &ProjectHealth| match one.health.condition {
                Condition::Starting => true,
                Condition::Failed => wait.elapsed() < FAILING,
                Condition::Finished | Condition::Running | Condition::Stopped => false,
            };
            if !all.iter().any(is_open) || self.waiting.stop.is_asked() || !wait.goes_on().await {
                return Ok(all);
            }
        }
    }

    async fn last_lines(&self, document: &Document, key: &str) -> Vec<String> {
        let script = format!(
            "containers -f label=com.docker.compose.service={} | head -n 1 | xargs -r docker logs --tail 5 2>&1",
            shell_word(key)
        );
        // Without its secrets, a log cannot be masked.
        match tokio::try_join!(self.compose.run(&script), self.secrets_on_node(document)) {
            Ok((printed, secrets)) => {
                String::from_utf8_lossy(&printed).lines().map(|line| masked(line, &secrets)).collect()
            }
            Err(_) => vec!["(skep cannot read its log)".to_owned()],
        }
    }

    /// The last files of a project do not have the contents of its secrets.
    async fn secrets_on_node(&self, document: &Document) -> Result<Vec<String>, Fault> {
        let script = "for file in \"$folder\"/files/*; do cat \"$file\" || true; echo; done";
        let mut secrets = document.secrets();
        secrets.push(String::from_utf8_lossy(&self.compose.run(script).await?).into_owned());
        Ok(secrets)
    }

    /// Compose may repeat a value of the file in its error.
    fn about_compose(&self, fault: &Fault) -> Fault {
        let secrets = self.change.rollout().map(|rollout| rollout.wanted.secrets()).unwrap_or_default();
        Fault::new(
            self.compose.name,
            format!("Compose on {}: {}", fault.what, masked(&fault.cause, &secrets)),
        )
    }
}

fn masked(line: &str, secrets: &[String]) -> String {
    masked_line(line, &Vec::from_iter(secrets.iter().map(String::as_str)))
}

fn stopped(project: &str) -> Fault {
    Fault::new(project, "skep was stopped, and Compose finishes its current step")
        .help("run the same command again")
}
