//! Removes a stack, or the old versions of its configs and secrets.

use std::time::{Duration, Instant};

use skep_base::duration::millis;
use skep_docker::{Service, SwarmSnapshot, of_stack};
use skep_engine::{Error, query};
use skep_event::{Event, Sink};
use skep_stack::plan::StackPlan;
use skep_stack::removals::unused_versions;
use skep_wait::Wait;

use super::Manager;

/// How long tasks may take to stop, in addition to their `stop_grace_period`.
const STOPPING: Duration = Duration::from_secs(120);

/// Removes a stack: its services, and when their tasks are gone, its configs, secrets and networks. Volumes stay.
pub(super) async fn remove(
    manager: &Manager,
    stack: &str,
    swarm: &SwarmSnapshot,
    sink: &Sink,
) -> Result<(), Error> {
    services(manager, stack, swarm, sink).await?;
    for (path, list) in [("secrets", &swarm.secrets), ("configs", &swarm.configs)] {
        for one in of_stack(list, stack) {
            manager.api.delete("remove a config or secret", &format!("/{path}/{}", one.id())).await?;
        }
    }
    for network in of_stack(&swarm.networks, stack) {
        manager.remove_network(network.id()).await?;
    }
    Ok(())
}

/// Removes the services of a stack, and waits until their tasks are gone.
pub(super) async fn services(
    manager: &Manager,
    stack: &str,
    swarm: &SwarmSnapshot,
    sink: &Sink,
) -> Result<(), Error> {
    let begun = Instant::now();
    let services: Vec<_> = of_stack(&swarm.services, stack).collect();
    for service in &services {
        sink(Event::ServiceStarted { service: service.name().to_owned() });
        manager.delete_service(service).await?;
    }
    manager.await_no_tasks(&services).await?;
    for service in services {
        let ms = millis(begun.elapsed());
        sink(Event::ServiceDone { service: service.name().to_owned(), how: "removed".to_owned(), ms });
    }
    Ok(())
}

/// Removes the configs and secrets that a plan has named, if nothing needs them: no service, no previous version of a
/// service (for a rollback), and no task that has not ended.
pub async fn clean_as_planned(manager: &Manager, plan: &StackPlan, swarm: &SwarmSnapshot) {
    let mut unused = unused_versions(&plan.stack, swarm);
    unused.retain(|version| plan.removals.contains(version));
    for version in unused {
        let Some(kind) = version.file_kind() else { continue };
        // If somebody has started to use it, the engine refuses, and it stays.
        let _ =
            manager.api.delete("remove an old version", &format!("/{}/{}", kind.section(), version.id)).await;
    }
}

impl Manager {
    pub(super) async fn delete_service(&self, service: &Service) -> Result<(), Error> {
        self.api.delete("remove a service", &format!("/services/{}", service.id())).await?;
        if service.spec().is_scheduled() {
            // If this fails, `skep serve` does it later.
            let _ = self.forget_removed_jobs().await;
        }
        self.note_change(Some(service), None).await;
        Ok(())
    }

    /// Waits until the tasks of removed services have stopped. Those of jobs and of nodes that are down stay on record.
    pub(super) async fn await_no_tasks(&self, services: &[&Service]) -> Result<(), Error> {
        let grace = services.iter().filter_map(|service| service.spec().template().stop_grace_period());
        let limit = STOPPING + grace.max().unwrap_or_default();
        let mut wait = Wait::new("the tasks to stop", limit);
        loop {
            let now = self.task_snapshot().await?;
            if !services.iter().flat_map(|service| now.tasks_of(service)).any(|task| now.is_alive(task)) {
                return Ok(());
            }
            if !wait.goes_on().await {
                return Err(Error::Timeout { doing: "stop all tasks", after: limit });
            }
        }
    }

    /// Removes a network. Tries again for a while, because nodes release a network a moment after its last task.
    async fn remove_network(&self, id: &str) -> Result<(), Error> {
        const DOING: &str = "remove a network";
        let mut wait = Wait::new("the nodes to release a network", Duration::from_secs(20));
        loop {
            match self.api.delete(DOING, &format!("/networks/{}", query(id))).await {
                Err(Error::Refused { .. }) if wait.goes_on().await => {}
                other => return other,
            }
        }
    }
}
