//! Replaces the tasks of services without their files: by those of the previous version, of the same one, or of another.

use secrecy::SecretString;
use serde_json::Value;

use super::Manager;
use super::wait::{Waiting, Watch};
use crate::engine::Error;
use crate::stack::converge::Sent;
use crate::stack::tasks::name;

/// Rolls services back, and waits until each one runs or has failed. Returns whether all run.
pub async fn rollback(manager: &Manager, services: &[&Value], waiting: Waiting<'_>) -> bool {
    each(Watch::new(manager, waiting), services, async |service| manager.send_back(service).await).await
}

/// Replaces the tasks of services as their `update_config` says, and waits. Returns whether all run.
pub async fn restart(manager: &Manager, services: &[&Value], waiting: Waiting<'_>) -> bool {
    each(Watch::new(manager, waiting), services, async |service| manager.force(service).await).await
}

/// Gives a service another specification, and waits. Returns whether it runs.
pub async fn replace(
    manager: &Manager,
    service: &Value,
    spec: &Value,
    login: Option<&SecretString>,
    waiting: Waiting<'_>,
) -> bool {
    let send = async |service: &Value| manager.send(Some(service), spec.clone(), login).await;
    each(Watch::new(manager, waiting), &[service], send).await
}

async fn each(
    mut watch: Watch<'_>,
    services: &[&Value],
    send: impl AsyncFn(&Value) -> Result<Value, Error>,
) -> bool {
    for service in services {
        watch.announce(name(service));
        match send(service).await {
            Ok(stored) => _ = watch.follow(stored, Sent::NewTasks),
            Err(error) => watch.fail(name(service), error),
        }
    }
    watch.finish().await
}
