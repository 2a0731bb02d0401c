//! What a host and its containers use. These are small files of the kernel; `docker stats` would cost a hundred times more.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use skep_docker::{ContainerFile, ContainerMount, is_anonymous};

use super::read::{mount_table, names_in, value};
use crate::backup::files_below;
use crate::host::space::Space;
use crate::host::{Host, mounts, text};

/// File systems on a disk of the host itself. Asking any other may hang while its server is gone.
const LOCAL: [&str; 7] = ["ext4", "ext3", "ext2", "xfs", "btrfs", "f2fs", "zfs"];

/// The counters of a host at one moment. The use of processors is the difference of two of these.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// The first line of `/proc/stat`: what all processors have done, in hundredths of a second.
    pub ticks: Vec<u64>,
    /// All memory and the available part, in bytes.
    pub memory: [u64; 2],
    /// How many processes the kernel has killed for lack of memory since it booted.
    pub killed: u64,
    /// Each local disk, the engine's first: a path on it; its used and free bytes; its used and free inodes.
    pub disks: Vec<(PathBuf, [u64; 4])>,
    /// The hottest sensor, in thousandths of a degree Celsius.
    pub heat: Option<u64>,
    /// Whether the board's supply is too weak.
    pub under_voltage: bool,
    /// By container ID: its processor time in microseconds, and its memory in bytes if the kernel counts that.
    pub containers: BTreeMap<String, [Option<u64>; 2]>,
    /// The command that holds the run lock, such as `skep up`.
    pub run: Option<String>,
    /// The names of the engine's volumes, without the anonymous ones; then the folders with backups that have files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// The names of the containers that run and are not tasks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub standalone: Vec<String>,
    /// The anonymous volumes of running tasks that have a file. Only the first file is counted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub anonymous: Vec<Anonymous>,
    /// Whether packages have asked for a reboot, or a kernel was installed since the boot.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_reboot: bool,
}

/// A volume that the engine removes together with its task.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anonymous {
    /// The service of the task.
    pub service: String,
    /// Its ID.
    pub name: String,
    /// Its path in the container.
    pub target: String,
    /// The number of its files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
}

impl Usage {
    /// Reads all but [`Self::run`]. `engine` is the engine's data directory.
    pub fn read(host: &Host, engine: &Path) -> Self {
        let (stat, memory) = (text(host, "/proc/stat"), text(host, "/proc/meminfo"));
        let ticks = stat.lines().next().unwrap_or_default().split(' ').filter_map(|word| word.parse().ok());
        let (standalone, anonymous) = of_alive_containers(host, engine);
        Self {
            ticks: ticks.collect(),
            memory: ["MemTotal:", "MemAvailable:"].map(|key| field(&memory, key).unwrap_or(0) << 10),
            killed: field(&text(host, "/proc/vmstat"), "oom_kill ").unwrap_or(0),
            disks: disks(host, engine),
            heat: sensors(host, "/sys/class/thermal", "temp"),
            under_voltage: sensors(host, "/sys/class/hwmon", "in0_lcrit_alarm") == Some(1),
            containers: containers(host),
            run: None,
            volumes: volumes(host, engine),
            standalone,
            anonymous,
            needs_reboot: asks_for_reboot(host) || has_new_kernel(host, &stat),
        }
    }
}

/// Packages of Debian and Ubuntu write the first file, and those of Armbian the second.
fn asks_for_reboot(host: &Host) -> bool {
    ["/run/reboot-required", "/run/.reboot_required"].iter().any(|file| host.path(file).exists())
}

/// dpkg keeps the time of a file's content, so only the time of its inode shows when it was installed.
fn has_new_kernel(host: &Host, stat: &str) -> bool {
    let Some(boot) = field(stat, "btime ") else { return false };
    let installed_at =
        |name: &String| Some(host.path("/boot").join(name).metadata().ok()?.ctime().unsigned_abs());
    let names = names_in(host, "/boot");
    names.iter().filter(|name| name.starts_with("vmlinuz-")).filter_map(installed_at).any(|time| time > boot)
}

/// The number after `key`, in the first line that begins with it.
fn field(text: &str, key: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(key))?.trim().split(' ').next()?.parse().ok()
}

/// The largest value of all sensors in a class.
fn sensors(host: &Host, class: &str, file: &str) -> Option<u64> {
    names_in(host, class)
        .iter()
        .filter_map(|name| field(&value(host, &format!("{class}/{name}/{file}")), ""))
        .max()
}

fn disks(host: &Host, engine: &Path) -> Vec<(PathBuf, [u64; 4])> {
    let table = mount_table(host, "self");
    // Boards may run from an overlay or from memory, so the engine's disk and the system's need not be in LOCAL.
    let needed = [engine, Path::new("/")].into_iter().filter_map(|path| mounts::covering(&table, path));
    let needed =
        needed.filter(|row| ["overlay", "tmpfs"].contains(&row.info.fstype.as_str()) || is_local(row));
    // Armbian keeps its logs on a small disk in memory, and empties it when it is nearly full.
    let others = table.iter().filter(|row| is_local(row) && !row.info.source.starts_with("/dev/zram"));
    let (mut seen, mut disks) = (Vec::new(), Vec::new());
    // On ZFS, each container has a file system of its own.
    for row in needed.chain(others.filter(|row| !row.at.starts_with(engine))) {
        if !seen.contains(&&row.device)
            && !row.info.options.iter().any(|option| option == "ro")
            && let Ok(space) = Space::of(&host.path(&row.at))
        {
            seen.push(&row.device);
            let used = space.size.saturating_sub(space.free);
            let inodes = space.files.saturating_sub(space.free_files);
            disks.push((row.at.clone(), [used, space.available, inodes, space.free_files]));
        }
    }
    disks
}

fn volumes(host: &Host, engine: &Path) -> Vec<String> {
    let folder = engine.join("volumes");
    let mut names = names_in(host, &folder.to_string_lossy());
    names.retain(|name| name.len() != 64 && host.path(folder.join(name)).is_dir());
    names.extend(crate::backup::folders_with_files(host));
    names
}

/// [`Usage::standalone`] and [`Usage::anonymous`].
fn of_alive_containers(host: &Host, engine: &Path) -> (Vec<String>, Vec<Anonymous>) {
    let folder = engine.join("containers").display().to_string();
    let mut standalone = Vec::new();
    let mut anonymous = Vec::new();
    for id in names_in(host, &folder) {
        let Ok(file) = serde_json::from_str(&text(host, &format!("{folder}/{id}/config.v2.json"))) else {
            continue;
        };
        let container = ContainerFile(&file);
        let has_process = container.pid().is_some_and(|pid| host.path(format!("/proc/{pid}")).exists());
        if !has_process && !container.is_restarting() {
            continue;
        }
        match container.service() {
            Some(service) => anonymous
                .extend(container.mounts().filter_map(|mount| with_file(host, engine, service, mount))),
            None => standalone.push(container.name().to_owned()),
        }
    }
    (standalone, anonymous)
}

/// Returns None unless the mount is an anonymous volume with a file.
fn with_file(host: &Host, engine: &Path, service: &str, mount: ContainerMount<'_>) -> Option<Anonymous> {
    let name = mount.volume().filter(|name| is_anonymous(name))?;
    let (_, first) = files_below(&host.path(engine.join("volumes").join(name).join("_data"))).next()?;
    Some(Anonymous {
        service: service.to_owned(),
        name: name.to_owned(),
        target: mount.destination()?.to_owned(),
        files: 1,
        bytes: first.len(),
    })
}

fn is_local(row: &mounts::Row) -> bool {
    LOCAL.contains(&row.info.fstype.as_str())
}

/// The engine puts containers into `system.slice/docker-ID.scope` or `docker/ID`. Version 1 of cgroups has a tree for
/// each controller.
fn containers(host: &Host) -> BTreeMap<String, [Option<u64>; 2]> {
    let mut all = BTreeMap::new();
    for tree in ["", "cpuacct/"] {
        for parent in ["system.slice", "docker"] {
            for name in names_in(host, &format!("/sys/fs/cgroup/{tree}{parent}")) {
                let id = name.trim_start_matches("docker-").trim_end_matches(".scope");
                if id.len() != 64 {
                    continue;
                }
                let read = |tree: &str, file: &str, key: &str| {
                    field(&text(host, &format!("/sys/fs/cgroup/{tree}{parent}/{name}/{file}")), key)
                };
                let (time, memory, cache) = match tree {
                    "" => (
                        read("", "cpu.stat", "usage_usec "),
                        read("", "memory.current", ""),
                        read("", "memory.stat", "inactive_file "),
                    ),
                    _ => (
                        read(tree, "cpuacct.usage", "").map(|nanoseconds| nanoseconds / 1000),
                        read("memory/", "memory.usage_in_bytes", ""),
                        read("memory/", "memory.stat", "total_inactive_file "),
                    ),
                };
                all.insert(id.to_owned(), [time, memory.map(|all| all.saturating_sub(cache.unwrap_or(0)))]);
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn read(files: &[(&str, &str)]) -> Usage {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path.replace("ID", &"a".repeat(64)));
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        Usage::read(&Host::at(root.path()), Path::new("/data/docker"))
    }

    #[test]
    fn a_board_is_read() {
        let usage = read(&[
            ("proc/stat", "cpu  10 1 5 80 4 0 0 0 0 0\ncpu0 1 1 1 1\n"),
            ("proc/meminfo", "MemTotal:        1000 kB\nMemFree: 1 kB\nMemAvailable:     250 kB\n"),
            ("proc/vmstat", "pgfault 7\noom_kill 2\n"),
            ("sys/class/thermal/thermal_zone0/temp", "51000\n"),
            ("sys/class/thermal/thermal_zone1/temp", "63500\n"),
            ("sys/class/thermal/thermal_zone2/temp", "-273000\n"),
            ("sys/class/hwmon/hwmon1/in0_lcrit_alarm", "1\n"),
        ]);
        assert_eq!((&usage.ticks[..5], usage.memory), (&[10, 1, 5, 80, 4][..], [1_024_000, 256_000]));
        assert_eq!((usage.killed, usage.heat, usage.under_voltage), (2, Some(63_500), true));
    }

    #[test]
    fn containers_have_the_memory_that_docker_shows_and_none_without_the_controller() {
        let one = |files: &[(&str, &str)]| Vec::from_iter(read(files).containers.into_values());
        let time = ("sys/fs/cgroup/system.slice/docker-ID.scope/cpu.stat", "usage_usec 7\nuser_usec 1\n");
        let memory = ("sys/fs/cgroup/system.slice/docker-ID.scope/memory.current", "100\n");
        let cache = ("sys/fs/cgroup/system.slice/docker-ID.scope/memory.stat", "anon 1\ninactive_file 30\n");
        let other = ("sys/fs/cgroup/system.slice/docker.service/cpu.stat", "usage_usec 9\n");
        assert_eq!(one(&[time, memory, cache, other]), [[Some(7), Some(70)]]);
        assert_eq!(one(&[time]), [[Some(7), None]]);
        let old = [
            ("sys/fs/cgroup/cpuacct/docker/ID/cpuacct.usage", "7000\n"),
            ("sys/fs/cgroup/memory/docker/ID/memory.usage_in_bytes", "100\n"),
            ("sys/fs/cgroup/memory/docker/ID/memory.stat", "inactive_file 1\ntotal_inactive_file 30\n"),
        ];
        assert_eq!(one(&old), [[Some(7), Some(70)]]);
    }

    #[test]
    fn only_local_disks_are_asked_and_each_once() {
        let table = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 8:2 / /data rw - btrfs /dev/sda2 rw\n\
                     3 1 0:50 / /mnt rw - nfs4 192.168.2.1:/x rw\n4 1 8:1 /a /bound rw - ext4 /dev/sda1 rw\n\
                     5 1 252:1 / /log rw - ext4 /dev/zram1 rw\n6 1 7:0 / /image ro - ext4 /dev/loop0 ro\n";
        let folders = ["data/x", "mnt/x", "bound/x", "log/x", "image/x"].map(|path| (path, ""));
        let usage = read(&[&folders[..], &[("proc/self/mountinfo", table)]].concat());
        assert_eq!(
            Vec::from_iter(usage.disks.iter().map(|(path, _)| path.to_str().unwrap())),
            ["/data", "/"]
        );
    }
}
