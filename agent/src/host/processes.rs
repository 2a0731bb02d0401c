//! Finds running programs, the engine above all, and when they started.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use skep_wait::Wait;

use crate::host::{Host, entries, systemd, text};

/// The kernel's unit of time in `/proc/PID/stat`: USER_HZ is 100 on every architecture of Debian.
const TICKS_PER_SECOND: i64 = 100;

/// The name of the engine's process.
const ENGINE: &str = "dockerd";

/// A running engine.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Process {
    pub(crate) pid: u32,
    /// When it started, in milliseconds since 1970. 0 if that is not known.
    pub(crate) started_unix_ms: i64,
}

/// Whether an engine is installed.
pub(crate) fn installed(host: &Host) -> bool {
    ["/usr/bin/dockerd", "/usr/sbin/dockerd", "/usr/local/bin/dockerd"]
        .iter()
        .any(|path| host.path(path).exists())
}

/// The running engine. Its socket proves nothing: systemd listens on it even if the engine is not running.
pub(crate) fn find(host: &Host) -> Option<Process> {
    let pid = pid(host)?;
    Some(Process { pid, started_unix_ms: started_at(host, pid).unwrap_or(0) })
}

/// Whether an engine that does not answer has ended. Its connections close a moment before its process is gone.
pub(crate) fn has_ended(host: &Host, engine: &Process) -> bool {
    let proc = host.path("/proc");
    let wait = Wait::new("the engine to end", Duration::from_millis(500)).every(Duration::from_millis(50));
    while Name::of(&proc, engine.pid).is_some_and(|name| name.is(ENGINE)) {
        if !wait.goes_on_blocking() {
            return false;
        }
    }
    true
}

/// When a process started, in milliseconds since 1970. None if that is not known.
pub(crate) fn started_at(host: &Host, pid: u32) -> Option<i64> {
    started(&text(host, &format!("/proc/{pid}/stat")), &text(host, "/proc/stat"))
}

/// Whether the engine runs a program that a package has replaced since its start.
pub(crate) fn engine_is_outdated(host: &Host) -> bool {
    pid(host).is_some_and(|pid| runs_deleted_program(host, pid))
}

/// Whether the file that a process was started from is gone, or has been replaced.
pub(crate) fn runs_deleted_program(host: &Host, pid: u32) -> bool {
    fs::read_link(host.path(format!("/proc/{pid}/exe")))
        .is_ok_and(|program| program.to_string_lossy().ends_with(" (deleted)"))
}

/// The command line of the running engine, as words. None if no engine is running.
pub(crate) fn engine_command_line(host: &Host) -> Option<Vec<String>> {
    let line = text(host, &format!("/proc/{}/cmdline", pid(host)?));
    Some(line.split_terminator('\0').map(str::to_owned).collect())
}

/// Whether a program of that name runs on the host itself, not in one of its containers.
pub(crate) fn runs(host: &Host, name: &str) -> bool {
    !search(host, name).is_empty()
}

/// The IDs of all processes.
pub(crate) fn all(host: &Host) -> impl Iterator<Item = u32> + use<> {
    let folders = fs::read_dir(host.path("/proc")).into_iter().flatten();
    folders.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
}

/// False also for a process that has ended, and whose parent has yet to notice that.
pub(crate) fn is_alive(host: &Host, pid: u32) -> bool {
    let stat = text(host, &format!("/proc/{pid}/stat"));
    stat.rsplit_once(") ").is_some_and(|(_, fields)| !fields.starts_with('Z'))
}

/// The processes that a process has started.
pub(crate) fn children(host: &Host, of: u32) -> impl Iterator<Item = u32> {
    all(host).filter(move |pid| parent(&text(host, &format!("/proc/{pid}/stat"))) == Some(of))
}

/// The files, pipes and sockets that a process has open.
pub(crate) fn open_files(host: &Host, pid: u32) -> impl Iterator<Item = PathBuf> + use<> {
    entries(&host.path(format!("/proc/{pid}/fd"))).into_iter().filter_map(|link| fs::read_link(link).ok())
}

/// The parent in a process's `stat`: the second field after the name.
fn parent(stat: &str) -> Option<u32> {
    stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
}

/// Users who run an engine of their own without root privileges. Such an engine has a user namespace of its own.
pub(crate) fn rootless(host: &Host) -> Vec<u32> {
    let own = Namespaces::of(host, "self");
    let is_rootless = |pid: &u32| {
        let its = Namespaces::of(host, &pid.to_string());
        its.pid == own.pid && its.user != own.user
    };
    let owner = |pid| Some(fs::metadata(host.path(format!("/proc/{pid}"))).ok()?.uid());
    let mut users: Vec<u32> = processes(host).named(ENGINE).filter(is_rootless).filter_map(owner).collect();
    users.sort_unstable();
    users.dedup();
    users
}

/// The engine's process. Any user can give a process the engine's name, so the name only narrows the search. What
/// decides is the engine's PID file, its socket or systemd, which only root can change.
fn pid(host: &Host) -> Option<u32> {
    let recorded = text(host, "/run/docker.pid").trim().parse().ok();
    recorded.filter(|pid| Name::of(&host.path("/proc"), *pid).is_some_and(|name| name.is(ENGINE))).or_else(
        || search(host, ENGINE).into_iter().find(|pid| has_socket(host, *pid) || is_service(host, *pid)),
    )
}

/// Whether a process has the server's end of the engine's socket. This does not connect, which would start the engine.
fn has_socket(host: &Host, pid: u32) -> bool {
    let link = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, _, _, _, _, _, inode, "/run/docker.sock" | "/var/run/docker.sock"] => {
            Some(PathBuf::from(format!("socket:[{inode}]")))
        }
        _ => None,
    };
    let sockets: Vec<PathBuf> = text(host, "/proc/net/unix").lines().filter_map(link).collect();
    open_files(host, pid).any(|file| sockets.contains(&file))
}

/// Whether systemd runs a process as the engine. It may not have its socket yet.
fn is_service(host: &Host, pid: u32) -> bool {
    systemd::property(host, "docker.service", "MainPID").is_ok_and(|main| main.parse() == Ok(pid))
}

/// The IDs of all processes, the engine's first.
pub(crate) fn pids_engine_first(host: &Host) -> impl Iterator<Item = u32> + use<> {
    let engine = pid(host);
    let others = all(host).filter(move |pid| Some(*pid) != engine);
    engine.into_iter().chain(others)
}

/// The processes of the program with this name. Programs in other namespaces do not count: they belong to a container or
/// to a user.
pub(crate) fn search(host: &Host, name: &str) -> Vec<u32> {
    let own = Namespaces::of(host, "self");
    processes(host).named(name).filter(|pid| Namespaces::of(host, &pid.to_string()) == own).collect()
}

fn processes(host: &Host) -> Arc<Processes> {
    let read = || Arc::new(Processes::read(host));
    host.in_this_look().map_or_else(read, |look| Arc::clone(look.processes.get_or_init(read)))
}

/// The namespaces of a process.
#[derive(PartialEq, Eq)]
struct Namespaces {
    pid: Option<PathBuf>,
    user: Option<PathBuf>,
}

impl Namespaces {
    fn of(host: &Host, process: &str) -> Self {
        let of = |kind: &str| fs::read_link(host.path(format!("/proc/{process}/ns/{kind}"))).ok();
        Self { pid: of("pid"), user: of("user") }
    }
}

/// The running processes, with their names.
#[derive(Debug)]
pub(crate) struct Processes(Vec<(u32, Name)>);

impl Processes {
    fn read(host: &Host) -> Self {
        let proc = host.path("/proc");
        Self(all(host).filter_map(|pid| Some((pid, Name::of(&proc, pid)?))).collect())
    }

    fn named<'n>(&'n self, name: &'n str) -> impl Iterator<Item = u32> + use<'n> {
        self.0.iter().filter(move |(_, own)| own.is(name)).map(|(pid, _)| *pid)
    }
}

/// A program's name as the kernel keeps it: 15 bytes at most, and a line end.
#[derive(Debug)]
struct Name([u8; 16]);

impl Name {
    /// The name of a process. None if the process has ended. Does not ask for the file's size first, as [`fs::read`]
    /// would: there may be hundreds of processes.
    fn of(proc: &Path, pid: u32) -> Option<Self> {
        let mut name = [0; 16];
        File::open(proc.join(format!("{pid}/comm"))).and_then(|mut comm| comm.read(&mut name)).ok()?;
        Some(Self(name))
    }

    fn is(&self, name: &str) -> bool {
        self.0.split(|byte| *byte == b'\n' || *byte == 0).next() == Some(name.as_bytes())
    }
}

/// When a process started, from its own `stat` and the system's; see proc_pid_stat(5) and proc_stat(5).
fn started(stat: &str, system: &str) -> Option<i64> {
    // The second field is the name in parentheses and may hold anything; the 22nd is the start in ticks after boot.
    let ticks: i64 = stat.rsplit_once(')')?.1.split_whitespace().nth(19)?.parse().ok()?;
    let boot: i64 = system.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()?;
    Some(boot * 1000 + ticks * 1000 / TICKS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::host;

    const STAT: &str = "812 (docker) d) S 1 812 812 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 17 0 4242 1 2 3\n";

    #[test]
    fn start_times() {
        assert_eq!(started(STAT, "cpu 1 2\nbtime 1700000000\n"), Some(1_700_000_042_420));
        assert_eq!(started(STAT, ""), None);
        assert_eq!(started("", "btime 1700000000\n"), None);
    }

    #[test]
    fn a_running_engine_is_found_by_its_pid_file() {
        let (_root, host) = host(&[
            ("run/docker.pid", "812"),
            ("proc/812/comm", "dockerd\n"),
            ("proc/812/stat", STAT),
            ("proc/stat", "btime 1700000000\n"),
        ]);
        assert_eq!(find(&host), Some(Process { pid: 812, started_unix_ms: 1_700_000_042_420 }));
    }

    #[test]
    fn a_pid_file_of_a_dead_engine_is_no_engine() {
        let (_root, host) =
            host(&[("run/docker.pid", "812"), ("proc/812/comm", "bash\n"), ("usr/bin/dockerd", "")]);
        assert_eq!(find(&host), None);
        assert!(installed(&host));
    }

    #[test]
    fn names_are_compared_whole() {
        let (_root, host) =
            host(&[("proc/5/comm", "dockerd-rootles\n"), ("proc/6/comm", "dockerd\n"), ("proc/7/stat", "")]);
        assert_eq!(Processes::read(&host).named("dockerd").collect::<Vec<_>>(), [6]);
    }

    #[test]
    fn an_engine_of_a_user_or_a_container_is_not_the_systems() {
        let (_root, host) = host(&[("proc/5/comm", "dockerd\n"), ("proc/6/comm", "dockerd\n")]);
        for (process, pid, user) in [("self", 1, 1), ("5", 1, 2), ("6", 2, 1)] {
            let folder = host.path(format!("/proc/{process}/ns"));
            fs::create_dir_all(&folder).expect("a folder");
            for (kind, number) in [("pid", pid), ("user", user)] {
                std::os::unix::fs::symlink(format!("{kind}:[{number}]"), folder.join(kind)).expect("a link");
            }
        }
        assert_eq!(find(&host), None);
        let owner = fs::metadata(host.path("/proc/5")).expect("a folder").uid();
        assert_eq!(rootless(&host), [owner]);
    }

    #[test]
    fn without_a_pid_file_systemd_or_the_socket_says_which_process_is_the_engine() {
        let (_root, host) = host(&[
            ("proc/77/comm", "dockerd\n"),
            ("proc/77/fd/0", ""),
            ("proc/net/unix", "0000: 00000002 00000000 00010000 0001 01 4711 /run/docker.sock\n"),
            ("run/systemd/system/unit", ""),
        ]);
        crate::host::tests::program(&host, "systemctl", "echo MainPID=77");
        assert!(find(&host).is_some());
        crate::host::tests::program(&host, "systemctl", "echo MainPID=0");
        assert_eq!(find(&host), None, "the name alone proves nothing");
        std::os::unix::fs::symlink("socket:[4711]", host.path("/proc/77/fd/3")).expect("a link");
        assert_eq!(find(&host), Some(Process { pid: 77, started_unix_ms: 0 }));
    }
}
