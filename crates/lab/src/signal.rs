//! Kills a process without a risk of hitting another one with the same process ID.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use super::error::{LabError, at};

/// Fails if the process IDs in this /proc are not those of skep's own PID namespace. The error names the fix.
pub(super) fn require_own_proc(proc: &Path) -> Result<(), String> {
    let status = fs::read_to_string(proc.join("self/status")).unwrap_or_default();
    // The line has one ID for each namespace, from that of /proc down to that of the process (proc(5)).
    let ids = status.lines().find_map(|line| line.strip_prefix("NSpid:"));
    if ids.is_some_and(|ids| ids.trim() == std::process::id().to_string()) {
        return Ok(());
    }
    Err("/proc is missing or belongs to another PID namespace, so its process IDs are wrong here: \
         start a shell with `unshare --mount-proc`, and try again in that shell"
        .to_owned())
}

/// Kills the process with this ID if `is_meant` confirms it. Does nothing if the process has ended.
pub(super) fn kill_if(pid: u32, is_meant: impl FnOnce() -> bool) -> Result<(), LabError> {
    let dir = Path::new("/proc").join(pid.to_string());
    // The open folder stands for this one process. If its ID is reused from here on, the signal reaches no other process.
    let killed = File::open(&dir).and_then(|process| if is_meant() { kill(&process) } else { Ok(()) });
    match killed {
        Err(error) if matches!(error.raw_os_error(), Some(nix::libc::ENOENT | nix::libc::ESRCH)) => Ok(()),
        result => at(result, "kill the process", &dir),
    }
}

#[cfg(target_os = "linux")]
fn kill(process: &File) -> io::Result<()> {
    use rustix::process::{Signal, pidfd_send_signal};
    Ok(pidfd_send_signal(process, Signal::KILL)?)
}

#[cfg(not(target_os = "linux"))]
fn kill(_: &File) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use super::super::testing::Waiting;
    use super::*;

    #[test]
    fn only_the_proc_of_the_own_namespace_is_accepted() {
        let proc = tempfile::tempdir().unwrap();
        assert!(require_own_proc(proc.path()).unwrap_err().contains("`unshare --mount-proc`"));
        fs::create_dir(proc.path().join("self")).unwrap();
        let own = std::process::id();
        let cases =
            [(format!("{own}"), true), (format!("7\t{own}"), false), (format!("{own}\t{own}"), false)];
        for (ids, is_own) in cases {
            fs::write(proc.path().join("self/status"), format!("Name:\tskep\nNSpid:\t{ids}\n")).unwrap();
            assert_eq!(require_own_proc(proc.path()).is_ok(), is_own, "{ids}");
        }
    }

    #[test]
    fn only_a_confirmed_process_is_killed() {
        let (mut meant, mut other) = (Waiting::new("meant"), Waiting::new("other"));
        kill_if(other.id(), || false).unwrap();
        kill_if(meant.id(), || true).unwrap();
        assert!(meant.was_killed());
        assert!(!other.was_killed());
    }

    #[test]
    fn a_process_may_end_between_the_check_and_the_signal() {
        let process = Waiting::new("ending");
        let end = |process| {
            drop(process);
            true
        };
        kill_if(process.id(), || end(process)).unwrap();
    }
}
