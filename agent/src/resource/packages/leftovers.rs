//! Files of a removed engine package that act when the package is purged, perhaps months later.
//!
//! The purge of `docker.io` empties /var/lib/docker, whichever engine uses that folder by then. The purge of any engine or
//! containerd disables the units of its successor, because they have the same names.

use crate::host::dpkg::Status;
use crate::host::{Fault, Host, processes};

/// A file that a removed package leaves on a host.
#[derive(Debug)]
pub struct Leftover {
    /// The name of the package.
    pub package: &'static str,
    /// The path of the file.
    pub path: &'static str,
    /// What the file does at a purge.
    pub harm: Harm,
}

/// What a [`Leftover`] does at the purge of its package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Harm {
    /// It deletes all images, volumes and the swarm.
    DeletesData,
    /// It keeps the present engine from starting at boot.
    DisablesEngine,
}

/// All leftovers, the worst first.
pub const LEFTOVERS: [Leftover; 5] = [
    Leftover {
        package: "docker.io",
        path: "/var/lib/docker/nuke-graph-directory.sh",
        harm: Harm::DeletesData,
    },
    purge_script("docker.io", "/var/lib/dpkg/info/docker.io.postrm"),
    purge_script("containerd", "/var/lib/dpkg/info/containerd.postrm"),
    purge_script("docker-ce", "/var/lib/dpkg/info/docker-ce.postrm"),
    purge_script("containerd.io", "/var/lib/dpkg/info/containerd.io.postrm"),
];

/// Without its script, dpkg still removes the package's own configuration files.
const fn purge_script(package: &'static str, path: &'static str) -> Leftover {
    Leftover { package, path, harm: Harm::DisablesEngine }
}

/// The leftovers that a host must not have. `has_package` includes packages that are only half installed or half removed.
pub fn harmful(
    has_engine: bool,
    has_package: impl Fn(&str) -> bool,
) -> impl Iterator<Item = &'static Leftover> {
    let of_removed = LEFTOVERS.iter().filter(move |leftover| !has_package(leftover.package));
    of_removed.filter(move |leftover| has_engine || leftover.harm == Harm::DeletesData)
}

/// Removes the harmful leftovers, if a step has installed or removed a package of the engine.
pub(super) fn remove(before: &Status, after: &Status, host: &Host) -> Result<(), Fault> {
    if LEFTOVERS.iter().all(|leftover| has(before, leftover.package) == has(after, leftover.package)) {
        return Ok(());
    }
    let mut files = harmful(processes::installed(host), |package| has(after, package));
    files.try_for_each(|leftover| host.remove_file(leftover.path))
}

fn has(status: &Status, package: &str) -> bool {
    status.version(package).is_some() || status.unfinished.iter().any(|name| name == package)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(has_engine: bool, installed: &[&str]) -> Vec<&'static str> {
        let found = harmful(has_engine, |package| installed.contains(&package));
        found.filter_map(|leftover| leftover.path.rsplit('/').next()).collect()
    }

    #[test]
    fn the_scripts_of_installed_packages_stay() {
        assert_eq!(
            names(true, &["docker-ce", "containerd.io"]),
            ["nuke-graph-directory.sh", "docker.io.postrm", "containerd.postrm"]
        );
        assert_eq!(names(true, &["docker.io", "containerd"]), ["docker-ce.postrm", "containerd.io.postrm"]);
    }

    #[test]
    fn without_an_engine_only_the_data_need_protection() {
        assert_eq!(names(false, &[]), ["nuke-graph-directory.sh"]);
    }
}
