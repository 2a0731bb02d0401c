//! Helpers for the tests that mount file systems or make control groups.

use std::panic::resume_unwind;
use std::path::Path;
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
