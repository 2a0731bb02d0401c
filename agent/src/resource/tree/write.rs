//! Places and removes the files of a tree, and keeps the old ones for an undo.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::read::{Found, Location, find};
use super::record::{Own, Placed, Record};
use super::{Change, Entries, Receipt, TreeItem, below, in_source};
use crate::host::folder::Missing;
use crate::host::{Fault, Host};
use crate::resource::Progress;
use crate::resource::file::sha256;
use crate::resource::text::changed_meanwhile;

/// Where replaced and removed files stay for an undo.
const REPLACED: &str = "/var/lib/skep/replaced";
/// How many changes can be undone. The files of older ones are removed.
const KEPT: usize = 30;

pub(super) fn apply(
    change: &Change,
    host: &Host,
    progress: &mut dyn FnMut(Progress),
) -> Result<Receipt, Fault> {
    let mut record = Record::read(host);
    let stem = change.source.file_name().unwrap_or_default().to_string_lossy().replace(".tar.gz", "");
    let mut writer = Writer {
        host,
        change,
        source: unpacked(&change.source, host)?,
        kept: Path::new(REPLACED).join(format!("{stem}-old")),
        own: record.places.remove(&change.path).unwrap_or_default(),
    };
    // The record comes first. After a power cut, skep would otherwise take its own files for those of others.
    writer.claim_new()?;
    record.save(&change.path, &writer.own, host)?;
    let before = writer.write_all(progress);
    for (name, entry) in change.put.iter().filter(|_| before.is_ok()) {
        if writer.own.contains_key(name) {
            record.written.remove(&below(&change.path, name));
        } else {
            record.written.insert(below(&change.path, name), entry.sha256.clone());
        }
    }
    record.save(&change.path, &writer.own, host)?;
    if writer.source != change.source {
        let _ = fs::remove_dir_all(host.path(&writer.source));
        host.remove_file(&change.source)?;
    }
    prune(host);
    Ok(Receipt { path: change.path.clone(), put: change.put.clone(), before: before?, kept: writer.kept })
}

/// Unpacks an archive beside itself. A folder stays as it is.
fn unpacked(source: &Path, host: &Host) -> Result<PathBuf, Fault> {
    if source.extension().is_none_or(|end| end != "gz") || !host.path(source).exists() {
        return Ok(source.to_owned());
    }
    let folder = source.with_extension("");
    let real = host.path(&folder);
    let _ = fs::remove_dir_all(&real);
    fs::create_dir_all(&real).map_err(|error| Fault::new(folder.display(), error))?;
    let (archive, into) = (host.path(source), real.display().to_string());
    host.run("tar", &["-xzf", &archive.display().to_string(), "-C", &into])?.expect_success("tar")?;
    Ok(folder)
}

/// Removes the files of old changes.
fn prune(host: &Host) {
    for old in host.names(REPLACED).unwrap_or_default().iter().rev().skip(KEPT) {
        let _ = fs::remove_dir_all(host.path(REPLACED).join(old));
    }
}

struct Writer<'a> {
    host: &'a Host,
    change: &'a Change,
    /// The folder with the new files.
    source: PathBuf,
    /// The folder for the old files.
    kept: PathBuf,
    own: Own,
}

impl Writer<'_> {
    /// Notes the files and folders that do not exist yet as skep's own.
    fn claim_new(&mut self) -> Result<(), Fault> {
        for (name, entry) in
            self.change.put.iter().filter(|(name, _)| !self.change.before.contains_key(*name))
        {
            if matches!(self.find(name)?, Found::Nothing) {
                self.own.insert(name.clone(), Placed::planned(&entry.sha256));
            }
        }
        Ok(())
    }

    /// Makes the change. Returns what was there before.
    fn write_all(&mut self, progress: &mut dyn FnMut(Progress)) -> Result<Entries, Fault> {
        let Change { put, remove, remove_all, before, .. } = self.change;
        for (done, (name, entry)) in (1..).zip(put) {
            let Location { folder, name: last } = self.put(name, entry)?;
            if let (Some(known), Ok(Some(there))) = (self.own.get_mut(name), folder.metadata(&last)) {
                known.update(&entry.sha256, &there);
            }
            progress(Progress { text: "placing files".to_owned(), done, total: put.len() as u64 });
        }
        let mut before = before.clone();
        let unwanted: Vec<String> =
            self.own.keys().filter(|name| *remove_all || remove.contains(*name)).cloned().collect();
        // What is in a folder goes before the folder.
        for name in unwanted.into_iter().rev() {
            before.extend(self.remove(&name)?.map(|removed| (name.clone(), removed)));
            self.own.remove(&name);
        }
        Ok(before)
    }

    fn put(&self, name: &str, wanted: &TreeItem) -> Result<Location, Fault> {
        let failed = |error| self.fault(name, error);
        let (location, old) = match self.find(name)? {
            Found::Present(location, now) if now == *wanted => return Ok(location),
            Found::Present(location, now) if Some(&now) == self.change.before.get(name) => {
                (location, Some(now))
            }
            Found::Nothing => {
                (Location::open(self.host, &self.change.path, name, Missing::Create).map_err(failed)?, None)
            }
            _ => return Err(changed_meanwhile(&below(&self.change.path, name))),
        };
        let TreeItem { mode, uid, gid, .. } = *wanted;
        let written = if wanted.is_folder() {
            let folder = location.folder.child(&location.name, Missing::Create);
            folder.and_then(|folder| folder.set_rights(mode, uid, gid))
        } else {
            let old = old.map(|_| location.content()).transpose().map_err(failed)?;
            location.folder.write(&location.name, &self.new_content(name, wanted, old)?, mode, uid, gid)
        };
        written.map(|()| location).map_err(failed)
    }

    /// The content that a file gets. Keeps the `old` content if that differs.
    fn new_content(&self, name: &str, wanted: &TreeItem, old: Option<Vec<u8>>) -> Result<Vec<u8>, Fault> {
        match old {
            // Only the mode or the owner differs.
            Some(same) if sha256(&same) == wanted.sha256 => return Ok(same),
            Some(old) => self.keep(name, &old)?,
            None => {}
        }
        let content = self.host.read(in_source(&self.source, name))?;
        content.filter(|content| sha256(content) == wanted.sha256).ok_or_else(|| {
            let cause = io::Error::other("its new content has not arrived");
            self.fault(name, cause).help("run the same command again")
        })
    }

    /// Removes a file that is as the record says, or an empty folder. Returns what was removed.
    fn remove(&self, name: &str) -> Result<Option<TreeItem>, Fault> {
        let failed = |error| self.fault(name, error);
        let Found::Present(location, now) = self.find(name)? else { return Ok(None) };
        if self.own.get(name).is_none_or(|known| known.sha256 != now.sha256) {
            return Ok(None);
        }
        if now.is_folder() {
            // A folder with other files stays.
            return Ok(location.folder.remove_folder(&location.name).is_ok().then_some(now));
        }
        self.keep(name, &location.content().map_err(failed)?)?;
        location.folder.remove_file(&location.name).map_err(failed)?;
        Ok(Some(now))
    }

    fn keep(&self, name: &str, content: &[u8]) -> Result<(), Fault> {
        self.host.write_private(&in_source(&self.kept, name), content)
    }

    fn find(&self, name: &str) -> Result<Found, Fault> {
        find(self.host, &self.change.path, name, None)
    }

    fn fault(&self, name: &str, error: io::Error) -> Fault {
        Fault::new(below(&self.change.path, name).display(), error)
    }
}
