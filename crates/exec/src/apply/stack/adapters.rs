//! Promised methods that use raw JSON, and the promised functions that change services without the gate. Both need what is
//! private to this crate; all other adapters are in `src/adapters/`. The program calls none of them.

// So clippy fails if the program calls one, and users of the library get no warning.
#![cfg_attr(clippy, deprecated = "only for programs that use the library")]
#![cfg_attr(clippy, expect(deprecated, reason = "adapters use each other"))]

use secrecy::SecretString;
use serde_json::Value;
use skep_docker::{Service, read_all};
use skep_engine::Error;
use skep_event::Sink;
use skep_stack::adapters::Observed;
use skep_stack::pins::Pin;

use super::{Deploy, Manager, Waiting};

impl Manager {
    /// Lists the services, tasks, networks, configs, secrets and nodes of the swarm.
    pub async fn observe(&self) -> Result<Observed, Error> {
        self.snapshot().await.map(Observed::from)
    }

    /// Lists only the services, tasks and nodes.
    pub async fn running(&self) -> Result<Observed, Error> {
        self.task_snapshot().await.map(Observed::from)
    }

    /// The earlier name of [`Self::add_pins`].
    pub async fn tie(&self, pins: &[Pin]) -> Result<(), Error> {
        self.add_pins(pins).await
    }

    /// Creates a network, and waits until it has its addresses.
    pub async fn make_network(&self, spec: &Value) -> Result<(), Error> {
        self.add_network(&spec.clone().into()).await
    }
}

/// Carries out a plan, and waits until each service runs or has failed. Returns whether all run.
pub async fn deploy(manager: &Manager, deploy: &Deploy<'_>) -> Result<bool, Error> {
    super::deploy::deploy(manager, deploy, None).await
}

/// Removes a stack: its services, and when their tasks are gone, its configs, secrets and networks. Volumes stay.
pub async fn remove(manager: &Manager, stack: &str, observed: &Observed, sink: &Sink) -> Result<(), Error> {
    super::remove::remove(manager, stack, &observed.into(), sink).await
}

/// Rolls services back, and waits until each one runs or has failed. Returns whether all run.
pub async fn rollback(manager: &Manager, services: &[&Value], waiting: Waiting<'_>) -> bool {
    let services: Vec<Service> = read_all(services.iter().copied().cloned());
    manager.send_each(services.iter().map(|service| (service, manager.send_back(service))), waiting).await
}

/// Replaces the tasks of services as their `update_config` says, and waits. Returns whether all run.
pub async fn restart(manager: &Manager, services: &[&Value], waiting: Waiting<'_>) -> bool {
    let services: Vec<Service> = read_all(services.iter().copied().cloned());
    manager.send_each(services.iter().map(|service| (service, manager.force(service))), waiting).await
}

/// Gives a service another specification, and waits. Returns whether it runs.
pub async fn replace(
    manager: &Manager,
    service: &Value,
    spec: &Value,
    login: Option<&SecretString>,
    waiting: Waiting<'_>,
) -> bool {
    let service = &Service::from(service.clone());
    manager.send_each([(service, manager.send(Some(service), spec.clone().into(), login))], waiting).await
}
