//! What a project's folder has of the user's files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};

use super::compose_file::{self, ComposeFile};
use super::site::{self, Site, fault};
use super::{Home, write};
use crate::host::{Fault, Host};
use crate::resource::file::sha256;

/// SQLite keeps a part of a database in files whose names have these ends.
pub const JOURNALS: [&str; 3] = ["-wal", "-shm", "-journal"];

const VERSION: u32 = 1;
const MOST_SMALL_FILES: usize = 500;
const MOST_SMALL_BYTES: u64 = 4 << 20;

/// A user and a group.
pub type Owner = (u32, u32);

/// A file or folder as the user has it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Empty for a folder.
    pub sha256: String,
    /// Its size.
    pub bytes: u64,
    /// Its permission bits.
    pub mode: u32,
    /// None unless the user has chosen one.
    pub owner: Option<Owner>,
    /// Whether no commit has it, so that `skep serve` cannot know it.
    pub is_untracked: bool,
    /// The ID of the git checkout that has sent it, if another one would lack it or its mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checkout: Option<String>,
}

/// The user's files at the last deployment. It shows which side has changed a file since.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The bound paths and the contexts of builds, also those of which the user had nothing.
    pub roots: BTreeSet<PathBuf>,
    /// All files and folders there, by their paths on the node.
    pub files: BTreeMap<PathBuf, Version>,
}

#[derive(Serialize, Deserialize)]
struct RecordFile {
    version: u32,
    record: Record,
}

/// What a node has at a path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Found {
    /// A file with this sum.
    File(String),
    /// A folder with something in it.
    Folder,
    /// A folder without.
    EmptyFolder,
    /// A link, or a file that cannot be any version of the user's.
    Other,
}

/// What a project's folder has.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderState {
    /// Empty before the first deployment.
    pub record: Record,
    /// Those of the asked and recorded paths that exist.
    pub found: BTreeMap<PathBuf, Found>,
    /// The sums that an unfinished deployment has given to paths. None for a removal.
    pub pending: BTreeMap<PathBuf, Option<String>>,
    /// What `docker compose` would read there.
    pub compose_file: ComposeFile,
    /// None if the folder does not exist.
    pub owner: Option<Owner>,
}

/// The mode and the content in Base64 of each file. None if they are too many or too large, or if one is a link.
pub type SmallFiles = Option<BTreeMap<PathBuf, (u32, String)>>;

impl Version {
    /// Whether it is a folder.
    pub fn is_folder(&self) -> bool {
        self.sha256.is_empty()
    }

    /// Whether a clone would lack it, or give it another mode.
    pub fn is_beyond_git(&self) -> bool {
        self.is_untracked || ![0o644, 0o755].contains(&self.mode)
    }
}

impl Found {
    /// Whether it has this sum. That of a folder is empty.
    pub fn has(&self, sha256: &str) -> bool {
        match self {
            Self::File(own) => own == sha256,
            Self::Folder | Self::EmptyFolder => sha256.is_empty(),
            Self::Other => false,
        }
    }
}

impl Record {
    /// It is in the project's folder, so it stays together with the files that it is about.
    fn path(home: &Home) -> PathBuf {
        home.folder()
            .join(format!(".skep-{}.json", home.compose_file.file_stem().unwrap_or_default().display()))
    }

    pub(super) fn read(host: &Host, home: &Home) -> Result<Self, Fault> {
        let path = Self::path(home);
        let Some(text) = site::read(host, home, &path)? else { return Ok(Self::default()) };
        match serde_json::from_slice(&text) {
            Ok(RecordFile { version: VERSION, record }) => Ok(record),
            _ => Err(Fault::new(path.display(), "it is damaged or from a newer skep").help(
                "upgrade skep, or remove that file; the node then keeps each file that differs from yours",
            )),
        }
    }

    pub(super) fn write(&self, host: &Host, home: &Home) -> Result<(), Fault> {
        if Self::read(host, home)? == *self {
            return Ok(());
        }
        let file = serde_json::json!(RecordFile { version: VERSION, record: self.clone() });
        site::write(host, home, &Self::path(home), file.to_string().as_bytes())
    }
}

pub(super) fn read(host: &Host, home: &Home, asked: &BTreeMap<PathBuf, u64>) -> Result<FolderState, Fault> {
    let record = Record::read(host, home)?;
    let pending = write::pending(host, home)?;
    let mut found = BTreeMap::new();
    for path in BTreeSet::from_iter(asked.keys().chain(record.files.keys()).chain(pending.keys())) {
        // A database that has grown need not be read.
        let may_be_known = |bytes| {
            let sizes = [asked.get(path), record.files.get(path).map(|known| &known.bytes)];
            sizes.contains(&Some(&bytes)) || pending.contains_key(path)
        };
        if let Some(there) = find(host, home, path, may_be_known).map_err(fault(path))? {
            found.insert(path.clone(), there);
        }
    }
    let owner = fs::metadata(host.path(home.folder())).ok().map(|folder| (folder.uid(), folder.gid()));
    Ok(FolderState { record, found, pending, compose_file: compose_file::read(host, home)?, owner })
}

pub(super) fn make(host: &Host, home: &Home, (user, group): Owner) -> Result<(), Fault> {
    let path = host.path(home.folder());
    if path.exists() {
        return Ok(());
    }
    fs::create_dir_all(&path)
        .and_then(|()| chown(&path, Some(user), Some(group)))
        .map_err(fault(home.folder()))
}

/// Reads a file only if its size `may_be_known`.
pub(super) fn find(
    host: &Host,
    home: &Home,
    path: &Path,
    may_be_known: impl Fn(u64) -> bool,
) -> io::Result<Option<Found>> {
    let (site, there) = match Site::find(host, home, path) {
        Ok(Some(found)) => found,
        Ok(None) => return Ok(None),
        Err(error) if error.kind() == ErrorKind::NotADirectory => return Ok(Some(Found::Other)),
        Err(error) => return Err(error),
    };
    if there.is_dir() {
        let is_empty = fs::read_dir(host.path(path))?.next().is_none();
        return Ok(Some(if is_empty { Found::EmptyFolder } else { Found::Folder }));
    }
    if !there.is_file() || !may_be_known(there.len()) || has_journal(host, path) {
        return Ok(Some(Found::Other));
    }
    Ok(Some(Found::File(sha256(&site.content()?))))
}

/// Whether a database has changes that its own file does not show yet.
pub(super) fn has_journal(host: &Host, path: &Path) -> bool {
    host.path(format!("{}-wal", path.display())).metadata().is_ok_and(|journal| journal.len() > 0)
}

pub(super) fn small_files(host: &Host, home: &Home, root: &Path) -> Result<SmallFiles, Fault> {
    let mut files = BTreeMap::new();
    let mut open = vec![root.to_owned()];
    let mut bytes = 0;
    while let Some(path) = open.pop() {
        let Some((site, there)) = Site::find(host, home, &path).map_err(fault(&path))? else { continue };
        bytes += there.len();
        if bytes > MOST_SMALL_BYTES || files.len() + open.len() > MOST_SMALL_FILES || there.is_symlink() {
            return Ok(None);
        }
        if there.is_file() {
            let content = site.content().map_err(fault(&path))?;
            files.insert(path, (there.mode() & 0o777, STANDARD.encode(content)));
        } else if there.is_dir() && !path.ends_with(".git") {
            open.extend(host.names(&path.to_string_lossy())?.iter().map(|name| path.join(name)));
        }
    }
    Ok(Some(files))
}
