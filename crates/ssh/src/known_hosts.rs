//! The known_hosts files, which record the keys of hosts. skep shares them with OpenSSH's own client.
//!
//! sshd(8) describes the format. russh's own helper does not support patterns, negation, markers or ports with
//! patterns, and treats an unreadable file like an empty one.

mod pattern;
mod records;

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};
use russh::keys::{PublicKey, PublicKeyBase64};
use thiserror::Error;

pub(crate) use pattern::list_matches;
use pattern::recorded_name;
pub(crate) use records::{HostRecords, KnownLine, Verdict};

/// A known_hosts file that could not be read or written.
#[derive(Debug, Error)]
#[error("cannot {action} {}: {source}", path.display())]
pub struct KnownHostsError {
    /// The file.
    pub path: PathBuf,
    /// What was tried: `read`, `use` or `write`.
    pub action: &'static str,
    /// Why it failed.
    pub source: io::Error,
}

/// The names under which a host is recorded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Names {
    own: String,
    /// Only for ports other than 22. There OpenSSH also trusts a key that it knows under the name without a port.
    bare: Option<String>,
}

impl Names {
    /// The names of a host at this port. If there is an `alias` (`HostKeyAlias`), only that.
    pub(crate) fn of(host: &str, port: u16, alias: Option<&str>) -> Self {
        let (own, bare) = (recorded_name(host, port), recorded_name(host, 22));
        alias.map_or(Self { bare: (bare != own).then_some(bare), own }, Self::only)
    }

    fn only(name: &str) -> Self {
        Self { own: name.to_ascii_lowercase(), bare: None }
    }

    /// The name to write into a new line.
    fn written(&self, hash: bool) -> io::Result<String> {
        Ok(if hash { pattern::hashed(&self.own, &salt()?) } else { self.own.clone() })
    }

    /// The name under which new keys are recorded, and which `ssh-keygen -F` finds.
    pub(crate) fn own(&self) -> &str {
        &self.own
    }
}

impl HostRecords {
    /// Reads what the files at `paths` say about a host. A missing file says nothing.
    pub(crate) fn read<'a>(
        paths: impl IntoIterator<Item = &'a PathBuf>,
        names: &Names,
    ) -> Result<Self, KnownHostsError> {
        let mut records = Self::default();
        for path in paths {
            match std::fs::read(path) {
                Ok(bytes) => records.add(path, Self::find(&String::from_utf8_lossy(&bytes), names)),
                Err(source) if source.kind() == io::ErrorKind::NotFound => {}
                Err(source) => return Err(failed(path, "read", source)),
            }
        }
        Ok(records)
    }

    /// Adds the keys that the file at `path` revokes for all hosts (`RevokedHostKeys`). The file must exist.
    pub(crate) fn revoke(&mut self, path: &Path) -> Result<(), KnownHostsError> {
        let bytes = std::fs::read(path).map_err(|source| failed(path, "read", source))?;
        if bytes.starts_with(b"SSHKRL\n\0") {
            let why = "it is a revocation list in OpenSSH's binary form; list the revoked keys themselves, \
                       one per line";
            return Err(failed(path, "use", io::Error::other(why)));
        }
        self.add(path, Self::revocations(&String::from_utf8_lossy(&bytes)));
        Ok(())
    }
}

/// Records `key` for a host at the end of the file at `path`, unless the file already says something about the key.
/// Returns what the file said before; `Unknown` means that the key is recorded now. `hash` says whether the name is
/// hashed.
///
/// Safe for many hosts at once and for several processes: the file itself is locked and read again under the lock, and
/// the line is written by a single append. Creates the file (0600) and its directory (0700).
pub(crate) fn record(
    path: &Path,
    names: &Names,
    key: &PublicKey,
    hash: bool,
) -> Result<Verdict, KnownHostsError> {
    append(path, names, key, hash).map_err(|source| failed(path, "write", source))
}

fn append(path: &Path, names: &Names, key: &PublicKey, hash: bool) -> io::Result<Verdict> {
    if let Some(parent) = path.parent().filter(|dir| !dir.as_os_str().is_empty()) {
        DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
    }
    let mut file = open_locked(path)?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;

    let mut records = HostRecords::default();
    records.add(path, HostRecords::find(&String::from_utf8_lossy(&bytes), names));
    let verdict = records.judge(key);
    if verdict == Verdict::Unknown {
        let missing_newline = bytes.last().is_some_and(|&last| last != b'\n');
        file.write_all(line(&names.written(hash)?, key, missing_newline).as_bytes())?;
    }
    Ok(verdict)
}

/// Records the keys `add` for a host in the file at `path` and removes the keys `forget`, in one step. Lines with
/// patterns and lines about other hosts stay.
pub(crate) fn replace_host_keys(
    path: &Path,
    names: &Names,
    add: &[PublicKey],
    forget: &[PublicKey],
    hash: bool,
) -> Result<(), KnownHostsError> {
    let replace = || {
        let mut file = open_locked(path)?;
        let mut before = String::new();
        file.read_to_string(&mut before)?;
        let mut text = records::without(&before, &names.own, forget);
        for key in add {
            if HostRecords::find(&text, &Names::only(&names.own)).judge(key) != Verdict::Known {
                let missing_newline = !text.is_empty() && !text.ends_with('\n');
                text += &line(&names.written(hash)?, key, missing_newline);
            }
        }
        if text == before { Ok(()) } else { skep_base::atomic::replace(path, &text) }
    };
    replace().map_err(|source| failed(path, "write", source))
}

/// The line that records `key`. If the line before it does not end with a newline, begins with one.
pub(crate) fn line(name: &str, key: &PublicKey, missing_newline: bool) -> String {
    let separator = if missing_newline { "\n" } else { "" };
    let algorithm = key.algorithm();
    format!("{separator}{name} {algorithm} {}\n", key.public_key_base64())
}

/// As long as the hash, like the salts of OpenSSH.
fn salt() -> io::Result<[u8; 20]> {
    let mut salt = [0; 20];
    File::open("/dev/urandom")?.read_exact(&mut salt)?;
    Ok(salt)
}

/// Opens and locks the file at `path`. Once the lock is held, checks that `path` still names this file: `ssh-keygen -R`
/// and OpenSSH replace the file by renaming, and a line appended to the old file would be lost.
fn open_locked(path: &Path) -> io::Result<Flock<File>> {
    loop {
        let file = OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(path)?;
        let file = Flock::lock(file, FlockArg::LockExclusive).map_err(|(_, errno)| errno)?;
        let (held, named) = (file.metadata()?, std::fs::metadata(path)?);
        if (held.dev(), held.ino()) == (named.dev(), named.ino()) {
            return Ok(file);
        }
    }
}

fn failed(path: &Path, action: &'static str, source: io::Error) -> KnownHostsError {
    KnownHostsError { path: path.to_owned(), action, source }
}

#[cfg(test)]
mod tests;
