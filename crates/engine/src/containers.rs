//! Stops and starts containers that no swarm looks after.

use std::time::Duration;

use serde_json::Value;
use skep_docker::{Container, Service, StoredImage, request};
use skep_wait::Wait;

use super::{Api, Error, query};

/// The answer if a container is in the wanted state already.
const NOT_MODIFIED: u16 = 304;

impl Api {
    /// What the engine says about itself, for [`skep_docker::Info`].
    pub async fn info(&self) -> Result<Value, Error> {
        self.get("describe itself", "/info").await
    }

    /// All images.
    pub async fn stored_images(&self) -> Result<Vec<StoredImage>, Error> {
        Ok(self.list("list the images", "/images/json").await?.iter().map(StoredImage::from).collect())
    }

    /// All that the engine knows about a container. Null if it is gone by now.
    pub async fn container_details(&self, id: &str) -> Result<Value, Error> {
        match self.get("describe a container", &format!("/containers/{id}/json")).await {
            Err(Error::Refused { status: 404, .. }) => Ok(Value::Null),
            answer => answer,
        }
    }

    /// All containers, also those that have ended.
    pub async fn all_containers(&self) -> Result<Vec<Container>, Error> {
        let listed = self.list("list the containers", "/containers/json?all=1").await?;
        Ok(listed.iter().map(Container::from).collect())
    }

    /// Stops a container for good: it loses its restart policy first, so no reboot starts it again.
    pub async fn retire(&self, id: &str) -> Result<(), Error> {
        self.retire_within(id, None).await
    }

    /// Without `grace`, the container gets its own time to stop.
    async fn retire_within(&self, id: &str, grace: Option<Duration>) -> Result<(), Error> {
        self.set_restart_policy(id, "no").await?;
        let verb = grace.map_or("stop".to_owned(), |grace| format!("stop?t={}", grace.as_secs()));
        // Its grace period may be longer than the limit of a request.
        let stop = async || match self.turn("stop a container", id, &verb).await {
            Err(Error::Timeout { .. }) => Ok(None),
            other => other.map(Some),
        };
        self.limits.drained("stop a container", stop).await
    }

    /// Stops the tasks of an earlier membership. An engine whose swarm mode has failed leaves without stopping them, and
    /// they would run beside their successors. Only for an engine that is in no swarm. Only `manager` knows their grace periods.
    pub async fn stop_former_tasks(&self, manager: &Api) -> Result<(), Error> {
        for task in self.all_containers().await?.iter().filter(|one| one.is_alive()) {
            let Some(service) = task.service() else { continue };
            self.retire_within(task.id(), manager.grace_period(service).await).await?;
        }
        Ok(())
    }

    async fn grace_period(&self, service: &str) -> Option<Duration> {
        let service =
            Service::from(self.get("read a service", &format!("/services/{}", query(service))).await.ok()?);
        service.spec().template().stop_grace_period()
    }

    /// Gives a container this restart policy, and starts it.
    pub async fn revive(&self, id: &str, policy: &str) -> Result<(), Error> {
        self.set_restart_policy(id, policy).await?;
        // An engine removes an overlay network some moments after its last task, also if a container is joining it.
        let mut wait =
            Wait::new("the network of a container", Duration::from_secs(20)).every(Duration::from_secs(1));
        loop {
            match self.turn("start a container", id, "start").await {
                Err(Error::Refused { message, .. })
                    if message.contains("network")
                        && message.contains("not found")
                        && wait.goes_on().await => {}
                other => return other,
            }
        }
    }

    /// Waits until these containers are healthy or unhealthy, but no longer than a minute.
    pub async fn await_health(&self, ids: &[&str]) -> Result<(), Error> {
        let is_starting = |one: &Container| ids.contains(&one.id()) && one.awaits_health();
        let mut wait = Wait::new("containers to become healthy", Duration::from_secs(60));
        while self.all_containers().await?.iter().any(is_starting) && wait.goes_on().await {}
        Ok(())
    }

    /// Waits until this engine has no task of a stack that runs or may still start. The managers forget a task earlier.
    pub async fn await_no_task_of(&self, stack: &str) -> Result<(), Error> {
        let is_left = |one: &Container| {
            one.labels().stack() == Some(stack) && (one.is_alive() || one.waits_since().is_some())
        };
        let look = async || Ok((!self.all_containers().await?.iter().any(is_left)).then_some(()));
        self.limits.drained("stop all tasks", look).await
    }

    async fn set_restart_policy(&self, id: &str, policy: &str) -> Result<(), Error> {
        let (path, body) = (format!("/containers/{id}/update"), request::restart_policy(policy));
        self.post("change a restart policy", &path, &body, None).await.map(drop)
    }

    async fn turn(&self, doing: &'static str, id: &str, verb: &str) -> Result<(), Error> {
        let request =
            super::api::request(hyper::Method::POST, &format!("/containers/{id}/{verb}"), None, None);
        match self.text(doing, request).await {
            Ok(_) | Err(Error::Refused { status: NOT_MODIFIED, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
