//! Sends the specification of a service to a manager.

use std::time::Duration;

use secrecy::SecretString;
use skep_base::fetch::Cause;
use skep_docker::{Service, Spec, id};
use skep_engine::Error;
use skep_stack::converge::Sent;
use skep_stack::jobs;
use skep_stack::ledger::fingerprint;
use skep_stack::login::Logins;
use skep_wait::Wait;

use super::Manager;
use super::wait::{Waiting, Watch};
use crate::apply::ledger;

/// How long a request is sent again that is refused for a temporary reason.
const PASSING: Duration = Duration::from_secs(5);

/// How long a registry may take to say that it demands a login.
const REGISTRY: Duration = Duration::from_secs(10);

impl Manager {
    /// Creates a service, or updates `running` unless somebody else has changed it. Returns it as the engine then has it.
    /// A job with a schedule rests afterwards. A forced update runs it instead, and the result still shows that.
    pub(in crate::apply) async fn send(
        &self,
        running: Option<&Service>,
        mut spec: Spec,
        login: Option<&SecretString>,
    ) -> Result<Service, Error> {
        if let Some(job) = running
            && jobs::runs_now(&spec)
        {
            return Box::pin(self.run_job(job)).await.map(|started| started.with_spec(&spec));
        }
        let login = match login {
            Some(login) if self.is_login_demanded(spec.image()).await => Some(login),
            _ => None,
        };
        spec.add_placement();
        let mut running = running.cloned();
        let mut wait = None;
        let begin_wait = || Wait::new("the swarm to accept a service", PASSING);
        loop {
            if spec.is_scheduled() {
                if let Some(job) = &mut running {
                    Box::pin(self.close_run(job)).await?;
                    *job = self.unchanged(job).await?;
                }
                spec = spec.for_run(running.as_ref().map_or(0, Service::run_number), 0);
            }
            let sent = match &running {
                Some(running) => {
                    self.api.post("change a service", &running.update_path(), spec.json(), login).await
                }
                None => self.api.post("make a service", "/services/create", spec.json(), login).await,
            };
            match sent {
                Ok(made) => {
                    let stored = self.service(running.as_ref().map_or(id(&made), Service::id)).await?;
                    self.note_change(running.as_ref(), Some(&stored)).await;
                    return Ok(stored);
                }
                Err(error) if may_pass(&error) && wait.get_or_insert_with(begin_wait).goes_on().await => {}
                Err(error) => return Err(error),
            }
            if let Some(running) = &mut running {
                *running = self.unchanged(running).await?;
            }
        }
    }

    /// Whether the registry answers, but not to an anonymous client. The swarm would keep a login on the disks of its nodes.
    async fn is_login_demanded(&self, image: &str) -> bool {
        match tokio::time::timeout(REGISTRY, self.api.image(image, None)).await {
            Ok(Err(refusal)) => !Cause::of_engine(&refusal.to_string()).is_out_of_reach(),
            Ok(Ok(_)) | Err(_) => false,
        }
    }

    /// Sends a request for each service, and waits until each one runs or has failed. Returns whether all run.
    pub(super) async fn send_each(
        &self,
        requests: impl IntoIterator<Item = (&Service, impl Future<Output = Result<Service, Error>>)>,
        waiting: Waiting<'_>,
    ) -> bool {
        let mut watch = Watch::new(self, waiting);
        for (service, request) in requests {
            watch.announce(service.name());
            match request.await {
                Ok(stored) => _ = watch.follow(stored, Sent::NewTasks),
                Err(error) => watch.fail(service.name(), error),
            }
        }
        watch.finish().await
    }

    /// Waits until these services run or have failed, without a change. One that lacks its image gets today's login. Returns
    /// whether all run.
    pub async fn await_start(&self, services: &[&Service], logins: &Logins, waiting: Waiting<'_>) -> bool {
        let mut watch = Watch::new(self, waiting);
        watch.logins = Some(logins);
        for service in services {
            watch.announce(service.name());
            watch.follow((*service).clone(), Sent::Nothing);
        }
        watch.finish().await
    }

    /// Lets a service go back to its previous specification.
    pub(super) async fn send_back(&self, service: &Service) -> Result<Service, Error> {
        if let Some(previous) =
            service.previous().filter(|previous| !previous.has_placement() || previous.is_scheduled())
        {
            return self.send(Some(service), previous.clone(), None).await;
        }
        let path = self.unchanged(service).await?.update_path() + "&rollback=previous";
        self.api.post("roll a service back", &path, service.spec().json(), None).await?;
        let stored = self.service(service.id()).await?;
        self.note_change(Some(service), Some(&stored)).await;
        Ok(stored)
    }

    /// Lets `skep serve` know that a change is skep's own. If that fails, it counts as a change by hand.
    pub(super) async fn note_change(&self, before: Option<&Service>, after: Option<&Service>) {
        let Some(service) = after.or(before) else { return };
        let sum = after.map(fingerprint);
        if before.map(fingerprint) != sum {
            let _ = ledger::change(&self.api, |ledger| ledger.note_sent(service, sum.clone())).await;
        }
    }

    /// Replaces the tasks of a service by new ones of the same specification.
    pub(in crate::apply) async fn force(&self, service: &Service) -> Result<Service, Error> {
        let mut spec = service.spec().clone();
        spec.force_update();
        self.send(Some(service), spec, None).await
    }

    /// The service with this name or ID.
    pub(in crate::apply) async fn service(&self, name: &str) -> Result<Service, Error> {
        self.api.get("read a service", &format!("/services/{name}")).await.map(Service::from)
    }

    /// The service with its newest version number. Fails if its specification has changed.
    pub(super) async fn unchanged(&self, service: &Service) -> Result<Service, Error> {
        let now = self.service(service.id()).await?;
        if now.spec() == service.spec() {
            return Ok(now);
        }
        let message = "somebody else has changed the service; check `skep stack diff`, then deploy again";
        Err(Error::Refused { doing: "change a service", status: 409, message: message.to_owned() })
    }
}

/// The version number also changes with the state of an update, and a port is free a moment after it was given up.
fn may_pass(error: &Error) -> bool {
    matches!(error, Error::Refused { message, .. } if message.contains("out of sequence") || message.contains("already in use"))
}
