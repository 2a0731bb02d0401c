//! Tells an agent that holds the run lock to leave, because its controller is gone.
//!
//! The agent is not killed in the middle of a step: after SIGTERM, it finishes the current step and starts no other.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::wire::{Holder, LockOwner};

/// How the file names of agents begin: as installed on a host, and as built.
const NAMES: &[&str] = &["agent-", "skep-agent"];

/// Tells the agent that holds the lock at `path` to leave. Does nothing if the agent has left meanwhile.
///
/// # Errors
/// Fails if the lock file does not name its process, or if that is not an agent of skep.
pub(super) fn tell_to_leave(path: &Path, owner: &LockOwner) -> io::Result<()> {
    let Some(Holder { pid, .. }) = owner.holder else {
        return Err(io::Error::other("the lock file does not say which process holds the lock"));
    };
    // The order matters: if the process ends after the first check, the second one finds no lock.
    let is_agent = is_agent(pid);
    let lockers = lockers(&fs::read_to_string("/proc/locks")?, fs::metadata(path)?.ino());
    if lockers.is_empty() {
        return Ok(());
    }
    if !is_agent || !lockers.contains(&pid) {
        return Err(io::Error::other(format!(
            "the lock file names process {pid}, which is not a skep-agent that holds the lock"
        )));
    }
    let process = i32::try_from(pid).map_err(io::Error::other)?;
    match kill(Pid::from_raw(process), Signal::SIGTERM) {
        Err(Errno::ESRCH) => Ok(()),
        told => Ok(told?),
    }
}

/// The processes for which the kernel holds a lock on the file with this inode. `/proc/locks` has lines such as
/// `3: FLOCK  ADVISORY  WRITE 812 00:19:1234 0 EOF`: process, device and inode.
fn lockers(locks: &str, inode: u64) -> Vec<u32> {
    let locker = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [_, "FLOCK", _, "WRITE", locker, file, ..] = words[..] else { return None };
        let same = file.rsplit(':').next()?.parse() == Ok(inode);
        locker.parse().ok().filter(|_| same)
    };
    locks.lines().filter_map(locker).collect()
}

/// Whether a process is an agent. If an emulator runs the agent, only the command line shows this: the emulator and its
/// own options come first there.
fn is_agent(pid: u32) -> bool {
    let program = fs::read_link(format!("/proc/{pid}/exe")).unwrap_or_default();
    let arguments = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let mut names = arguments.split('\0').take(4).map(Path::new).chain([program.as_path()]);
    names.any(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        NAMES.iter().any(|start| name.starts_with(start))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_list_of_locks() {
        let locks = "1: POSIX  ADVISORY  WRITE 7 00:19:42 0 EOF\n2: FLOCK  ADVISORY  WRITE 812 00:19:1234 0 EOF\n\
                     2: -> FLOCK  ADVISORY  WRITE 813 00:19:1234 0 EOF\n3: FLOCK  ADVISORY  READ 9 00:19:1234 0 EOF\n";
        for (inode, expected) in [(1234, &[812][..]), (123, &[]), (42, &[])] {
            assert_eq!(lockers(locks, inode), expected, "{inode}");
        }
        assert!(lockers("", 1).is_empty());
    }

    #[test]
    fn other_processes_are_no_agents() {
        assert!(!is_agent(1));
        assert!(!is_agent(u32::MAX));
    }
}
