//! Finds the files that skep has written. Each has `skep` in its name or in its first line.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::host::systemd::UNITS;
use crate::host::{Detour, Fault, Host, OWN_AUTHORITIES, engine_data, text};
use crate::resource::{disk, networkd, repository};
use Purpose::{Boot, Disk, DiskOrder, Engine, Login, Setting, State};

/// What a file of skep is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// A setting or a program that only the swarm needs.
    Setting,
    /// The engine needs it for its networks or its upgrades.
    Engine,
    /// It lets the engine wait for disks.
    DiskOrder,
    /// It mounts a data disk.
    Disk,
    /// It belongs to the login of the user.
    Login,
    /// It belongs to the boot loader.
    Boot,
    /// skep's agent and what it remembers.
    State,
}

/// The folder with the agent and its notes.
pub(super) const STATE: &str = "/var/lib/skep";
const PROGRAMS: &str = "/usr/local/lib/skep";

/// Folders that skep may have made, and in which the user may have files too.
pub(super) const SHARED_FOLDERS: [&str; 6] = [
    "/etc/skep",
    PROGRAMS,
    "/opt/skep",
    "/dev/shm/skep",
    "/etc/systemd/system/docker.service.d",
    "/etc/systemd/system/containerd.service.d",
];

/// A `*` stands for any characters in the name.
const BY_NAME: &[(&str, Purpose)] = &[
    ("/etc/apt/apt.conf.d/51skep-engine", Setting),
    ("/etc/apt/apt.conf.d/95skep-proxy", Setting),
    ("/etc/modules-load.d/skep-*.conf", Setting),
    ("/etc/profile.d/skep-greeting.sh", Setting),
    ("/etc/sysctl.d/60-skep-*.conf", Setting),
    ("/etc/systemd/system/docker.service.d/10-skep-ca.conf", Setting),
    ("/etc/systemd/system/docker.service.d/10-skep-proxy.conf", Setting),
    ("/etc/systemd/system/docker.service.d/30-skep-dns.conf", Setting),
    ("/etc/systemd/system/skep-plugin-*.service", Setting),
    ("/usr/local/sbin/skep-mount-again", Setting),
    (OWN_AUTHORITIES, Setting),
    (networkd::FILE, Engine),
    ("/etc/systemd/system/containerd.service.d/20-skep-disks.conf", DiskOrder),
    ("/etc/systemd/system/docker.service.d/20-skep-disks.conf", DiskOrder),
    ("/etc/ssh/sshd_config.d/00-skep.conf", Login),
    ("/etc/sudoers.d/skep-*", Login),
    ("/etc/cloud/cloud.cfg.d/99-skep-hostname.cfg", Login),
    ("/boot/*.before-skep", Boot),
    ("/boot/extlinux/*.before-skep", Boot),
    ("/boot/firmware/*.before-skep", Boot),
    ("/etc/default/grub.d/90-skep.cfg", Boot),
    ("/etc/u-boot-menu/conf.d/90-skep.conf", Boot),
    (STATE, State),
    (crate::marks::ENGINE_RESTARTED, State),
    (Detour::METHOD, State),
    (crate::marks::ABSENT, State),
    ("/etc/skep/credentials", State),
    ("/etc/skep/docker-group", State),
    ("/etc/skep/plugins", State),
    ("/var/lib/systemd/timers/stamp-skep-backup*.timer", State),
    // The places of the agent if the first one is full.
    ("/dev/shm/skep/agent-*", State),
    ("/opt/skep/agent-*", State),
    ("/usr/local/lib/skep/agent-*", State),
];

/// The same in the engine's data directory.
const IN_ENGINE_DATA: [(&str, Purpose); 2] = [("skep-binds", DiskOrder), ("swarm.skep-*", State)];

pub(super) fn find(host: &Host) -> Result<BTreeMap<PathBuf, Purpose>, Fault> {
    let mut patterns = Vec::from_iter(BY_NAME.iter().map(|(path, purpose)| (PathBuf::from(path), *purpose)));
    for root in engine_data::roots(host).unwrap_or_default() {
        patterns.extend(IN_ENGINE_DATA.map(|(name, purpose)| (root.join(name), purpose)));
    }
    let mut found = BTreeMap::new();
    for (pattern, purpose) in patterns {
        found.extend(matching(&pattern, host)?.into_iter().map(|path| (path, purpose)));
    }
    let programs = Vec::from_iter(found.keys().filter_map(|path| plugin_program(path, host)));
    found.extend(programs.into_iter().map(|path| (path, Setting)));
    found.extend(package_source(host).into_iter().map(|path| (path, Engine)));
    found.extend(disk_units(host)?.into_iter().map(|path| (path, Disk)));
    Ok(found)
}

/// The name of the service that a file defines. None for any other file.
pub(super) fn service_of(path: &Path) -> Option<&str> {
    let name = path.strip_prefix(UNITS).ok()?.to_str()?;
    name.ends_with(".service").then_some(name)
}

fn matching(pattern: &Path, host: &Host) -> Result<Vec<PathBuf>, Fault> {
    let folder = pattern.parent().unwrap_or(pattern);
    let wanted = pattern.file_name().unwrap_or_default().to_string_lossy();
    let fits = |name: &String| match wanted.split_once('*') {
        Some((start, end)) => name.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => *name == wanted,
    };
    let names = host.names(&folder.to_string_lossy())?;
    Ok(names.into_iter().filter(fits).map(|name| folder.join(name)).collect())
}

fn plugin_program(unit: &Path, host: &Host) -> Option<PathBuf> {
    let plugin = service_of(unit)?.strip_circumfix("skep-plugin-", ".service")?;
    let program = Path::new(PROGRAMS).join(plugin);
    host.path(&program).is_file().then_some(program)
}

/// The source of Docker's packages, with its key. Docker's own instructions use the same names.
fn package_source(host: &Host) -> Vec<PathBuf> {
    let source = repository::source_file("docker");
    if !text(host, &source).starts_with("# Written by skep") {
        return Vec::new();
    }
    let files = [source, repository::key_file("docker")].map(PathBuf::from);
    files.into_iter().filter(|path| host.path(path).exists()).collect()
}

fn disk_units(host: &Host) -> Result<Vec<PathBuf>, Fault> {
    let mut units = matching(&Path::new(UNITS).join("*.mount"), host)?;
    units.retain(|unit| text(host, &unit.to_string_lossy()).starts_with(disk::OURS));
    Ok(units)
}
