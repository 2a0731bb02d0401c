//! Helpers for the tests that need real mounts or processes.

use std::io::{Read, Write};
use std::panic::resume_unwind;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};

/// Runs a test in a thread whose mounts no other process sees. Leaves the test out if this user may not mount.
pub(super) fn with_private_mounts(test: impl FnOnce() + Send) {
    let run = || {
        if let Err(error) = unshare(CloneFlags::CLONE_NEWNS) {
            let is_required = std::env::var("SKEP_REQUIRE").is_ok_and(|required| required == "all");
            assert!(!is_required, "SKEP_REQUIRE=all, but this user may not mount: {error}");
            eprintln!("left out: this user may not mount: {error}");
            return;
        }
        mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_PRIVATE, None::<&str>).unwrap();
        test();
    };
    thread::scope(|scope| scope.spawn(run).join()).unwrap_or_else(|panic| resume_unwind(panic));
}

/// Mounts the folder `from` at `to`. Call it only inside [`with_private_mounts`].
pub(super) fn bind(from: &Path, to: &Path) {
    mount(Some(from), to, None::<&str>, MsFlags::MS_BIND, None::<&str>).unwrap();
}

/// A process that waits for a line of input. It ends with the test.
pub(super) struct Waiting(Child);

impl Waiting {
    /// Starts a process that has this argument.
    pub(super) fn new(argument: impl AsRef<Path>) -> Self {
        let mut command = Command::new("sh");
        command.args(["-c", "echo; read line"]).arg(argument.as_ref());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        // Until the end of exec, a process has no arguments.
        child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        Self(child)
    }

    pub(super) fn id(&self) -> u32 {
        self.0.id()
    }

    /// Lets the process end by itself, and returns whether a signal came first.
    pub(super) fn was_killed(&mut self) -> bool {
        let _ = self.0.stdin.take().unwrap().write_all(b"\n");
        !self.0.wait().unwrap().success()
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
