//! Sends the specification of a service to a manager.

use std::time::Duration;

use secrecy::SecretString;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::Manager;
use crate::engine::Error;
use crate::stack::tasks::text;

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
        // Without a placement, the leader's engine crashes if an update finds a task that is right already.
        if spec["TaskTemplate"]["Placement"].is_null() {
            spec["TaskTemplate"]["Placement"] = json!({});
        }
        let (mut running, mut tries) = (running.cloned(), 1..TRIES);
        loop {
            let sent = match &running {
                Some(running) => self.api.post("change a service", &update_path(running), &spec, login).await,
                None => self.api.post("make a service", "/services/create", &spec, login).await,
            };
            match sent {
                Ok(made) => return self.read_service(running.as_ref().unwrap_or(&made)).await,
                Err(error) if may_pass(&error) && tries.next().is_some() => {
                    sleep(Duration::from_millis(100)).await
                }
                Err(error) => return Err(error),
            }
            if let Some(running) = &mut running {
                *running = self.unchanged(running).await?;
            }
        }
    }

    /// Lets a service go back to its previous specification.
    pub(super) async fn send_back(&self, service: &Value) -> Result<Value, Error> {
        let previous = &service["PreviousSpec"];
        if previous["TaskTemplate"]["Placement"].is_null() {
            return self.send(Some(service), previous.clone(), None).await;
        }
        let path = update_path(&self.unchanged(service).await?) + "&rollback=previous";
        self.api.post("roll a service back", &path, &service["Spec"], None).await?;
        self.read_service(service).await
    }

    /// Replaces the tasks of a service by new ones of the same specification.
    pub(in crate::apply) async fn force(&self, service: &Value) -> Result<Value, Error> {
        let mut spec = service["Spec"].clone();
        let counter = &mut spec["TaskTemplate"]["ForceUpdate"];
        *counter = (counter.as_u64().unwrap_or_default() + 1).into();
        self.send(Some(service), spec, None).await
    }

    /// The service with this name or ID.
    pub(in crate::apply) async fn service(&self, name: &str) -> Result<Value, Error> {
        self.api.get("read a service", &format!("/services/{name}")).await
    }

    async fn read_service(&self, service: &Value) -> Result<Value, Error> {
        self.service(text(&service["ID"])).await
    }

    /// The service with its newest version number. Fails if its specification has changed.
    async fn unchanged(&self, service: &Value) -> Result<Value, Error> {
        let now = self.read_service(service).await?;
        if now["Spec"] == service["Spec"] {
            return Ok(now);
        }
        let message = "somebody else has changed the service; check `skep stack diff`, then deploy again";
        Err(Error::Refused { doing: "change a service", status: 409, message: message.to_owned() })
    }
}

fn update_path(service: &Value) -> String {
    format!("/services/{}/update?version={}", text(&service["ID"]), service["Version"]["Index"])
}

/// The version number also changes with the state of an update, and a port is free a moment after it was given up.
fn may_pass(error: &Error) -> bool {
    matches!(error, Error::Refused { message, .. } if message.contains("out of sequence") || message.contains("already in use"))
}
