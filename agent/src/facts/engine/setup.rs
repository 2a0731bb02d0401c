//! What decides whether the system's engine starts, and which other engines may be in its place. All of it is read from
//! files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::super::inspection::engine::{Line, flags, order};
use super::super::inspection::units;
use crate::facts::read::{mount_table, those};
use crate::host::{Host, text};

/// What decides whether the system's engine starts, and which other engines may be in its place.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Setup {
    /// The snap `docker`, if the host has it.
    pub snap: Option<Snap>,
    /// IDs of users who run a rootless engine of their own.
    pub rootless: Vec<u32>,
    /// Units of the engine that the user masked.
    pub masked: Vec<String>,
    /// The command that starts the engine. None if neither its unit nor a drop-in has one.
    pub command: Option<Command>,
    /// The target of the engine's options file, if that file is a symbolic link.
    pub options_link: Option<PathBuf>,
    /// Why the engine does not start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<super::failure::Failure>,
    /// The ports of the host that the engine keeps for containers that are gone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept_ports: Vec<String>,
    /// The names of all flags of [`Self::command`], such as `--data-root`. Their values may be secret.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub flags: Vec<String>,
    /// The types of the file systems that cannot hold an engine's data, and of those below them, by mount point.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub file_systems: BTreeMap<PathBuf, String>,
    /// Whether the running engine is older than its installed program.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_outdated: bool,
}

/// An engine that snapd installed. It has its own unit, options and data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Snap {
    /// Whether its engine runs.
    pub running: bool,
    /// Whether its engine starts at boot.
    pub at_boot: bool,
    /// Whether its data include the state of a swarm.
    pub swarm: bool,
}

/// The command that starts the engine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Command {
    /// The unit or the drop-in that contains the command.
    pub file: PathBuf,
    /// The program.
    pub program: PathBuf,
    /// Whether the program exists.
    pub exists: bool,
    /// The addresses that the engine should listen on: `fd://`.
    pub hosts: Vec<String>,
}

/// The unit of the snap's engine.
pub const SNAP_UNIT: &str = "snap.docker.dockerd.service";

/// The default data directory of the snap's engine. `snap set docker data-root=` can change it.
pub const SNAP_DATA: &str = "/var/snap/docker/common/var-lib-docker";

/// Units without which the system's engine does not start.
const UNITS: [&str; 2] = ["docker.service", "docker.socket"];

/// The file with more flags for the engine of Debian's package.
const ENVIRONMENT: &str = "/etc/default/docker";

impl Setup {
    /// Reads the setup. What cannot be read counts as absent.
    pub fn read(host: &Host) -> Self {
        let lines = order::lines(host);
        let words = words(host, &lines);
        let names = words.iter().skip(1).filter(|word| word.starts_with('-'));
        Self {
            failure: None,
            kept_ports: Vec::new(),
            flags: names.filter_map(|word| word.split('=').next()).map(str::to_owned).collect(),
            file_systems: file_systems(host),
            is_outdated: crate::host::processes::engine_is_outdated(host),
            snap: snap(host),
            rootless: crate::host::processes::rootless(host),
            masked: those(UNITS, |unit| is_masked(host, unit)),
            command: command(host, &lines, &words),
            options_link: fs::read_link(host.path(crate::resource::daemon::FILE)).ok(),
        }
    }
}

fn snap(host: &Host) -> Option<Snap> {
    // `snap disable` removes the unit and keeps the data. Such a snap does no harm.
    units::is_there(host, SNAP_UNIT).then(|| Snap {
        running: units::runs(host, SNAP_UNIT),
        at_boot: units::wanted_by(host, "multi-user.target").iter().any(|unit| unit == SNAP_UNIT),
        swarm: crate::host::engine_data::is_filled(&host.path(SNAP_DATA).join("swarm")),
    })
}

/// Whether the user masked a unit. If a removed package masked it, the next package unmasks it.
fn is_masked(host: &Host, unit: &str) -> bool {
    let by_package = Path::new(crate::resource::unit::MASKED_BY_PACKAGES).join(unit);
    let is_null = |folder: &&str| {
        fs::read_link(host.path(folder).join(unit)).is_ok_and(|target| target == Path::new("/dev/null"))
    };
    units::FOLDERS.iter().take(2).any(is_null) && !host.path(by_package).exists()
}

/// File systems without owners and links. `fuseblk` is that of ntfs-3g and exfat-fuse.
pub const UNFIT_FILE_SYSTEMS: [&str; 6] = ["ntfs", "ntfs3", "exfat", "vfat", "msdos", "fuseblk"];

/// A root of this kind, as overlayroot makes it, forgets all changes at each boot.
pub const OVERLAY: &str = "overlay";

fn file_systems(host: &Host) -> BTreeMap<PathBuf, String> {
    let mut all: BTreeMap<_, _> =
        mount_table(host, "self").into_iter().map(|row| (row.at, row.info.fstype)).collect();
    let unfit = all.iter().filter(|(_, kind)| UNFIT_FILE_SYSTEMS.contains(&kind.as_str()));
    let mut unfit: Vec<_> = unfit.map(|(at, _)| at.clone()).collect();
    if all.get(Path::new("/")).is_some_and(|kind| kind == OVERLAY) {
        unfit.push("/".into());
    }
    // Each container has an overlay of its own.
    all.retain(|at, kind| {
        unfit.iter().any(|above| at.starts_with(above)) && (kind != OVERLAY || at == Path::new("/"))
    });
    all
}

/// The words of the command that starts the engine.
fn words(host: &Host, lines: &[Line]) -> Vec<String> {
    let mut words = order::started_with(lines);
    if words.iter().any(|word| word.contains("DOCKER_OPTS")) {
        words.extend(options_of(&text(host, ENVIRONMENT)));
    }
    words
}

fn command(host: &Host, lines: &[Line], words: &[String]) -> Option<Command> {
    let file = lines.iter().rfind(|line| line.key == "ExecStart")?.file.clone();
    // systemd.service(5): prefixes say how the program is run.
    let program = words.first()?.trim_start_matches(['@', '-', ':', '+', '!']).to_owned();
    let hosts = flags(words).into_iter().filter_map(|flag| Some(flag.strip_prefix("--host=")?.to_owned()));
    let hosts = hosts.collect();
    // systemd searches its own directories for a program without a folder.
    let exists = !program.starts_with('/') || host.path(&program).exists();
    Some(Command { file, program: program.into(), exists, hosts })
}

/// The command of containerd's unit, if its program is missing and no package brings it. An installation from an archive
/// leaves such a unit, which hides that of the package.
pub(in crate::facts) fn broken_runtime(host: &Host) -> Option<Command> {
    let lines = order::lines_of(host, "containerd.service");
    let command = command(host, &lines, &order::started_with(&lines))?;
    (!command.exists && command.program != Path::new("/usr/bin/containerd")).then_some(command)
}

/// The words of `DOCKER_OPTS` in a file of assignments.
fn options_of(environment: &str) -> Vec<String> {
    let values = super::super::system::assignments(environment);
    let options = values.get("DOCKER_OPTS").map(String::as_str).unwrap_or_default();
    options.split_whitespace().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::host::tests::host;

    #[test]
    fn an_empty_host_has_none_of_it() {
        assert_eq!(Setup::read(&host(&[]).1), Setup::default());
    }

    #[test]
    fn a_snap_is_found_whether_it_runs_or_not() {
        let unit = ("etc/systemd/system/snap.docker.dockerd.service", "[Service]\n");
        let boot = ("etc/systemd/system/multi-user.target.wants/snap.docker.dockerd.service", "");
        let runs = ("sys/fs/cgroup/system.slice/snap.docker.dockerd.service/cgroup.procs", "");
        let swarm = ("var/snap/docker/common/var-lib-docker/swarm/docker-state.json", "{}");
        for (files, expected) in [
            (&[unit][..], Snap::default()),
            (&[unit, boot], Snap { at_boot: true, ..Snap::default() }),
            (&[unit, boot, runs, swarm], Snap { running: true, at_boot: true, swarm: true }),
        ] {
            assert_eq!(Setup::read(&host(files).1).snap, Some(expected), "{files:?}");
        }
        assert_eq!(Setup::read(&host(&[swarm]).1).snap, None, "it was disabled");
    }

    #[test]
    fn masks_of_the_user_are_told_from_those_of_a_package() {
        let (_root, host) = host(&[("etc/systemd/system/x", "")]);
        for unit in UNITS {
            symlink("/dev/null", host.path("/etc/systemd/system").join(unit)).expect("a link");
        }
        assert_eq!(Setup::read(&host).masked, UNITS);
        let noted = host.path(crate::resource::unit::MASKED_BY_PACKAGES);
        fs::create_dir_all(&noted).expect("a folder");
        fs::write(noted.join("docker.socket"), "").expect("a file");
        assert_eq!(Setup::read(&host).masked, ["docker.service"]);
    }

    #[test]
    fn the_command_that_counts_is_the_last_one() {
        let unit = (
            "lib/systemd/system/docker.service",
            "[Service]\nExecStart=/usr/sbin/dockerd -H fd:// $DOCKER_OPTS\n",
        );
        let program = ("usr/sbin/dockerd", "");
        let options = ("etc/default/docker", "DOCKER_OPTS=\"-H tcp://0.0.0.0:2375 --dns 9.9.9.9\"\n");
        let dropin = "etc/systemd/system/docker.service.d/override.conf";
        let cleared =
            (dropin, "[Service]\nExecStart=\nExecStart=-/usr/bin/dockerd --http-proxy=http://u:secret@p\n");
        for (files, program, exists, hosts) in [
            (&[unit][..], "/usr/sbin/dockerd", false, &["fd://"][..]),
            (&[unit, program], "/usr/sbin/dockerd", true, &["fd://"]),
            (&[unit, program, options], "/usr/sbin/dockerd", true, &["fd://", "tcp://0.0.0.0:2375"]),
            (&[unit, program, cleared], "/usr/bin/dockerd", false, &[]),
            (&[cleared], "/usr/bin/dockerd", false, &[]),
        ] {
            let command = Setup::read(&host(files).1).command.expect("a command");
            let hosts: Vec<_> = hosts.iter().map(|host| (*host).to_owned()).collect();
            assert_eq!(
                (command.program.as_path(), command.exists, command.hosts),
                (Path::new(program), exists, hosts)
            );
        }
        assert_eq!(Setup::read(&host(&[(dropin, "[Service]\nExecStart=\n")]).1).command, None);
    }
}
