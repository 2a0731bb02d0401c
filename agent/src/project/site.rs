//! A path in a project's folder. Containers write there, so no link below that folder is followed.

use std::ffi::OsString;
use std::fs::Metadata;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::Home;
use super::folder::Owner;
use crate::host::folder::{Folder, Missing};
use crate::host::{Fault, Host};

/// A name in an open folder.
pub(super) struct Site {
    pub(super) folder: Folder,
    pub(super) name: OsString,
}

impl Site {
    pub(super) fn open(host: &Host, home: &Home, path: &Path, missing: Missing) -> io::Result<Self> {
        let mut shared =
            home.folder().ancestors().filter_map(|top| Some((top, path.strip_prefix(top).ok()?)));
        let (top, rest) = shared.next().ok_or(ErrorKind::InvalidFilename)?;
        if missing == Missing::Create {
            std::fs::create_dir_all(host.path(top))?;
        }
        let mut site = Self { folder: Folder::open(&host.path(top))?, name: ".".into() };
        for part in rest {
            site = Self { folder: site.folder.child(&site.name, missing)?, name: part.to_owned() };
        }
        Ok(site)
    }

    /// None if the path does not exist.
    pub(super) fn find(host: &Host, home: &Home, path: &Path) -> io::Result<Option<(Self, Metadata)>> {
        match Self::open(host, home, path, Missing::Fail) {
            Ok(site) => Ok(site.folder.metadata(&site.name)?.map(|there| (site, there))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(super) fn content(&self) -> io::Result<Vec<u8>> {
        self.folder.read(&self.name)?.ok_or(ErrorKind::NotFound.into())
    }

    pub(super) fn owner_of_folder(&self) -> io::Result<Owner> {
        let folder = self.folder.metadata(".".as_ref())?.ok_or(ErrorKind::NotFound)?;
        Ok((folder.uid(), folder.gid()))
    }
}

/// None if there is no such file.
pub(super) fn read(host: &Host, home: &Home, path: &Path) -> Result<Option<Vec<u8>>, Fault> {
    let found = Site::find(host, home, path).map_err(fault(path))?;
    found.map(|(site, _)| site.content()).transpose().map_err(fault(path))
}

/// Writes a file that only the owner of its folder can read.
pub(super) fn write(host: &Host, home: &Home, path: &Path, content: &[u8]) -> Result<(), Fault> {
    let site = Site::open(host, home, path, Missing::Create).map_err(fault(path))?;
    let (uid, gid) = site.owner_of_folder().map_err(fault(path))?;
    site.folder.write(&site.name, content, 0o600, uid, gid).map_err(fault(path))
}

pub(super) fn fault(path: &Path) -> impl Fn(io::Error) -> Fault {
    move |error| Fault::new(path.display(), error)
}
