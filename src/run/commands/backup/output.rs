//! Where `skep swarm backup` may write: to a new file, or over an earlier backup.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use skep_base::atomic;
use skep_exec::apply::backup_notes as notes;

use crate::run::commands::backup::file::MOST;
use crate::run::failure::Failure;

/// The first line of a file of age, and the start of the last line of its header.
const FIRST_LINE: &[u8] = b"age-encryption.org/v1\n";
const LAST_LINE: &[u8] = b"\n--- ";
/// The rest of that line, and the nonce that follows it.
const AFTER_LAST_LINE: u64 = 44 + 16;
/// age encrypts pieces of this length, and adds a checksum to each.
const PIECE: u64 = 64 << 10;
const CHECKSUM: u64 = 16;
const TAR_BLOCK: u64 = 512;
/// Two parts with their headers, and the end of the archive.
const FEWEST_BLOCKS: u64 = 6;

/// A file that looks like a backup, but that this computer has not written. It may be any encrypted archive.
pub(super) struct Lookalike {
    content: Vec<u8>,
    /// The free name under which it is kept.
    pub(super) kept_as: PathBuf,
}

/// Writes a backup. Fails if that would destroy anything but an earlier one.
pub(super) fn write(path: &Path, content: &[u8]) -> Result<(), Failure> {
    let write = |path: &Path, content: &[u8]| {
        atomic::write(path, content, 0o600)
            .map_err(|error| Failure::failed(format!("{}: {error}", path.display())))
    };
    if let Some(earlier) = check(path)? {
        write(&earlier.kept_as, &earlier.content)?;
    }
    notes::add_own(content);
    write(path, content)
}

/// Returns the file at this path if it has to be kept. Fails if it is certainly not a backup.
pub(super) fn check(path: &Path) -> Result<Option<Lookalike>, Failure> {
    let unusable = |error: io::Error| Failure::usage(format!("{}: {error}", path.display()));
    let there = match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        there => there.map_err(unusable)?,
    };
    if there.is_file() && there.len() == 0 {
        return Ok(None);
    }
    if !there.is_file() || !may_be_backup(path, there.len()).map_err(unusable)? {
        let message = format!("{} exists, and is not a backup of a swarm", path.display());
        return Err(Failure::usage(message).help("name another file with `-o`"));
    }
    let content = fs::read(path).map_err(unusable)?;
    if notes::is_own(&content) {
        return Ok(None);
    }
    Ok(Some(Lookalike { content, kept_as: free_name(path) }))
}

/// `FILE.old`, or else `FILE.old-2`, and so on.
fn free_name(path: &Path) -> PathBuf {
    let with_ending = |ending: &str| {
        let mut name = path.as_os_str().to_owned();
        name.push(ending);
        PathBuf::from(name)
    };
    let mut name = with_ending(".old");
    let mut number = 1;
    while name.symlink_metadata().is_ok() {
        number += 1;
        name = with_ending(&format!(".old-{number}"));
    }
    name
}

/// skep has no key for an earlier backup. But its length shows that it holds an archive, and not a secret of a stack.
fn may_be_backup(path: &Path, length: u64) -> io::Result<bool> {
    let mut start = Vec::new();
    File::open(path)?.take(1 << 20).read_to_end(&mut start)?;
    let Some(content) = content_length(&start, length) else { return Ok(false) };
    Ok(content.is_multiple_of(TAR_BLOCK) && (FEWEST_BLOCKS * TAR_BLOCK..=MOST).contains(&content))
}

/// The length of what is encrypted in a file with this start. None if it is not a file of age.
fn content_length(start: &[u8], length: u64) -> Option<u64> {
    if !start.starts_with(FIRST_LINE) {
        return None;
    }
    let header = start.windows(LAST_LINE.len()).position(|bytes| bytes == LAST_LINE)? + LAST_LINE.len();
    let pieces = length.checked_sub(header as u64 + AFTER_LAST_LINE)?;
    pieces.checked_sub(pieces.div_ceil(PIECE + CHECKSUM) * CHECKSUM)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_earlier_backup_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        assert!(check(&path).is_ok(), "it is new");
        let key = age::pq::Identity::generate().to_public();
        let encrypted = |length| age::encrypt(&key, &vec![7; length]).unwrap();
        for (content, is_replaced) in [
            (include_bytes!("../../../../tests/fixtures/backup/v1.age").to_vec(), true),
            (encrypted(128 << 10), true),
            (Vec::new(), true),
            (b"name: home\n".to_vec(), false),
            (encrypted(32), false),
            (encrypted(100_000), false),
        ] {
            fs::write(&path, &content).unwrap();
            assert_eq!(check(&path).is_ok(), is_replaced, "{} bytes", content.len());
        }
        assert!(check(folder.path()).is_err() && check(Path::new("/dev/null")).is_err());
    }
}
