//! Keeps a note of skep in memory while its disk takes no files, so that data can still leave the node.

use std::fs;
use std::path::{Path, PathBuf};

use super::{Fault, Host};

/// The folder that stands for `/`.
pub const FOLDER: &str = "/run/skep/unwritten";

impl Host {
    /// Only root can read it.
    pub(crate) fn write_note(&self, path: impl AsRef<Path>, bytes: &[u8]) -> Result<(), Fault> {
        let copy = in_memory(path.as_ref());
        match self.write_private(path.as_ref(), bytes) {
            Ok(()) => self.remove_file(copy),
            Err(fault) => self.write_private(&copy, bytes).map_err(|_| fault),
        }
    }

    /// Where the newest text of a note is. The timer of an older skep only writes to the disk.
    pub(crate) fn note(&self, path: impl AsRef<Path>) -> String {
        let places = [path.as_ref().to_owned(), in_memory(path.as_ref())];
        let [on_disk, copy] = places
            .each_ref()
            .map(|place| fs::metadata(self.path(place)).and_then(|file| file.modified()).ok());
        places[usize::from(copy.is_some() && copy >= on_disk)].display().to_string()
    }
}

fn in_memory(path: &Path) -> PathBuf {
    format!("{FOLDER}{}", path.display()).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::text;

    #[test]
    fn a_note_goes_back_to_its_disk() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        fs::write(host.path("/var"), "not a folder").unwrap();
        host.write_note("/var/note", b"one").unwrap();
        assert_eq!(text(&host, &host.note("/var/note")), "one");

        fs::remove_file(host.path("/var")).unwrap();
        host.write_note("/var/note", b"two").unwrap();
        assert_eq!(host.note("/var/note"), "/var/note");
    }
}
