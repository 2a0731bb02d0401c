//! Changes the files in a destination. A journal has what was there before, until the deployment has ended.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::Destination;
use super::folder::{Found, JOURNALS, find};
use super::record::{Owner, Version};
use super::site::{self, Site, fault};
use super::store::{JOURNAL, Store};
use crate::host::folder::Missing;
use crate::host::{Fault, Host, unix_ms};

/// This and a time follow the name of something that was replaced, and stays beside its successor.
pub(crate) const OLD: &str = ".skep-old-";

/// The largest overwritten file that is copied. A larger one, or a link, is renamed in its place.
const LARGEST_COPY: u64 = 64 << 20;
/// No file of the user is larger.
const LARGEST_KNOWN: u64 = 256 << 20;

/// What becomes of one path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileChange {
    /// The path.
    pub path: PathBuf,
    /// What it may replace.
    pub replaces: Replaces,
    /// None for a removal. The store has its content.
    pub version: Option<Version>,
    /// Whether a file that exists gets the mode and the owner of that version too.
    pub sets_rights: bool,
    /// The owner of a new file in a folder of root, if the user has chosen none.
    pub usual_owner: Option<Owner>,
}

/// What a change may replace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Replaces {
    /// The path must be free.
    Nothing,
    /// What has this sum.
    Version(String),
    /// Whatever the node has. That stays in [`Destination::overwritten`].
    Anything,
}

#[derive(Default, Serialize, Deserialize)]
struct Entry {
    before: Option<Version>,
    after: Option<String>,
    /// The new path of what was there, if the store has no copy of it. `before` is the user's version then.
    renamed: Option<PathBuf>,
}

/// What each changed path has had before the deployment under way. None if it was free.
pub type Replaced = BTreeMap<PathBuf, Option<Version>>;

type Journal = BTreeMap<PathBuf, Entry>;

struct Writer<'a> {
    host: &'a Host,
    to: &'a Destination,
}

/// The folders that take the place of a file or a link. Until they do, no path in them can be opened.
#[derive(Default)]
struct NewFolders(Vec<PathBuf>);

impl NewFolders {
    fn have(&self, path: &Path) -> bool {
        self.0.iter().any(|folder| path.starts_with(folder))
    }

    fn note(
        &mut self,
        writer: &Writer<'_>,
        FileChange { path, version, .. }: &FileChange,
    ) -> Result<(), Fault> {
        if version.as_ref().is_some_and(Version::is_folder)
            && let Some((_, there)) = Site::find(writer.host, writer.to, path).map_err(fault(path))?
            && !there.is_dir()
        {
            self.0.push(path.clone());
        }
        Ok(())
    }
}

impl FileChange {
    fn sum(&self) -> Option<String> {
        self.version.as_ref().map(|version| version.sha256.clone())
    }

    /// Removes the file with this sum, or the empty folder.
    pub(crate) fn removal(path: PathBuf, sha256: String) -> Self {
        Self {
            path,
            replaces: Replaces::Version(sha256),
            version: None,
            sets_rights: false,
            usual_owner: None,
        }
    }
}

pub(super) fn pending(host: &Host, to: &Destination) -> Result<BTreeMap<PathBuf, Option<String>>, Fault> {
    Ok(Writer { host, to }.journal()?.into_iter().map(|(path, entry)| (path, entry.after)).collect())
}

pub(super) fn replaced(host: &Host, to: &Destination) -> Result<Replaced, Fault> {
    Ok(Writer { host, to }.journal()?.into_iter().map(|(path, entry)| (path, entry.before)).collect())
}

/// Changes nothing if one path is not as the plan has seen it.
pub(crate) fn apply(host: &Host, to: &Destination, changes: &[FileChange]) -> Result<(), Fault> {
    let writer = Writer { host, to };
    let changes = with_journals_of_databases(changes);
    let mut journal = writer.journal()?;
    let now = unix_ms() / 1000;
    let replaced = to.overwritten().join(now.to_string());
    let mut renames = Vec::new();
    let mut new_folders = NewFolders::default();
    for change in &changes {
        let path = &change.path;
        if new_folders.have(path) {
            journal.entry(path.clone()).or_default().after = change.sum();
            continue;
        }
        writer.check(change)?;
        new_folders.note(&writer, change)?;
        let renamed =
            writer.cannot_copy(change)?.then(|| PathBuf::from(format!("{}{OLD}{now}", path.display())));
        let before =
            if renamed.is_some() { change.version.clone() } else { writer.keep(change, &replaced)? };
        let entry = journal.entry(path.clone()).or_insert(Entry { before, after: None, renamed: None });
        entry.after = change.sum();
        if let Some(new) = renamed {
            entry.renamed = Some(new.clone());
            renames.push((path, new));
        }
    }
    writer.store().write(JOURNAL, serde_json::json!(journal).to_string().as_bytes())?;
    renames.iter().try_for_each(|(old, new)| writer.rename(old, new))?;
    writer.write_all(&changes)
}

/// A file that the new version has changed since stays as it is.
pub(crate) fn undo(host: &Host, to: &Destination) -> Result<(), Fault> {
    let writer = Writer { host, to };
    let mut changes = Vec::new();
    let mut new_folders = NewFolders::default();
    for (path, Entry { before, after, renamed }) in writer.journal()? {
        let replaces = after.map_or(Replaces::Nothing, Replaces::Version);
        let change = FileChange { path, replaces, version: before, sets_rights: true, usual_owner: None };
        if new_folders.have(&change.path) {
            changes.push(change);
            continue;
        }
        if !writer.is_as_expected(&change)? {
            continue;
        }
        new_folders.note(&writer, &change)?;
        match renamed {
            Some(old) => writer.rename(&old, &change.path)?,
            None => changes.push(change),
        }
    }
    writer.write_all(&changes)
}

/// The journal of the node's database would spoil the user's.
fn with_journals_of_databases(changes: &[FileChange]) -> Vec<FileChange> {
    let mut all = BTreeMap::new();
    for change in changes.iter().filter(|change| change.replaces == Replaces::Anything) {
        for path in JOURNALS.map(|end| PathBuf::from(format!("{}{end}", change.path.display()))) {
            all.insert(path.clone(), FileChange { path, version: None, ..change.clone() });
        }
    }
    all.extend(changes.iter().map(|change| (change.path.clone(), change.clone())));
    all.into_values().collect()
}

impl Writer<'_> {
    fn store(&self) -> Store<'_> {
        self.to.store(self.host)
    }

    fn journal(&self) -> Result<Journal, Fault> {
        let path = self.store().path(JOURNAL);
        let Some(text) = self.host.read(&path)? else { return Ok(Journal::new()) };
        serde_json::from_slice(&text)
            .map_err(|error| Fault::new(path.display(), error).help("remove that file"))
    }

    fn check(&self, change: &FileChange) -> Result<(), Fault> {
        if self.is_as_expected(change)? {
            return Ok(());
        }
        Err(Fault::new(
            change.path.display(),
            format!("the node has changed {} since the plan", change.path.display()),
        ))
    }

    fn is_as_expected(&self, FileChange { path, replaces, version, .. }: &FileChange) -> Result<bool, Fault> {
        let found = find(self.host, self.to, path, |bytes| bytes <= LARGEST_KNOWN).map_err(fault(path))?;
        let is_done = |found: &Found| version.as_ref().is_some_and(|version| found.has(&version.sha256));
        Ok(found.is_none_or(|found| match replaces {
            Replaces::Nothing => is_done(&found),
            Replaces::Version(sha256) => found.has(sha256) || is_done(&found),
            Replaces::Anything => true,
        }))
    }

    /// Whether a change overwrites a link, or a file that is too large for the memory of a board.
    fn cannot_copy(&self, FileChange { path, replaces, .. }: &FileChange) -> Result<bool, Fault> {
        let Some((_, there)) = Site::find(self.host, self.to, path).map_err(fault(path))? else {
            return Ok(false);
        };
        let can_copy = there.is_dir() || (there.is_file() && there.len() <= LARGEST_COPY);
        Ok(*replaces == Replaces::Anything && !can_copy)
    }

    /// Both paths are in one folder. Does nothing if `old` does not exist.
    fn rename(&self, old: &Path, new: &Path) -> Result<(), Fault> {
        let Some((site, _)) = Site::find(self.host, self.to, old).map_err(fault(old))? else {
            return Ok(());
        };
        site.folder.rename(&site.name, new.file_name().unwrap_or_default()).map_err(fault(old))
    }

    /// Saves what a change replaces, and returns its version.
    fn keep(
        &self,
        FileChange { path, replaces, .. }: &FileChange,
        replaced: &Path,
    ) -> Result<Option<Version>, Fault> {
        let Some((site, there)) = Site::find(self.host, self.to, path).map_err(fault(path))? else {
            return Ok(None);
        };
        let mut version = Version {
            mode: there.mode() & 0o7777,
            owner: Some((there.uid(), there.gid())),
            ..Version::default()
        };
        if !there.is_dir() {
            let content = site.content().map_err(fault(path))?;
            version.sha256 = self.store().add(&content)?;
            version.bytes = there.len();
            if *replaces == Replaces::Anything {
                self.keep_overwritten(path, &content, replaced)?;
            }
        }
        Ok(Some(version))
    }

    fn keep_overwritten(&self, path: &Path, content: &[u8], folder: &Path) -> Result<(), Fault> {
        let whole = path.trim_prefix("/");
        match self.to {
            Destination::Project(home) => {
                let name = path.strip_prefix(home.folder()).unwrap_or(whole);
                site::write(self.host, self.to, &folder.join(name), content)
            }
            Destination::Stack(_) | Destination::Placed(_) => {
                self.host.write_private(&folder.join(whole), content)
            }
        }
    }

    /// The changes are sorted by path. What is in a folder goes before the folder, and comes after it.
    fn write_all(&self, changes: &[FileChange]) -> Result<(), Fault> {
        for FileChange { path, .. } in changes.iter().rev().filter(|change| change.version.is_none()) {
            self.remove(path).map_err(fault(path))?;
        }
        for change in changes {
            let Some(version) = &change.version else { continue };
            let content =
                if version.is_folder() { Vec::new() } else { self.store().content(version, &change.path)? };
            self.put(change, version, &content).map_err(fault(&change.path))?;
        }
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        if Site::is_free(self.host, self.to, path) {
            return Ok(());
        }
        let (Site { folder, name }, there) =
            Site::find(self.host, self.to, path)?.ok_or(io::ErrorKind::NotFound)?;
        if there.is_dir() {
            // A folder with other files stays.
            let _ = folder.remove_folder(&name);
            return Ok(());
        }
        folder.remove_file(&name)
    }

    fn put(&self, change: &FileChange, version: &Version, content: &[u8]) -> io::Result<()> {
        let site = Site::open(self.host, self.to, &change.path, Missing::Create)?;
        let mut there = site.folder.metadata(&site.name)?;
        if there.take_if(|there| there.is_dir() != version.is_folder()).is_some() {
            self.remove(&change.path)?;
        }
        let (mode, (uid, gid)) = match (there, site.owner_of_folder()?) {
            (Some(old), _) if change.sets_rights => {
                (version.mode, version.owner.unwrap_or((old.uid(), old.gid())))
            }
            (Some(old), _) => (old.mode() & 0o7777, (old.uid(), old.gid())),
            (None, root @ (0, _)) => (version.mode, version.owner.or(change.usual_owner).unwrap_or(root)),
            (None, user) => (version.mode, version.owner.unwrap_or(user)),
        };
        if version.is_folder() {
            return site.folder.child(&site.name, Missing::Create)?.set_rights(mode, uid, gid);
        }
        site.folder.write(&site.name, content, mode, uid, gid)
    }
}
