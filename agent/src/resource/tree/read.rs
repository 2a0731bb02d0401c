//! Reads what is below the path of a tree. No link is followed from that path on.

use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::record::{Own, Placed};
use super::{Asked, Observed, TreeItem, WHOLE, below};
use crate::host::folder::{Folder, Missing};
use crate::host::{Fault, Host, kind_of};
use crate::resource::file::sha256;

/// The largest text that is shown in a plan, in bytes.
const LARGEST_TEXT: u64 = 64 * 1024;

/// What has a name.
pub(super) enum Found {
    Nothing,
    Present(Location, TreeItem),
    /// Neither a file nor a folder, in words.
    Other(String),
}

/// A name in an open folder.
pub(super) struct Location {
    pub(super) folder: Folder,
    pub(super) name: OsString,
}

impl Location {
    /// Opens the folder that `name` below `path` is in.
    pub(super) fn open(host: &Host, path: &Path, name: &str, missing: Missing) -> io::Result<Self> {
        let (above, mut last) = path.parent().zip(path.file_name()).ok_or(ErrorKind::InvalidFilename)?;
        let mut folder = host.folder(above, missing)?;
        for part in name.split_terminator('/') {
            folder = folder.child(last, missing)?;
            last = OsStr::new(part);
        }
        Ok(Self { folder, name: last.to_owned() })
    }

    pub(super) fn content(&self) -> io::Result<Vec<u8>> {
        Ok(self.folder.read(&self.name)?.unwrap_or_default())
    }

    fn short_text(&self) -> Option<String> {
        self.folder.metadata(&self.name).ok()?.filter(|there| there.len() <= LARGEST_TEXT)?;
        String::from_utf8(self.content().ok()?).ok()
    }
}

/// What has `name` below `path`. A file that is as `known` says is not read.
pub(super) fn find(host: &Host, path: &Path, name: &str, known: Option<&Placed>) -> Result<Found, Fault> {
    let found = Location::open(host, path, name, Missing::Fail).and_then(|location| {
        let Some(there) = location.folder.metadata(&location.name)? else { return Ok(Found::Nothing) };
        let sha256 = match known {
            _ if there.is_dir() => String::new(),
            _ if !there.is_file() => return Ok(Found::Other(kind_of(&there).to_owned())),
            Some(known) if known.describes(&there) => known.sha256.clone(),
            _ => sha256(&location.content()?),
        };
        let entry = TreeItem { sha256, mode: there.mode() & 0o7777, uid: there.uid(), gid: there.gid() };
        Ok(Found::Present(location, entry))
    });
    found.or_else(|error| match error.kind() {
        ErrorKind::NotFound => Ok(Found::Nothing),
        ErrorKind::NotADirectory => Ok(Found::Other(format!("not in a real folder: {error}"))),
        _ => Err(Fault::new(below(path, name).display(), error)),
    })
}

pub(super) fn look(asked: &Asked, own: &Own, host: &Host) -> Result<Observed, Fault> {
    let mut observed = Observed { own: own.keys().cloned().collect(), ..Observed::default() };
    for name in asked.names.keys().chain(own.keys().filter(|name| !asked.names.contains_key(*name))) {
        let (wanted, known) = (asked.names.get(name), own.get(name));
        match find(host, &asked.path, name, known)? {
            Found::Nothing => {}
            Found::Other(what) => drop(observed.others.insert(name.clone(), what)),
            // The user has taken it out, but it has been changed on the host. So it stays.
            Found::Present(_, entry)
                if wanted.is_none() && known.is_some_and(|known| known.sha256 != entry.sha256) => {}
            Found::Present(location, entry) => {
                if name == WHOLE && wanted != Some(&entry.sha256) && entry.is_public() {
                    observed.text = location.short_text();
                }
                observed.entries.insert(name.clone(), entry);
            }
        }
    }
    Ok(observed)
}
