//! Reads files of the host as a whole and writes them atomically.

use std::fs::{self, File, Metadata};
use std::io::ErrorKind;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;

use crate::host::folder::Folder;
use crate::host::{Fault, Host};

impl Host {
    /// The metadata of what is at `path`, of the link itself if it is one. None if there is nothing.
    ///
    /// # Errors
    /// Fails if the metadata cannot be read.
    pub fn metadata(&self, path: impl AsRef<Path>) -> Result<Option<Metadata>, Fault> {
        found(fs::symlink_metadata(self.path(&path)), &path)
    }

    /// Opens the file at `path` for reading. None if there is nothing.
    ///
    /// # Errors
    /// Fails if the file cannot be opened.
    pub fn open(&self, path: impl AsRef<Path>) -> Result<Option<File>, Fault> {
        found(File::open(self.path(&path)), &path)
    }

    /// The bytes of the regular file at `path`. None if there is nothing.
    ///
    /// # Errors
    /// Fails if the file cannot be read or is not a regular file. Links are followed.
    pub fn read(&self, path: impl AsRef<Path>) -> Result<Option<Vec<u8>>, Fault> {
        found(fs::read(self.path(&path)), &path)
    }

    /// The text of the file at `path`. None if there is nothing.
    ///
    /// # Errors
    /// Fails if the file cannot be read or is not UTF-8.
    pub fn read_text(&self, path: impl AsRef<Path>) -> Result<Option<String>, Fault> {
        found(fs::read_to_string(self.path(&path)), &path)
    }

    /// The sorted names of what is in a folder. Empty if there is no such folder.
    pub(crate) fn names(&self, folder: &str) -> Result<Vec<String>, Fault> {
        let entries = found(fs::read_dir(self.path(folder)), &folder)?.into_iter().flatten().flatten();
        let mut names: Vec<_> =
            entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        names.sort();
        Ok(names)
    }

    /// Writes the file at `path`. At any moment, even after a power failure, either the whole old file or the whole new
    /// one is there. Missing parent directories are created (0755).
    ///
    /// # Errors
    /// Fails if the file cannot be written, or if something other than a regular file is there. A link is neither
    /// replaced nor followed, because somebody made it on purpose.
    pub fn write_atomically(
        &self,
        path: impl AsRef<Path>,
        bytes: &[u8],
        mode: u32,
        uid: u32,
        gid: u32,
    ) -> Result<(), Fault> {
        let path = path.as_ref();
        if let Some(there) = self.metadata(path)?
            && !there.is_file()
        {
            return Err(Fault::new(path.display(), format!("is {}, not a plain file", kind_of(&there)))
                .help(format!("look at it with `ls -l {}`, then move it away", path.display())));
        }
        self.replace(path, bytes, mode, uid, gid).map_err(|error| Fault::new(path.display(), error))
    }

    fn replace(&self, path: &Path, bytes: &[u8], mode: u32, uid: u32, gid: u32) -> std::io::Result<()> {
        let real = self.path(path);
        let (Some(directory), Some(name)) = (real.parent(), real.file_name()) else {
            return Err(ErrorKind::InvalidFilename.into());
        };
        fs::create_dir_all(directory)?;
        Folder::open(directory)?.write(name, bytes, mode, uid, gid)
    }

    /// Whether the file is the program that runs now.
    pub(crate) fn is_this_program(&self, path: &str) -> bool {
        let paths = [self.path(path), "/proc/self/exe".into()];
        let [size, own_size] = paths.each_ref().map(|path| fs::metadata(path).map(|file| file.len()).ok());
        size == own_size && fs::read(&paths[0]).ok() == fs::read(&paths[1]).ok()
    }

    /// Writes a system file: mode 0644, owned by root (or by the owner of the root directory).
    ///
    /// # Errors
    /// Like [`Host::write_atomically`].
    pub fn write_system_file(&self, path: impl AsRef<Path>, text: &str) -> Result<(), Fault> {
        let (uid, gid) = self.owner()?;
        self.write_atomically(path, text.as_bytes(), 0o644, uid, gid)
    }

    /// Writes a file that only root can read.
    pub(crate) fn write_private(&self, path: &Path, bytes: &[u8]) -> Result<(), Fault> {
        let (uid, gid) = self.owner()?;
        self.write_atomically(path, bytes, 0o600, uid, gid)
    }

    /// Removes the file at `path`. Does nothing if there is none.
    ///
    /// # Errors
    /// Fails if the file exists and cannot be removed.
    pub fn remove_file(&self, path: impl AsRef<Path>) -> Result<(), Fault> {
        found(fs::remove_file(self.path(&path)), &path)?;
        if let Some(directory) = self.path(&path).parent()
            && let Ok(directory) = File::open(directory)
        {
            directory.sync_all().map_err(|error| Fault::new(path.as_ref().display(), error))?;
        }
        Ok(())
    }

    /// User ID and group ID of the owner of the system's files.
    ///
    /// # Errors
    /// Fails if the root directory cannot be read.
    pub fn owner(&self) -> Result<(u32, u32), Fault> {
        let root = fs::metadata(&self.root).map_err(|error| Fault::new(self.root.display(), error))?;
        Ok((root.uid(), root.gid()))
    }
}

/// Returns None if the file does not exist.
fn found<T>(result: std::io::Result<T>, path: &impl AsRef<Path>) -> Result<Option<T>, Fault> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(error) => Err(Fault::new(path.as_ref().display(), error)),
    }
}

/// The kind of a file, for messages.
pub(crate) fn kind_of(metadata: &Metadata) -> &'static str {
    let kind = metadata.file_type();
    match () {
        () if kind.is_symlink() => "a symbolic link",
        () if kind.is_dir() => "a directory",
        () if kind.is_file() => "a file",
        () if kind.is_block_device() || kind.is_char_device() => "a device",
        () if kind.is_fifo() => "a pipe",
        () if kind.is_socket() => "a socket",
        () => "something unknown",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    fn host() -> (tempfile::TempDir, Host) {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        (root, host)
    }

    fn mode(host: &Host, path: &str) -> u32 {
        host.metadata(path).unwrap().unwrap().permissions().mode() & 0o7777
    }

    #[test]
    fn a_file_is_written_with_its_mode_and_directories() {
        let (_root, host) = host();
        let (uid, gid) = host.owner().unwrap();
        host.write_atomically("/etc/a/b", b"one", 0o640, uid, gid).unwrap();
        assert_eq!(host.read_text("/etc/a/b").unwrap().as_deref(), Some("one"));
        assert_eq!(mode(&host, "/etc/a/b"), 0o640);
        host.write_system_file("/etc/a/b", "two").unwrap();
        assert_eq!(host.read_text("/etc/a/b").unwrap().as_deref(), Some("two"));
        assert_eq!(mode(&host, "/etc/a/b"), 0o644);
        let names: Vec<_> =
            fs::read_dir(host.path("/etc/a")).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["b"], "nothing temporary is left");
    }

    #[test]
    fn what_a_killed_run_left_behind_does_not_hinder() {
        let (_root, host) = host();
        fs::create_dir(host.path("/etc")).unwrap();
        fs::write(host.path("/etc/.b.skep"), "half").unwrap();
        host.write_system_file("/etc/b", "whole").unwrap();
        assert_eq!(host.read_text("/etc/b").unwrap().as_deref(), Some("whole"));
        assert_eq!(host.metadata("/etc/.b.skep").unwrap().map(|_| ()), None);
    }

    #[test]
    fn links_and_directories_are_not_written_over() {
        let (_root, host) = host();
        fs::write(host.path("/target"), "theirs").unwrap();
        std::os::unix::fs::symlink("target", host.path("/link")).unwrap();
        fs::create_dir(host.path("/directory")).unwrap();
        for (path, what) in [("/link", "symbolic link"), ("/directory", "directory")] {
            let fault = host.write_system_file(path, "ours").unwrap_err();
            assert!(fault.cause.contains(what) && fault.what == path, "{fault}");
        }
        assert_eq!(host.read_text("/target").unwrap().as_deref(), Some("theirs"));
    }

    #[test]
    fn absence_is_an_answer() {
        let (_root, host) = host();
        assert_eq!(host.read_text("/no/such").unwrap(), None);
        assert_eq!(host.read("/no/such").unwrap(), None);
        host.remove_file("/no/such").unwrap();
        fs::write(host.path("/file"), [0xff]).unwrap();
        assert_eq!(host.read_text("/file/below").unwrap(), None);
        assert!(host.read_text("/file").is_err(), "not UTF-8 is not absence");
    }
}
