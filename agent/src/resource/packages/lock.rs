//! Waits for the locks of dpkg and apt, and finds out who holds them. skep never removes a lock.

use std::fs::File;
use std::time::Duration;

use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use skep_wait::Wait;

use crate::host::{Fault, Host};
use crate::resource::Progress;

/// The locks, in the order in which apt takes them.
const LOCKS: &[&str] = &[
    "/var/lib/dpkg/lock-frontend",
    "/var/lib/dpkg/lock",
    "/var/lib/apt/lists/lock",
    "/var/cache/apt/archives/lock",
];

/// How long to wait for another program that uses apt.
pub(super) const APT_LOCK_LIMIT: Duration = Duration::from_secs(600);

const TICK: Duration = Duration::from_millis(500);

/// Who holds a lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LockingProcess {
    pid: i32,
    name: String,
    lock: &'static str,
}

impl std::fmt::Display for LockingProcess {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "held by {} (pid {})", self.name, self.pid)
    }
}

/// Waits until no program holds a lock of dpkg or apt. Meanwhile reports which one does.
pub(super) fn wait(host: &Host, patience: Duration, progress: &mut dyn FnMut(Progress)) -> Result<(), Fault> {
    let wait = Wait::new("the lock of apt", patience).every(TICK);
    while let Some(process) = locking_process(host)? {
        progress(Progress {
            text: format!("waiting for apt: {process}"),
            done: wait.elapsed().as_secs(),
            total: patience.as_secs(),
        });
        if !wait.goes_on_blocking() {
            let (lock, pid) = (process.lock, process.pid);
            let help = format!("see what it does with `ps -fp {pid}` on the host, then run `skep up` again");
            let cause = format!("{lock} is still {process} after {} s", patience.as_secs());
            return Err(Fault::new("apt", cause).help(help));
        }
    }
    Ok(())
}

fn locking_process(host: &Host) -> Result<Option<LockingProcess>, Fault> {
    for lock in LOCKS {
        if host.metadata(lock)?.is_none() {
            continue;
        }
        let file = File::open(host.path(lock)).map_err(|error| Fault::new(lock, error))?;
        if let Some(pid) = locked_by(&file).map_err(|error| Fault::new(lock, error))? {
            let name = host.read_text(format!("/proc/{pid}/comm"))?.map(|name| name.trim().to_owned());
            // 0 and -1 stand for a process that cannot be seen from here, such as one outside a container.
            let name = name.filter(|name| !name.is_empty()).unwrap_or_else(|| "another process".to_owned());
            return Ok(Some(LockingProcess { pid, name, lock }));
        }
    }
    Ok(None)
}

/// The process whose lock would stop skep from locking the whole file.
fn locked_by(file: &File) -> nix::Result<Option<i32>> {
    let mut lock = libc::flock {
        l_type: libc::F_WRLCK as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    };
    fcntl(file, FcntlArg::F_GETLK(&mut lock))?;
    Ok((lock.l_type != libc::F_UNLCK as libc::c_short).then_some(lock.l_pid))
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::process::{Child, Command, Stdio};

    use super::*;

    /// Starts another process that holds the lock as apt does. It runs perl, which is essential in Debian. The
    /// `struct flock` is that of 64-bit Linux.
    fn hold(path: &std::path::Path) -> Child {
        let script = r#"use Fcntl; open(my $f, "+<", $ARGV[0]) or die; my $l = pack("s s x4 q q i x4", F_WRLCK, 0, 0, 0, 0);
            fcntl($f, F_SETLK, $l) or die "lock: $!"; $| = 1; print "held\n"; sleep 600;"#;
        let mut child = Command::new("perl")
            .args(["-e", script])
            .arg(path)
            .stdout(Stdio::piped())
            .spawn()
            .expect("perl runs");
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        assert_eq!(line, "held\n");
        child
    }

    fn host() -> (tempfile::TempDir, Host) {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        (root, host)
    }

    #[test]
    fn nobody_is_waited_for_where_nothing_is_locked() {
        let (_root, host) = host();
        wait(&host, Duration::ZERO, &mut |_| panic!("nothing to wait for")).unwrap();
        host.write_system_file("/var/lib/dpkg/lock-frontend", "").unwrap();
        wait(&host, Duration::ZERO, &mut |_| panic!("nothing to wait for")).unwrap();
    }

    #[test]
    fn the_owner_is_named_waited_for_and_left_alone() {
        let (_root, host) = host();
        host.write_system_file("/var/lib/dpkg/lock-frontend", "").unwrap();
        let mut child = hold(&host.path("/var/lib/dpkg/lock-frontend"));
        let pid = child.id();
        host.write_system_file(format!("/proc/{pid}/comm"), "unattended-upgr\n").unwrap();

        let fault = wait(&host, Duration::ZERO, &mut |_| ()).unwrap_err();
        assert!(fault.cause.contains(&format!("held by unattended-upgr (pid {pid})")), "{fault}");
        assert!(fault.cause.contains("/var/lib/dpkg/lock-frontend"), "{fault}");
        assert!(host.path("/var/lib/dpkg/lock-frontend").exists());
        assert!(child.try_wait().unwrap().is_none(), "it lives");

        let mut said = Vec::new();
        wait(&host, APT_LOCK_LIMIT, &mut |progress| {
            said.push(progress.text);
            child.kill().unwrap();
            child.wait().unwrap();
        })
        .unwrap();
        assert_eq!(said, [format!("waiting for apt: held by unattended-upgr (pid {pid})")]);
    }
}
