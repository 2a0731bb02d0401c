//! Containers that outlive a restart of the engine, because it runs with live-restore.
//!
//! An engine that starts without that option stops them as `docker stop` does, so `restart: unless-stopped` leaves them off.

use std::time::Duration;

use skep_docker::{Container, ContainerDetails, Info};

use crate::host::http::{self, SOCKET};
use crate::host::{Fault, Host, processes};

pub(super) const OPTION: &str = "live-restore";

/// A reload ends it only if the file still has the key.
pub(super) const HOW_TO_END: &str = "write `\"live-restore\": false` in /etc/docker/daemon.json, and run \
    `systemctl reload docker`; a restart by hand may leave containers stopped";

/// A restart is also the cure for an engine that hangs, so it does not wait long for answers.
const READ_LIMIT: Duration = Duration::from_secs(5);
const START_LIMIT: Duration = Duration::from_secs(60);

/// The containers with `restart: unless-stopped` that run now. Empty if no engine with live-restore answers.
pub(super) fn survivors(host: &Host) -> Vec<Container> {
    let get = |path: &str| http::get(&host.path(SOCKET), path, READ_LIMIT).unwrap_or_default();
    // A request to the socket would start a stopped engine.
    if processes::find(host).is_none() || !Info(&get("/info")).has_live_restore() {
        return Vec::new();
    }
    let should_restart = |container: &Container| {
        ContainerDetails(&get(&format!("/containers/{}/json", container.id()))).restarts_unless_stopped()
    };
    Container::all(&get("/containers/json")).filter(should_restart).collect()
}

/// Starts those of the `survivors` that the new engine has stopped.
pub(super) fn start_again(host: &Host, survivors: &[Container]) -> Result<(), Fault> {
    if survivors.is_empty() {
        return Ok(());
    }
    let socket = host.path(SOCKET);
    let listed = http::get(&socket, "/containers/json?all=true", START_LIMIT);
    let listed = listed.map_err(|cause| Fault::new("the engine", cause))?;
    let mut stopped = Vec::from_iter(Container::all(&listed).filter(Container::has_exited));
    stopped.retain(|container| survivors.iter().any(|survivor| survivor.id() == container.id()));
    // The list has the newest container first, and one that uses the network of another is newer than that.
    let faults = Vec::from_iter(stopped.iter().rev().filter_map(|container| {
        let cause =
            http::send(&socket, &format!("POST /containers/{}/start", container.id()), "", START_LIMIT)
                .err()?;
        Some(format!("{}: {cause}", container.name()))
    }));
    if faults.is_empty() {
        return Ok(());
    }
    let cause = format!("containers have not started again after its restart: {}", faults.join("; "));
    Err(Fault::new("the engine", cause).help("fix that on the host, and start them with `docker start`"))
}
