//! Keeps restic from missing a write through a shared mapping.
//!
//! restic reads a file again only if its times have changed. The kernel sets them at the first write to a clean page, and
//! not at later writes to that page. After a flush, each write changes the times at least once, so the files with newer times
//! are the only ones whose times may hide a write.

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use nix::fcntl::OFlag;

use super::files::{files_outside, sync_disk};
use super::now;
use super::volume::Volume;

/// Volumes that had no unwritten page at some time.
pub(super) struct Flushed<'v> {
    volumes: &'v [&'v Volume],
    pub(super) time: u64,
}

impl<'v> Flushed<'v> {
    /// A disk that cannot be flushed must still get its backup.
    pub(super) fn flush(volumes: &'v [&'v Volume]) -> Self {
        // The clock of file systems is a little behind.
        let time = now().saturating_sub(1);
        for volume in volumes {
            let _ = sync_disk(&volume.path);
        }
        Self { volumes, time }
    }

    /// Makes the next pass of restic read the files that were written since the flush.
    pub(super) fn mark_written(&self) {
        for volume in self.volumes {
            let files = files_outside(&volume.path, volume.left_out());
            for (path, listed) in files.filter(|(_, file)| file.ctime().unsigned_abs() >= self.time) {
                // A file that is gone or immutable has no hidden write.
                let _ = renew_ctime(&path, &listed);
            }
        }
    }
}

/// Gives a file its own mode again. A container may have put a link or a pipe in its place.
fn renew_ctime(path: &Path, listed: &Metadata) -> io::Result<()> {
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let file = File::options().read(true).custom_flags(flags.bits()).open(path)?;
    let opened = file.metadata()?;
    if opened.dev() == listed.dev() && opened.ino() == listed.ino() {
        file.set_permissions(opened.permissions())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_a_file_that_was_written_since_the_flush_is_marked() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("db");
        fs::write(&path, "rows").unwrap();
        let before = path.metadata().unwrap();
        let volume = Volume { path: root.path().to_owned(), ..Volume::default() };
        let is_marked = |time: u64| {
            std::thread::sleep(Duration::from_millis(20));
            Flushed { volumes: &[&volume], time }.mark_written();
            let after = path.metadata().unwrap();
            assert_eq!((after.mode(), after.mtime_nsec()), (before.mode(), before.mtime_nsec()));
            (after.ctime(), after.ctime_nsec()) != (before.ctime(), before.ctime_nsec())
        };
        assert!(!is_marked(now() + 1));
        assert!(is_marked(before.ctime().unsigned_abs()));
    }
}
