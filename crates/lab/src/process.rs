//! Finds and ends the processes of a node. They have an argument that no other process has: a path in the lab's folder.
//! A recorded process ID would not be safe, because the kernel may have given it to another process.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::error::LabError;

const KILL_LIMIT: Duration = Duration::from_secs(20);

/// A process, as described in /proc.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Process {
    pid: u32,
    parent: u32,
    /// Its process ID in its innermost namespace.
    inner_pid: u32,
    /// Its arguments, each with a zero byte after it.
    command_line: Vec<u8>,
}

impl Process {
    fn has_argument(&self, argument: &str) -> bool {
        self.command_line.split(|byte| *byte == 0).any(|own| own == argument.as_bytes())
    }
}

/// The IDs of the processes that have one of `marks` as an argument.
pub(super) fn marked(marks: &[String]) -> Vec<u32> {
    let has_mark = |pid: &u32| {
        // `status` is much slower to read, and is only needed for the few processes that have a mark.
        let line = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        marks.iter().any(|mark| line.contains(mark))
    };
    let processes: Vec<_> = pids().filter(has_mark).filter_map(read).collect();
    with_mark(&processes, marks).iter().map(|process| process.pid).collect()
}

/// The ID of the node's init: the first process in the namespace that the process with this argument created.
pub(super) fn init_below(mark: &str) -> Option<u32> {
    // Reading all processes takes long beside other labs, so the one that was found last is checked first.
    static FOUND: Mutex<BTreeMap<String, u32>> = Mutex::new(BTreeMap::new());
    let found = || FOUND.lock().unwrap_or_else(PoisonError::into_inner);
    let last = found().get(mark).copied();
    let still = last.and_then(read).and_then(|init| find_init(&[read(init.parent)?, init], mark));
    let init = still.or_else(|| find_init(&all(), mark))?;
    found().insert(mark.to_owned(), init);
    Some(init)
}

/// Kills all processes that have one of `marks` as an argument, like a power cut, and waits until `init` is gone, too.
pub(super) fn end(marks: &[String], init: Option<u32>) -> Result<(), LabError> {
    let deadline = Instant::now() + KILL_LIMIT;
    // During exec, a process has no arguments for a moment. So the search must find no process twice in a row.
    let mut empty_searches = 0;
    while empty_searches < 2 {
        let found = marked(marks);
        for pid in &found {
            let _ = kill(Pid::from_raw(pid.cast_signed()), Signal::SIGKILL);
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
fn is_gone(pid: u32) -> bool {
    fs::read(format!("/proc/{pid}/cmdline")).map_or(true, |cmdline| cmdline.is_empty())
}

fn with_mark<'a>(processes: &'a [Process], marks: &[String]) -> Vec<&'a Process> {
    processes.iter().filter(|process| marks.iter().any(|mark| process.has_argument(mark))).collect()
}

fn find_init(processes: &[Process], mark: &str) -> Option<u32> {
    processes
        .iter()
        // Until the child executes systemd, it still has the arguments of its parent.
        .filter(|process| process.inner_pid == 1 && !process.has_argument(mark))
        .find(|process| processes.iter().any(|other| other.pid == process.parent && other.has_argument(mark)))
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
    Some(Process { pid, parent, inner_pid, command_line })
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
    use std::process::{Child, Command, Stdio};

    use super::*;

    fn process(pid: u32, parent: u32, inner_pid: u32, arguments: &[&str]) -> Process {
        let command_line =
            arguments.iter().flat_map(|argument| [argument.as_bytes(), b"\0"].concat()).collect();
        Process { pid, parent, inner_pid, command_line }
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
        assert_eq!(find_init(&table, mark), Some(12));
        assert_eq!(find_init(&table, "--directory=/z/root"), None);
        let booting = [table[1].clone(), process(12, 11, 1, &["systemd-nspawn", mark])];
        assert_eq!(find_init(&booting, mark), None);
    }

    #[test]
    fn only_a_whole_argument_is_a_mark() {
        let table = [process(1, 0, 1, &["a", "/x/lab"]), process(2, 0, 2, &["a", "/x/lab2"])];
        assert_eq!(with_mark(&table, &["/x/lab".to_owned()]), [&table[0]]);
    }

    #[test]
    fn a_status_is_read() {
        let status = "Name:\tsystemd\nPPid:\t866\nNSpid:\t868\t161\t1\n";
        assert_eq!(parse_status(status), Some((866, 1)));
        assert_eq!(parse_status("Name:\tx\n"), None);
    }

    /// A process with this argument. It waits for input that never comes, and ends with the test.
    struct Waiting(Child);

    impl Waiting {
        fn new(argument: &str) -> Self {
            let mut command = Command::new("sh");
            command.args(["-c", "read line", argument]).stdin(Stdio::piped());
            let process = Self(command.spawn().unwrap());
            // Between fork and the end of exec a process has no arguments yet.
            while read(process.0.id()).is_none_or(|found| !found.has_argument(argument)) {
                thread::yield_now();
            }
            process
        }
    }

    impl Drop for Waiting {
        fn drop(&mut self) {
            let _ = self.0.kill();
            let _ = self.0.wait();
        }
    }

    #[test]
    fn a_marked_process_is_ended_and_others_are_not() {
        let mark = format!("skep-test-mark-{}", std::process::id());
        let (mut ours, mut other) = (Waiting::new(&mark), Waiting::new("another"));
        assert_eq!(marked(std::slice::from_ref(&mark)), [ours.0.id()]);
        end(&[mark], None).unwrap();
        assert!(!ours.0.wait().unwrap().success());
        assert!(other.0.try_wait().unwrap().is_none());
    }
}
