//! Finds and ends the processes of a node. A recorded process ID would not be safe, because the kernel may have given
//! it to another process.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use super::error::LabError;
use super::signal;

const KILL_LIMIT: Duration = Duration::from_secs(20);

/// What identifies the processes of a node: they are in the lab's control group, and have one of the arguments.
#[derive(Debug)]
pub(super) struct Marks {
    /// The name of the lab's control group. An editor or a `tail` may have the same argument, but is not in this group.
    pub(super) group: String,
    /// Arguments with a path in the node's folder. They differ between the nodes of a lab.
    pub(super) arguments: Vec<String>,
}

impl Marks {
    fn matches(&self, process: &Process) -> bool {
        process.is_in(&self.group) && self.is_in_arguments_of(process)
    }

    fn is_in_arguments_of(&self, process: &Process) -> bool {
        self.arguments.iter().any(|argument| process.has_argument(argument))
    }

    /// Whether the process with this ID has the marks at this moment.
    pub(super) fn are_on(&self, pid: u32) -> bool {
        read(pid).is_some_and(|process| self.matches(&process))
    }
}

/// A process, as described in /proc.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Process {
    pid: u32,
    parent: u32,
    /// Its process ID in its innermost namespace.
    inner_pid: u32,
    /// Its arguments, each with a zero byte after it.
    command_line: Vec<u8>,
    /// Its control groups, a line for each hierarchy (cgroups(7)).
    groups: String,
}

impl Process {
    fn has_argument(&self, argument: &str) -> bool {
        self.command_line.split(|byte| *byte == 0).any(|own| own == argument.as_bytes())
    }

    fn is_in(&self, group: &str) -> bool {
        self.groups.lines().any(|line| line.split('/').any(|name| name == group))
    }
}

/// The IDs of the processes that have these marks.
pub(super) fn marked(marks: &Marks) -> Vec<u32> {
    let is_candidate = |pid: &u32| {
        // The other files are much slower to read, and are only needed for the few processes that have an argument.
        let line = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        marks.arguments.iter().any(|argument| line.contains(argument))
    };
    pids().filter(is_candidate).filter(|pid| marks.are_on(*pid)).collect()
}

/// The ID of the node's init: the first process in the namespace that the process with these marks created.
pub(super) fn init_below(marks: &Marks) -> Option<u32> {
    // Reading all processes takes long beside other labs, so the one that was found last is checked first.
    static FOUND: Mutex<BTreeMap<Vec<String>, u32>> = Mutex::new(BTreeMap::new());
    let found = || FOUND.lock().unwrap_or_else(PoisonError::into_inner);
    let last = found().get(&marks.arguments).copied();
    let still = last.and_then(read).and_then(|init| find_init(&[read(init.parent)?, init], marks));
    let init = still.or_else(|| find_init(&all(), marks))?;
    found().insert(marks.arguments.clone(), init);
    Some(init)
}

/// Kills all processes that have these marks, like a power cut, and waits until `init` is gone, too.
pub(super) fn end(marks: &Marks, init: Option<u32>) -> Result<(), LabError> {
    let deadline = Instant::now() + KILL_LIMIT;
    // During exec, a process has no arguments for a moment. So the search must find no process twice in a row.
    let mut empty_searches = 0;
    while empty_searches < 2 {
        let found = marked(marks);
        for pid in &found {
            signal::kill_if(*pid, || marks.are_on(*pid))?;
        }
        empty_searches = if found.is_empty() { empty_searches + 1 } else { 0 };
        // A search reads the command line of every process, which is too slow to repeat while these end.
        await_end(&found, deadline)?;
    }
    await_end(init.as_slice(), deadline)
}

fn await_end(pids: &[u32], deadline: Instant) -> Result<(), LabError> {
    while Instant::now() < deadline {
        thread::sleep(Duration::from_millis(25));
        if pids.iter().copied().all(is_gone) {
            return Ok(());
        }
    }
    let what = format!("the shutdown of the node's processes {pids:?}");
    Err(LabError::Timeout { what, limit: KILL_LIMIT })
}

/// The command line of a dead process is empty at once. Its directory disappears a little later.
pub(super) fn is_gone(pid: u32) -> bool {
    fs::read(format!("/proc/{pid}/cmdline")).map_or(true, |cmdline| cmdline.is_empty())
}

fn find_init(processes: &[Process], marks: &Marks) -> Option<u32> {
    processes
        .iter()
        // Until the child executes systemd, it still has the arguments of its parent.
        .filter(|process| process.inner_pid == 1 && !marks.is_in_arguments_of(process))
        .find(|process| processes.iter().any(|other| other.pid == process.parent && marks.matches(other)))
        .map(|process| process.pid)
}

fn all() -> Vec<Process> {
    pids().filter_map(read).collect()
}

fn pids() -> impl Iterator<Item = u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// Reads a process. None if it ends in the meantime.
fn read(pid: u32) -> Option<Process> {
    let dir = Path::new("/proc").join(pid.to_string());
    let command_line = fs::read(dir.join("cmdline")).ok()?;
    if command_line.is_empty() {
        return None; // a thread of the kernel, or a zombie
    }
    let (parent, inner_pid) = parse_status(&fs::read_to_string(dir.join("status")).ok()?)?;
    let groups = String::from_utf8_lossy(&fs::read(dir.join("cgroup")).ok()?).into_owned();
    Some(Process { pid, parent, inner_pid, command_line, groups })
}

/// The parent's ID and the innermost ID from /proc/PID/status (proc(5)).
fn parse_status(status: &str) -> Option<(u32, u32)> {
    let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    let parent = field("PPid")?.trim().parse().ok()?;
    let inner = field("NSpid")?.split_whitespace().last()?.parse().ok()?;
    Some((parent, inner))
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use super::*;

    fn process(pid: u32, parent: u32, inner_pid: u32, arguments: &[&str]) -> Process {
        let command_line =
            arguments.iter().flat_map(|argument| [argument.as_bytes(), b"\0"].concat()).collect();
        let groups = "1:cpu:/\n0::/skep-lab-000005/launch\n".to_owned();
        Process { pid, parent, inner_pid, command_line, groups }
    }

    fn marks(argument: &str) -> Marks {
        Marks { group: "skep-lab-000005".to_owned(), arguments: vec![argument.to_owned()] }
    }

    #[test]
    fn init_is_the_first_of_the_innermost_namespace() {
        let mark = "--directory=/x/root";
        let table = [
            process(10, 1, 1, &["sh", "/x/launch.sh", "inside"]),
            process(11, 10, 7, &["systemd-nspawn", mark]),
            process(12, 11, 1, &["/sbin/init"]),
            process(13, 12, 30, &["sshd"]),
            process(21, 10, 7, &["systemd-nspawn", "--directory=/y/root"]),
            process(22, 21, 1, &["/sbin/init"]),
        ];
        assert_eq!(find_init(&table, &marks(mark)), Some(12));
        assert_eq!(find_init(&table, &marks("--directory=/z/root")), None);
        let booting = [table[1].clone(), process(12, 11, 1, &["systemd-nspawn", mark])];
        assert_eq!(find_init(&booting, &marks(mark)), None);
    }

    #[test]
    fn only_a_whole_argument_is_a_mark() {
        assert!(marks("/x/lab").matches(&process(1, 0, 1, &["a", "/x/lab"])));
        assert!(!marks("/x/lab").matches(&process(1, 0, 1, &["a", "/x/lab2"])));
    }

    #[test]
    fn an_argument_counts_only_in_the_group_of_the_lab() {
        for (groups, is_marked) in [
            ("0::/skep-lab-000005/n1/supervisor\n", true),
            ("0::/../../skep-lab-000005/launch\n", true),
            ("0::/skep-lab-000006/launch\n", false),
            ("0::/user.slice/skep-lab-000005.scope\n", false),
            ("0::/\n", false),
        ] {
            let process = Process { groups: groups.to_owned(), ..process(1, 0, 1, &["a", "/x/lab"]) };
            assert_eq!(marks("/x/lab").matches(&process), is_marked, "{groups}");
        }
    }

    #[test]
    fn a_status_is_read() {
        let status = "Name:\tsystemd\nPPid:\t866\nNSpid:\t868\t161\t1\n";
        assert_eq!(parse_status(status), Some((866, 1)));
        assert_eq!(parse_status("Name:\tx\n"), None);
    }
}
