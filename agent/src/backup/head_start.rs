//! Starts restic before a freeze. It needs a second or two to log in and to derive its key, which is longer than most copies.
//!
//! restic reads its files of excluded paths after that, and before the volume. One of them is a pipe, which ends when the
//! containers are frozen.

use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::thread;
use std::time::Duration;

use nix::fcntl::OFlag;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use skep_wait::Wait;

use super::unreadable::Made;
use crate::host::Fault;

/// Runs `copy`, which reads `pipe`. Calls `freeze` while it waits there, or after it has failed.
pub(super) fn run<F>(
    pipe: &Path,
    copy: impl FnOnce() -> Result<Made, Fault> + Send,
    freeze: impl FnOnce() -> F,
) -> Result<(F, Result<Made, Fault>), Fault> {
    let _ = fs::remove_file(pipe);
    mkfifo(pipe, Mode::S_IRWXU).map_err(|error| Fault::new(pipe.display(), error))?;
    thread::scope(|scope| {
        let restic = scope.spawn(copy);
        let mut writer = None;
        let wait = Wait::new("restic to read its pipe", super::restic::LONG).every(Duration::from_millis(10));
        while writer.is_none() && !restic.is_finished() && wait.goes_on_blocking() {
            // This fails until the pipe has a reader.
            writer = File::options().write(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(pipe).ok();
        }
        let frozen = freeze();
        drop(writer);
        let copied = restic.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        let _ = fs::remove_file(pipe);
        Ok((frozen, copied))
    })
}
