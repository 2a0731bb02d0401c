//! Finds containers whose device was plugged in again. They still have the old one, which is dead.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use super::grant::{Granted, below};
use crate::host::Host;

/// Has a file for each container with devices, until runc deletes the container.
const NOTES: &str = "/run/skep-devices";

fn file(id: &str) -> Option<PathBuf> {
    (!id.is_empty() && id.bytes().all(|byte| byte.is_ascii_hexdigit())).then(|| Path::new(NOTES).join(id))
}

pub(super) fn note(id: &str, granted: &[Granted]) -> Option<()> {
    fs::create_dir_all(NOTES).ok()?;
    fs::write(file(id)?, serde_json::to_vec(granted).ok()?).ok()
}

pub(super) fn noted(host: &Host, id: &str) -> Option<Vec<Granted>> {
    serde_json::from_slice(&host.read(file(id)?).ok()??).ok()
}

pub(super) fn forget(id: &str) {
    let _ = file(id).map(fs::remove_file);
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
        let verb = format!(
            "if docker inspect -f '{{{{.Config.Labels}}}}' {id} | grep -q com.docker.swarm.task; then docker stop {id}; fi"
        );
        let _ = host.run("systemd-run", &["--quiet", "--collect", "--no-block", &unit, "sh", "-c", &verb]);
    }
    ExitCode::SUCCESS
}
