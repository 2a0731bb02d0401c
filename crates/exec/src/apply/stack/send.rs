//! Sends the specification of a service to a manager.

use std::time::Duration;

use secrecy::SecretString;
use serde_json::Value;
use skep_docker::{EditSpec, Service};
use skep_engine::Error;
use skep_stack::converge::Sent;
use tokio::time::sleep;

use super::Manager;
use super::wait::{Waiting, Watch};

/// How often a request is sent that is refused for a passing reason.
const TRIES: usize = 20;

impl Manager {
    /// Creates a service, or updates `running` unless somebody else has changed it. Returns it as the engine then has it.
    pub(in crate::apply) async fn send(
        &self,
        running: Option<&Value>,
        mut spec: Value,
        login: Option<&SecretString>,
    ) -> Result<Value, Error> {
        EditSpec(&mut spec).add_placement();
        let (mut running, mut tries) = (running.cloned(), 1..TRIES);
        loop {
            let sent = match &running {
                Some(running) => {
                    self.api.post("change a service", &Service(running).update_path(), &spec, login).await
                }
                None => self.api.post("make a service", "/services/create", &spec, login).await,
            };
            match sent {
                Ok(made) => return self.read_service(Service(running.as_ref().unwrap_or(&made))).await,
                Err(error) if may_pass(&error) && tries.next().is_some() => {
                    sleep(Duration::from_millis(100)).await
                }
                Err(error) => return Err(error),
            }
            if let Some(running) = &mut running {
                *running = self.unchanged(Service(running)).await?;
            }
        }
    }

    /// Sends a request for each service, and waits until each one runs or has failed. Returns whether all run.
    pub(super) async fn send_each(
        &self,
        requests: impl IntoIterator<Item = (&Value, impl Future<Output = Result<Value, Error>>)>,
        waiting: Waiting<'_>,
    ) -> bool {
        let mut watch = Watch::new(self, waiting);
        for (service, request) in requests {
            watch.announce(Service(service).name());
            match request.await {
                Ok(stored) => _ = watch.follow(stored, Sent::NewTasks),
                Err(error) => watch.fail(Service(service).name(), error),
            }
        }
        watch.finish().await
    }

    /// Lets a service go back to its previous specification.
    pub(super) async fn send_back(&self, service: Service<'_>) -> Result<Value, Error> {
        if let Some(previous) = service.previous().filter(|previous| !previous.has_placement()) {
            return self.send(Some(service.0), previous.0.clone(), None).await;
        }
        let path = Service(&self.unchanged(service).await?).update_path() + "&rollback=previous";
        self.api.post("roll a service back", &path, service.spec().0, None).await?;
        self.read_service(service).await
    }

    /// Replaces the tasks of a service by new ones of the same specification.
    pub(in crate::apply) async fn force(&self, service: Service<'_>) -> Result<Value, Error> {
        let mut spec = service.spec().0.clone();
        EditSpec(&mut spec).force_update();
        self.send(Some(service.0), spec, None).await
    }

    /// The service with this name or ID.
    pub(in crate::apply) async fn service(&self, name: &str) -> Result<Value, Error> {
        self.api.get("read a service", &format!("/services/{name}")).await
    }

    async fn read_service(&self, service: Service<'_>) -> Result<Value, Error> {
        self.service(service.id()).await
    }

    /// The service with its newest version number. Fails if its specification has changed.
    pub(super) async fn unchanged(&self, service: Service<'_>) -> Result<Value, Error> {
        let now = self.read_service(service).await?;
        if Service(&now).spec() == service.spec() {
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
