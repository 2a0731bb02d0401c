//! Replaces the tasks of services without their files: by those of the previous version, or of the same one.

use std::time::{Duration, Instant};

use serde_json::Value;
use tokio::time::sleep;

use super::Manager;
use super::wait::{Followed, Outcome};
use crate::apply::millis;
use crate::engine::Error;
use crate::event::{Event, Sink};

/// Rolls services back, and waits until each one runs or has failed. Returns whether all run.
///
/// # Errors
/// If the engine refuses.
pub async fn rollback(
    manager: &Manager,
    stack: &str,
    services: &[&Value],
    timeout: Duration,
    sink: &Sink,
) -> Result<bool, Error> {
    let mut followed = Vec::new();
    for service in services {
        let stored = send(manager, service, "&rollback=previous", sink).await?;
        followed.push(Followed::back(stored, timeout));
    }
    follow(manager, Some(stack), followed, sink).await
}

/// Replaces the tasks of services as their `update_config` says, and waits. Returns whether all run.
///
/// # Errors
/// If the engine refuses.
pub async fn restart(
    manager: &Manager,
    services: &[&Value],
    timeout: Duration,
    sink: &Sink,
) -> Result<bool, Error> {
    let mut followed = Vec::new();
    for mut service in services.iter().copied().cloned() {
        let task = &mut service["Spec"]["TaskTemplate"];
        task["ForceUpdate"] = (task["ForceUpdate"].as_u64().unwrap_or_default() + 1).into();
        // Engine 28 crashes at the update of a service without it.
        if task["Placement"].is_null() {
            task["Placement"] = serde_json::json!({});
        }
        followed.push(Followed::new(send(manager, &service, "", sink).await?, true, timeout));
    }
    follow(manager, None, followed, sink).await
}

/// Updates a service, and returns it as the engine has it then.
async fn send(manager: &Manager, service: &Value, options: &str, sink: &Sink) -> Result<Value, Error> {
    sink(Event::ServiceStarted { service: service["Spec"]["Name"].as_str().unwrap_or_default().to_owned() });
    let (id, version) = (service["ID"].as_str().unwrap_or_default(), &service["Version"]["Index"]);
    let path = format!("/services/{id}/update?version={version}{options}");
    manager.api.post("update a service", &path, &service["Spec"], None).await?;
    manager.api.get("read a service", &format!("/services/{id}")).await
}

async fn follow(
    manager: &Manager,
    stack: Option<&str>,
    mut followed: Vec<Followed>,
    sink: &Sink,
) -> Result<bool, Error> {
    let begun = Instant::now();
    let mut all_well = true;
    while !followed.is_empty() {
        sleep(Duration::from_millis(250)).await;
        let seen = manager.look(stack).await?;
        let mut underway = Vec::new();
        for mut one in followed {
            let (service, ms) = (one.name(), millis(one.spent()));
            match one.look(&seen, begun.elapsed()) {
                Outcome::Underway(progress) => {
                    if let Some(progress) = progress {
                        sink(Event::ServiceProgress { service, progress });
                    }
                    underway.push(one);
                }
                Outcome::Done(how) => sink(Event::ServiceDone { service, how, ms }),
                Outcome::Failed { cause, log } => {
                    all_well = false;
                    let log = match log.first() {
                        Some(task) => manager.last_lines(task).await,
                        None => Vec::new(),
                    };
                    sink(Event::ServiceFailed { service, cause, log });
                }
            }
        }
        followed = underway;
    }
    Ok(all_well)
}
