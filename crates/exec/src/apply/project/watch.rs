//! Starts the services of a project, and waits until they run.

use std::time::Instant;

use skep_agent::host::Fault;
use skep_base::duration::millis;
use skep_base::words::shell_word;
use skep_docker::{Activity, Container, ContainerFile, ContainerState};
use skep_event::Event;
use skep_stack::compose::{Document, Note, ProjectHealth, ProjectService};
use skep_stack::health::Condition;
use skep_stack::permissions::Explanation;
use skep_stack::project::parts;
use skep_stack::project::patience::{Pace, Patience, Start};
use skep_wait::Wait;

use super::Compose;
use super::{ProjectExecutor, masked};
use crate::apply::permissions;

/// A start of services, by their keys.
pub(super) struct Launch<'a> {
    pub(super) document: &'a Document,
    /// Its name in the store.
    pub(super) file: &'a str,
    pub(super) started: &'a [String],
    pub(super) awaited: &'a [String],
    /// Those that may take their time. The others were not well before.
    pub(super) fresh: &'a [String],
}

#[derive(Default)]
pub(super) struct Outcome {
    pub(super) failed: Vec<String>,
    /// Those of them that still start, and may be changing their data.
    pub(super) slow_with_data: Vec<String>,
    /// Why Compose has not finished.
    pub(super) fault: Option<Fault>,
}

impl Outcome {
    /// Whether all run.
    pub(super) fn into_result(self) -> Result<bool, Fault> {
        self.fault.map_or(Ok(self.failed.is_empty()), Err)
    }
}

impl ProjectExecutor<'_> {
    /// Does `work` first. `remark` follows the state of each service that runs. Fails only if the user stops skep, or if the
    /// node does not answer.
    pub(super) async fn watch(
        &self,
        launch: &Launch<'_>,
        work: impl Future<Output = Result<(), Fault>>,
        remark: &str,
    ) -> Result<Outcome, Fault> {
        let Launch { document, awaited, .. } = *launch;
        let sink = self.waiting.sink;
        let begun = Instant::now();
        for service in awaited.iter().filter_map(|key| document.service(key)) {
            sink(Event::ServiceStarted { service: service.name() });
        }
        let (mut outcome, all) = match self.unless_stopped(work).await? {
            Ok(()) => self.start(launch).await?,
            Err(fault) => (Outcome { fault: Some(fault), ..Outcome::default() }, self.check(launch).await?.0),
        };
        for ProjectHealth { key, health, .. } in all {
            let service = health.service.clone();
            if !health.is_well() {
                let log = self.last_lines(document, &key).await;
                let mut cause = health.summary();
                if let Some(refusal) = self.refusal_of_share(&key).await {
                    cause += &format!("; {}; {}", refusal.cause, refusal.help);
                }
                sink(Event::ServiceFailed { service, cause, log });
                outcome.failed.push(key);
            } else if outcome.fault.is_some() {
                sink(Event::ServiceFailed {
                    service,
                    cause: "Compose has not finished".to_owned(),
                    log: Vec::new(),
                });
            } else {
                sink(Event::ServiceDone {
                    service,
                    how: health.summary() + remark,
                    ms: millis(begun.elapsed()),
                });
            }
        }
        Ok(outcome)
    }

    /// What a share has refused to a service. It is read now, because the last version may replace its containers.
    async fn refusal_of_share(&self, key: &str) -> Option<Explanation> {
        let Compose { session, name, .. } = self.compose;
        self.inventory.shares.first()?;
        let containers = self.compose.containers().await.ok()?;
        let own = containers.iter().find(|one| one.place_in_compose() == Some((name, key)))?;
        permissions::explain(session, own.id(), self.inventory).await
    }

    /// Compose gives up if a service that others depend on is unhealthy for a moment. So it gets more tries.
    async fn start(&self, launch: &Launch<'_>) -> Result<(Outcome, Vec<ProjectHealth>), Fault> {
        let mut wait = Wait::new(format!("{} to run", self.compose.name), self.waiting.limit);
        let mut patience = Patience::default();
        let mut due = launch.started.to_vec();
        loop {
            let fault = self.unless_stopped(self.compose.start(launch.file, &due, wait.left())).await?.err();
            let (health, starts) = loop {
                let (health, starts) = self.check(launch).await?;
                if self.waiting.stop.is_asked() {
                    return Err(stopped(self.compose.name));
                }
                if !patience.goes_on(&starts, wait.elapsed()) || !wait.goes_on().await {
                    break (health, starts);
                }
            };
            let keys = |is_meant: &dyn Fn(&Start) -> bool| {
                Vec::from_iter(starts.iter().filter(|one| is_meant(one)).map(|one| one.key.clone()))
            };
            let waiting = keys(&|one| one.pace == Pace::Waits);
            let has_advanced = starts.iter().all(|one| one.pace <= Pace::Waits) && waiting.len() < due.len();
            if waiting.is_empty() || !has_advanced {
                let slow_with_data = keys(&|one| one.has_data && patience.is_slow(one));
                return Ok((Outcome { failed: Vec::new(), slow_with_data, fault }, health));
            }
            due = waiting;
        }
    }

    async fn check(&self, launch: &Launch<'_>) -> Result<(Vec<ProjectHealth>, Vec<Start>), Fault> {
        let compose = &self.compose;
        let containers = compose.containers().await?;
        let states = compose.states(&containers).await.map_err(|error| compose.fault(error))?;
        let health = Note::of(launch.document).only(launch.awaited).judge(compose.session.node(), &states);
        let mut starts = Vec::new();
        for ProjectHealth { key, health, .. } in &health {
            let Some(service) = launch.document.service(key) else { continue };
            let own = Vec::from_iter(containers.iter().filter(|one| service.has(one)));
            let pace = pace(service, health.condition, &own, launch.fresh.contains(key));
            let mut restarts = 0;
            for container in own.iter().filter(|_| pace != Pace::Well) {
                let details = compose
                    .api
                    .container_details(container.id())
                    .await
                    .map_err(|error| compose.fault(error))?;
                restarts += ContainerFile(&details).restarts();
            }
            let mut written = own.iter().flat_map(|one| one.mounts()).filter(|mount| mount.is_writable());
            let has_data =
                service.storage().any(|one| one.is_writable) || written.any(|it| it.volume().is_some());
            starts.push(Start { key: key.clone(), pace, restarts, has_data });
        }
        Ok((health, starts))
    }

    /// The outer fault says that the user has stopped skep.
    pub(super) async fn unless_stopped(
        &self,
        work: impl Future<Output = Result<(), Fault>>,
    ) -> Result<Result<(), Fault>, Fault> {
        tokio::select! {
            done = work => Ok(done.map_err(|fault| self.about_compose(&fault))),
            () = self.waiting.stop.asked() => Err(stopped(self.compose.name)),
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
}

fn pace(
    service: ProjectService<'_>,
    condition: Condition,
    containers: &[&Container],
    is_fresh: bool,
) -> Pace {
    let is_restarting = containers.iter().any(|one| Activity::of(one.status()) == Activity::Restarts);
    match condition {
        Condition::Running if parts::must_end(service) && !containers.is_empty() => Pace::Starts,
        Condition::Running | Condition::Finished => Pace::Well,
        Condition::Failed if is_restarting || !is_fresh => Pace::Struggles,
        Condition::Starting | Condition::Failed => Pace::Starts,
        Condition::Stopped if containers.iter().all(|one| one.state() == ContainerState::Created) => {
            Pace::Waits
        }
        Condition::Stopped => Pace::Ended,
    }
}

fn stopped(project: &str) -> Fault {
    Fault::new(project, "skep was stopped, and Compose finishes its current step")
        .help("run the same command again")
}
