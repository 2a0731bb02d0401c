//! The names of the packages that skep needs on Debian and its derivatives, and where Docker has its own.

use std::collections::BTreeSet;

use skep_agent::facts::System;

use super::releases::{RELEASES, packaging};

/// The distribution's own engine.
pub const ENGINE: &str = "docker.io";

/// Packages that contain an engine, or that an engine needs to run.
pub(crate) const ENGINES: &[&str] =
    &[ENGINE, CLIENT, "containerd", "runc", "docker-ce", "docker-ce-cli", "containerd.io", "moby-engine"];

/// The engine's client, if it is a package of its own.
pub(crate) const CLIENT: &str = "docker-cli";

/// The container runtime that the distribution's engine needs.
pub(crate) const RUNTIME: &str = "containerd";

/// Docker's own engine.
pub const DOCKER_ENGINE: &str = "docker-ce";

/// Docker's packages, as its documentation installs them.
pub(crate) const DOCKER: &[&str] =
    &[DOCKER_ENGINE, "docker-ce-cli", "containerd.io", "docker-buildx-plugin", "docker-compose-plugin"];

/// Packages that have the version of the engine.
pub(crate) const VERSIONED: &[&str] = &[DOCKER_ENGINE, "docker-ce-cli", ENGINE, CLIENT];

/// Packages that conflict with Docker's, because they contain the same files
/// (<https://docs.docker.com/engine/install/debian/>).
pub(crate) const IN_DOCKERS_WAY: &[&str] = &[
    ENGINE,
    CLIENT,
    RUNTIME,
    "runc",
    "docker-buildx",
    "docker-compose",
    "docker-compose-v2",
    "podman-docker",
];

/// Packages that conflict with the distribution's engine, because they contain the same files.
pub(crate) const IN_DISTROS_WAY: &[&str] = &[
    DOCKER_ENGINE,
    "docker-ce-cli",
    "docker-ce-rootless-extras",
    "containerd.io",
    "docker-buildx-plugin",
    "docker-compose-plugin",
    "docker-model-plugin",
    "podman-docker",
];

/// The path of `dockerd` in Docker's package.
pub(crate) const DOCKERS_PROGRAM: &str = "/usr/bin/dockerd";

/// The path of `dockerd` in Debian's package.
pub(crate) const DEBIANS_PROGRAM: &str = "/usr/sbin/dockerd";

/// The server with Docker's packages.
pub const DOCKER_URL: &str = "https://download.docker.com/linux";

/// The fingerprint of the key that signs Docker's packages (<https://docs.docker.com/engine/install/debian/>).
pub(crate) const DOCKER_FINGERPRINT: &str = "9DC858229FC7DD38854AE2D88D81803C0EBFCD88";

/// Packages that the engine needs but only recommends. Minimal images lack them, and apt does not install them if
/// recommended packages are turned off.
pub(crate) const BESIDES: &[&str] = &["iptables", "ca-certificates"];

/// The package with `apparmor_parser`. Without it, the engine silently runs without AppArmor.
pub(crate) const APPARMOR: &str = "apparmor";

/// The package with `mount.cifs`, for SMB shares.
pub(crate) const SMB_CLIENT: &str = "cifs-utils";

/// The package with `mount.nfs4`. Debian has no package `nfs-utils`.
pub(crate) const NFS_CLIENT: &str = "nfs-common";

/// The package with `exportfs` and the units of the NFS server.
pub(crate) const NFS_SERVER: &str = "nfs-kernel-server";

/// A distribution that Docker builds packages for (<https://docs.docker.com/engine/install/>).
struct Built {
    /// Its name in Docker's URLs.
    name: &'static str,
    /// The architectures, as dpkg names them.
    architectures: &'static [&'static str],
}

/// The distributions that Docker builds packages for.
const BUILT: &[Built] = &[
    Built { name: "debian", architectures: &["amd64", "arm64", "armhf", "ppc64el"] },
    Built { name: "ubuntu", architectures: &["amd64", "arm64", "armhf", "ppc64el", "s390x"] },
    // Raspberry Pi OS with 32 bits. With 64 bits, it calls itself Debian.
    Built { name: "raspbian", architectures: &["armhf"] },
];

/// Where on Docker's server a host's packages are.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct DockerSuite {
    /// Docker's name of the distribution.
    pub(crate) distribution: &'static str,
    /// The code name of the release, which is the name of its suite.
    pub(crate) suite: String,
}

/// The distribution and the code name of a host's packages: its own, or those of the distribution that it is based on.
/// Linux Mint and similar systems name that distribution in os-release.
fn base(system: &System) -> Option<(&'static Built, &str)> {
    let built = |name: &str| BUILT.iter().find(|built| built.name == name);
    // For Raspberry Pi OS after 12, Docker's own script installs Debian's packages.
    if system.id == "raspbian" && !packaging(&system.codename).is_old {
        return Some((built("debian")?, &system.codename));
    }
    if let Some(built) = built(&system.id) {
        return Some((built, &system.codename));
    }
    let parent = [("ubuntu", &system.ubuntu_codename), ("debian", &system.debian_codename)];
    let parent = parent.into_iter().find_map(|(name, codename)| Some((built(name)?, codename.as_deref()?)));
    parent.or_else(|| {
        let like =
            ["ubuntu", "debian"].into_iter().find(|name| system.id_like.iter().any(|like| like == name))?;
        Some((built(like)?, system.codename.as_str()))
    })
}

/// The major and minor version of the distribution's engine, if they are known.
pub(crate) fn engine_version(system: &System) -> Option<(u32, u32)> {
    packaging(base(system)?.1).version
}

/// The suite of a repository that is not Docker's own.
pub(crate) fn suite(system: &System) -> Option<String> {
    base(system).map(|(_, codename)| codename.to_owned()).filter(|codename| !codename.is_empty())
}

/// Where Docker's server has packages for a host.
///
/// # Errors
/// Fails if Docker builds no packages for the distribution, the release or the architecture of the host.
pub(crate) fn docker_has(system: &System) -> Result<DockerSuite, String> {
    let name = &system.pretty_name;
    let (built, codename) = base(system).ok_or_else(|| format!("Docker has no packages for {name}"))?;
    let suites: Vec<_> =
        RELEASES.iter().filter(|it| it.built_for.contains(&built.name)).map(|it| it.name).collect();
    if !suites.contains(&codename) {
        let release = if codename.is_empty() { name } else { codename };
        return Err(format!("Docker has no packages for {release}: it builds for {}", suites.join(", ")));
    }
    let architecture = &system.architecture;
    if !built.architectures.contains(&architecture.as_str()) {
        let all = built.architectures.join(", ");
        return Err(format!(
            "Docker has no packages for {} on {architecture}: it builds for {all}",
            built.name
        ));
    }
    Ok(DockerSuite { distribution: built.name, suite: codename.to_owned() })
}

/// Whether the engine's client is a package of its own.
pub(crate) fn client_apart(system: &System) -> bool {
    debian(system).is_some_and(|release| !packaging(release).is_old)
}

/// The distribution's package with Compose 2 or newer. None if it has only version 1.
pub(crate) fn compose(system: &System) -> Option<&'static str> {
    match debian(system) {
        None => Some("docker-compose-v2"),
        Some(release) => (!packaging(release).is_old).then_some("docker-compose"),
    }
}

/// Whether the distribution's engine is older than 25.0.
pub(crate) fn has_old_engine(system: &System) -> bool {
    debian(system).is_some_and(|release| packaging(release).is_old)
}

/// The code name of the Debian release that a host's packages come from. None if they come from Ubuntu.
fn debian(system: &System) -> Option<&str> {
    // A derivative has the packages of the release that it is based on, but its own code name.
    let ubuntu = system.id == "ubuntu" || system.ubuntu_codename.is_some();
    (!ubuntu).then(|| system.debian_codename.as_ref().unwrap_or(&system.codename).as_str())
}

/// The path of `dockerd` in the distribution's package. None if the path is unknown.
pub(crate) fn distros_program(system: &System) -> Option<&'static str> {
    let is_debian = system.id == "debian" && packaging(system.codename.as_str()).is_in_sbin;
    is_debian.then_some(DEBIANS_PROGRAM)
}

/// Whether skep supports this system: Debian, or a system that calls itself similar to it (`ID_LIKE`).
pub(crate) fn supported(system: &System) -> bool {
    system.id == "debian" || system.id_like.iter().any(|like| like == "debian")
}

/// All packages that any plan needs to know about.
pub fn asked() -> BTreeSet<String> {
    let names = [APPARMOR, NFS_CLIENT, NFS_SERVER, SMB_CLIENT].into_iter().chain(BESIDES.iter().copied());
    names.map(str::to_owned).chain(engines()).collect()
}

/// All packages that contain an engine or conflict with one.
pub fn engines() -> BTreeSet<String> {
    [DOCKER, VERSIONED, IN_DOCKERS_WAY, IN_DISTROS_WAY].concat().into_iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::World;

    fn system(id: &str, like: &str, codename: &str, architecture: &str) -> System {
        let mut world = World::new("home").manager("n1");
        let system = &mut world.facts_mut("n1").system;
        system.id = id.to_owned();
        system.id_like = like.split_whitespace().map(str::to_owned).collect();
        system.codename = codename.to_owned();
        system.architecture = architecture.to_owned();
        system.pretty_name = format!("{id} {codename}");
        system.clone()
    }

    #[test]
    fn docker_builds_for_these() {
        for (system, distribution, suite) in [
            (system("debian", "", "bookworm", "amd64"), "debian", "bookworm"),
            (system("debian", "", "trixie", "arm64"), "debian", "trixie"),
            (system("ubuntu", "debian", "noble", "s390x"), "ubuntu", "noble"),
            (system("raspbian", "debian", "bookworm", "armhf"), "raspbian", "bookworm"),
            (system("raspbian", "debian", "trixie", "armhf"), "debian", "trixie"),
            (
                System {
                    ubuntu_codename: Some("noble".into()),
                    ..system("linuxmint", "ubuntu debian", "xia", "amd64")
                },
                "ubuntu",
                "noble",
            ),
            (
                System {
                    debian_codename: Some("bookworm".into()),
                    ..system("linuxmint", "debian", "faye", "amd64")
                },
                "debian",
                "bookworm",
            ),
            (system("devuan-like", "debian", "bookworm", "amd64"), "debian", "bookworm"),
        ] {
            let place = docker_has(&system).unwrap();
            assert_eq!((place.distribution, place.suite.as_str()), (distribution, suite), "{system:?}");
        }
    }

    #[test]
    fn what_docker_does_not_build_for_is_named() {
        for (system, words) in [
            (system("debian", "", "forky", "amd64"), "for forky: it builds for bullseye"),
            (system("debian", "", "", "amd64"), "for debian : it builds"),
            (system("debian", "", "buster", "amd64"), "for buster"),
            (system("ubuntu", "debian", "focal", "amd64"), "for focal"),
            (system("debian", "", "trixie", "riscv64"), "for debian on riscv64"),
            (system("raspbian", "debian", "bookworm", "arm64"), "for raspbian on arm64: it builds for armhf"),
            (system("linuxmint", "ubuntu debian", "xia", "amd64"), "for xia"),
            (system("alpine", "", "", "amd64"), "for alpine"),
        ] {
            let error = docker_has(&system).unwrap_err();
            assert!(error.contains(words), "{error}");
        }
    }

    #[test]
    fn nothing_of_one_source_is_in_its_own_way() {
        assert!(DOCKER.iter().all(|name| !IN_DOCKERS_WAY.contains(name)));
        assert!([ENGINE, CLIENT, RUNTIME].iter().all(|name| !IN_DISTROS_WAY.contains(name)));
        assert!(DOCKER.iter().all(|name| IN_DISTROS_WAY.contains(name)));
    }

    #[test]
    fn each_node_is_asked_for_the_same_packages_whatever_it_mounts() {
        let file = std::path::Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../inventory/sharing.yml"));
        let inventory = skep_inventory::load(file).unwrap().inventory;
        for node in &inventory.nodes {
            let keys = crate::plan::desire::keys(&inventory, node, &Default::default());
            assert!(keys.contains(&skep_agent::resource::Key::Packages(asked().into())), "{}", node.name);
        }
    }
}
