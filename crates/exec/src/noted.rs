//! Keeps a result that is slow to compute in this computer's cache, until one of its files changes.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use skep_agent::resource::file::sha256;
use skep_base::atomic;

use crate::fleet::this_computer;

/// Some file systems give two edits within this time the same date.
const SETTLED: Duration = Duration::from_secs(2);

/// The place of one result. It must be made before the files are read, so that an edit meanwhile outdates the result.
pub struct Note {
    path: PathBuf,
    /// The versions of the files. None if a change of one could go unnoticed.
    versions: Option<String>,
}

impl Note {
    /// `subject` names the result, and all else that it depends on.
    pub fn about(subject: &str, files: &[&Path]) -> Self {
        let folder = this_computer::folder("XDG_CACHE_HOME", ".cache").join("sums");
        Self::in_folder(&folder, subject, files, SystemTime::now())
    }

    fn in_folder(folder: &Path, subject: &str, files: &[&Path], now: SystemTime) -> Self {
        let name = sha256(format!("{subject} {files:?}").as_bytes());
        let versions = files.iter().map(|file| version(file, now)).collect();
        Self { path: folder.join(&name[..16]), versions }
    }

    /// None if no result is kept for these versions of the files.
    pub fn read(&self) -> Option<String> {
        let text = fs::read_to_string(&self.path).ok()?;
        let (versions, result) = text.split_once('\n')?;
        (Some(versions) == self.versions.as_deref()).then(|| result.to_owned())
    }

    /// A failure only costs the next run some time.
    pub fn write(&self, result: &str) {
        if let (Some(versions), Some(folder)) = (&self.versions, self.path.parent())
            && self.read().as_deref() != Some(result)
            && fs::create_dir_all(folder).is_ok()
        {
            let _ = atomic::write(&self.path, format!("{versions}\n{result}"), 0o600);
        }
    }
}

fn version(file: &Path, now: SystemTime) -> Option<String> {
    let about = fs::metadata(file).ok()?;
    let age = now.duration_since(about.modified().ok()?).ok()?;
    if !about.is_file() || age < SETTLED {
        return None;
    }
    Some(format!("{} {} {}.{};", about.ino(), about.len(), about.ctime(), about.ctime_nsec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_is_kept_until_its_file_changes() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("password");
        let note =
            |subject, later| Note::in_folder(folder.path(), subject, &[&file], SystemTime::now() + later);
        fs::write(&file, "one").unwrap();

        note("hash", Duration::ZERO).write("too early");
        assert_eq!(note("hash", SETTLED).read(), None);

        note("hash", SETTLED).write("of one");
        assert_eq!(note("hash", SETTLED).read().as_deref(), Some("of one"));
        assert_eq!(note("other", SETTLED).read(), None);

        atomic::replace(&file, "two").unwrap();
        assert_eq!(note("hash", SETTLED).read(), None);
    }
}
