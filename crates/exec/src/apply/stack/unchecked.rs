//! Changes services without the safeguards, for programs that use the library.

#![deprecated = "skep's own commands execute only plans that have passed its gate"]

use secrecy::SecretString;
use serde_json::Value;
use skep_engine::Error;
use skep_event::Sink;
use skep_stack::plan::Observed;

use super::{Deploy, Manager, Waiting};

/// Carries out a plan, and waits until each service runs or has failed. Returns whether all run.
///
/// # Errors
/// Fails if the engine refuses to make a network, config or secret, or to remove a service.
pub async fn deploy(manager: &Manager, deploy: &Deploy<'_>) -> Result<bool, Error> {
    super::deploy::deploy(manager, deploy, None).await
}

/// Removes a stack: its services, and when their tasks are gone, its configs, secrets and networks. Volumes stay.
///
/// # Errors
/// If the engine refuses.
pub async fn remove(manager: &Manager, stack: &str, observed: &Observed, sink: &Sink) -> Result<(), Error> {
    super::remove::remove(manager, stack, observed, sink).await
}

/// Rolls services back, and waits until each one runs or has failed. Returns whether all run.
pub async fn rollback(manager: &Manager, services: &[&Value], waiting: Waiting<'_>) -> bool {
    manager
        .send_each(services.iter().map(|it| (*it, manager.send_back(skep_docker::Service(it)))), waiting)
        .await
}

/// Replaces the tasks of services as their `update_config` says, and waits. Returns whether all run.
pub async fn restart(manager: &Manager, services: &[&Value], waiting: Waiting<'_>) -> bool {
    manager.send_each(services.iter().map(|it| (*it, manager.force(skep_docker::Service(it)))), waiting).await
}

/// Gives a service another specification, and waits. Returns whether it runs.
pub async fn replace(
    manager: &Manager,
    service: &Value,
    spec: &Value,
    login: Option<&SecretString>,
    waiting: Waiting<'_>,
) -> bool {
    manager.send_each([(service, manager.send(Some(service), spec.clone(), login))], waiting).await
}
