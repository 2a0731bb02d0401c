//! Files that services would lose or spoil.

pub(super) mod backups;
pub(super) mod databases;
pub(super) mod moved;
pub(super) mod replaced;
#[cfg(test)]
mod tests;

use std::path::Path;

/// Paths that belong to each host itself. Services read them, or reach the host through them, and keep nothing there.
const OF_THE_HOST: &[&str] = &[
    "/boot",
    "/dev",
    "/etc/group",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/localtime",
    "/etc/machine-id",
    "/etc/os-release",
    "/etc/passwd",
    "/etc/resolv.conf",
    "/etc/ssl",
    "/etc/timezone",
    "/lib",
    "/proc",
    "/run",
    "/sys",
    "/tmp",
    "/usr/lib",
    "/usr/share",
    "/var/lib/docker",
    "/var/log",
    "/var/run",
];

/// Whether a path belongs to the host itself, and not to a service.
fn is_of_the_host(path: &Path) -> bool {
    path == Path::new("/") || OF_THE_HOST.iter().any(|of_the_host| path.starts_with(of_the_host))
}
