//! Finds containers whose device was plugged in again. They still have the old one, which is dead.

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use super::grant::{Granted, below};
use super::{GRACE_LABEL, note_of};
use crate::host::Host;

/// Has a file for each container with devices, until runc deletes the container.
pub(super) const NOTES: &str = "/run/skep-devices";

pub(super) fn note(id: &str, granted: &[Granted]) -> Option<()> {
    fs::create_dir_all(NOTES).ok()?;
    fs::write(note_of(NOTES, id)?, serde_json::to_vec(granted).ok()?).ok()
}

pub(super) fn noted(host: &Host, id: &str) -> Option<Vec<Granted>> {
    serde_json::from_slice(&host.read(note_of(NOTES, id)?).ok()??).ok()
}

/// Each such container, with the source of its bind.
pub(crate) fn stale(host: &Host) -> Vec<(String, PathBuf)> {
    let one = |id: String| {
        let granted = noted(host, &id)?;
        let has_new =
            |(source, then): &Granted| below(&host.path(source)).iter().any(|now| !then.contains(now));
        Some((id, granted.into_iter().find(has_new)?.0))
    };
    host.names(NOTES).unwrap_or_default().into_iter().filter_map(one).collect()
}

/// The swarm starts a new task for one that ends. udev must not wait for that.
pub(super) fn restart_stale() -> ExitCode {
    let host = Host::real();
    for (id, _) in stale(&host) {
        let unit = format!("--unit=skep-replug-{id:.12}");
        let _ = host.run(
            "systemd-run",
            &["--quiet", "--collect", "--no-block", &unit, "sh", "-c", &stop_if_task(&id)],
        );
    }
    ExitCode::SUCCESS
}

/// The script has no `$`, which systemd would replace. It prints no time for a container that is not a task.
fn stop_if_task(id: &str) -> String {
    let label = |key: &str| format!("(index .Config.Labels \"{key}\")");
    let seconds = format!("and {} (or {} 10)", label("com.docker.swarm.task.id"), label(GRACE_LABEL));
    format!("docker inspect -f '{{{{{seconds}}}}}' {id} | xargs -r docker stop {id} -t")
}
