//! Containers that outlive a restart of the engine, because it runs with live-restore.
//!
//! An engine that starts without that option stops them as `docker stop` does, so `restart: unless-stopped` leaves them off.

use std::fs;
use std::path::Path;
use std::time::Duration;

use skep_docker::{Container, ContainerDetails, ContainerFile, Info};

use crate::host::http::{self, SOCKET};
use crate::host::{Fault, Host, engine_data, processes};

pub(super) const OPTION: &str = "live-restore";

/// A restart is also the cure for an engine that hangs, so it does not wait long for answers.
const READ_LIMIT: Duration = Duration::from_secs(5);
const START_LIMIT: Duration = Duration::from_secs(60);

/// The IDs of the containers that run now and may outlive the engine. The engine's files know them also if it hangs or is off.
pub(in super::super) fn survivors(host: &Host) -> Result<Vec<String>, Fault> {
    if is_known_to_run_without_it(host) {
        return Ok(Vec::new());
    }
    let folder = engine_data::root(host).join("containers").display().to_string();
    let mut ids = host.names(&folder)?;
    // Without a valid file, no engine can start a container again.
    ids.retain(|id| {
        let file = fs::read(host.path(format!("{folder}/{id}/config.v2.json"))).unwrap_or_default();
        http::json(&file).is_ok_and(|file| ContainerFile(&file).is_running() == Some(true))
    });
    Ok(ids)
}

fn is_known_to_run_without_it(host: &Host) -> bool {
    // A request to the socket would start a stopped engine.
    processes::find(host).is_some()
        && http::get(&host.path(SOCKET), "/info", READ_LIMIT)
            .is_ok_and(|info| !Info(&info).has_live_restore())
}

/// Starts those of the `survivors` with `restart: unless-stopped` that the new engine has stopped.
pub(in super::super) fn start_again(host: &Host, survivors: &[String]) -> Result<(), Fault> {
    if survivors.is_empty() {
        return Ok(());
    }
    let socket = host.path(SOCKET);
    let listed = http::get(&socket, "/containers/json?all=true", START_LIMIT);
    let mut stopped =
        Vec::from_iter(Container::all(&listed.map_err(|cause| Fault::new("the engine", cause))?));
    // The swarm replaces its own tasks, and may remove their containers at any moment.
    stopped.retain(|container| container.has_exited() && container.service().is_none());
    stopped.retain(|container| survivors.iter().any(|id| id == container.id()));
    let mut faults = Vec::new();
    // The list has the newest container first, and one that uses the network of another is newer than that.
    for container in stopped.iter().rev() {
        if let Err(cause) = start_if_wanted(&socket, container.id()) {
            faults.push(format!("{}: {cause}", container.name()));
        }
    }
    if faults.is_empty() {
        return Ok(());
    }
    let cause = format!("containers have not started again after its restart: {}", faults.join("; "));
    Err(Fault::new("the engine", cause).help("fix that on the host, and start them with `docker start`"))
}

/// Leaves a container alone that the engine has tried to start by itself, because live-restore is not the cause then.
fn start_if_wanted(socket: &Path, id: &str) -> Result<(), String> {
    let details = http::get(socket, &format!("/containers/{id}/json"), START_LIMIT)?;
    if ContainerDetails(&details).restarts_unless_stopped() && ContainerFile(&details).start_error().is_none()
    {
        http::send(socket, &format!("POST /containers/{id}/start"), "", START_LIMIT)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_engine_that_does_not_answer_has_the_survivors_of_its_files() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        assert_eq!(survivors(&host).unwrap(), [""; 0]);
        for (id, runs) in [("app", true), ("off", false)] {
            let file = serde_json::json!({"State": {"Running": runs}}).to_string();
            host.write_system_file(format!("/var/lib/docker/containers/{id}/config.v2.json"), &file).unwrap();
        }
        assert_eq!(survivors(&host).unwrap(), ["app"]);
    }
}
