//! The advice that leads to a newer engine.

use crate::cluster::Host;
use crate::rules::distribution::DOCKER_ENGINE;

/// How these hosts get Docker's newest release. It names no version, because skep would hold them at that one.
pub fn way_to_newest<'h>(hosts: impl IntoIterator<Item = &'h Host>) -> String {
    let (of_docker, others): (Vec<_>, Vec<_>) =
        hosts.into_iter().partition(|host| host.installed(DOCKER_ENGINE).is_some());
    let commands = match (&of_docker[..], &others[..]) {
        ([_, ..], []) => "`skep upgrade engine`",
        ([], [_, ..]) => "`skep up --replace-engine`",
        _ => "`skep up --replace-engine`, then `skep upgrade engine`",
    };
    format!("write `engine: {{source: docker}}` without a `version`, and run {commands}")
}

/// The advice for a fault that the release `first` has fixed.
pub fn fixed_in(first: &str, host: Option<&Host>) -> String {
    format!("Docker {first} and newer have the fix: {}", way_to_newest(host))
}
