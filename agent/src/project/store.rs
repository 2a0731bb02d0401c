//! skep's own files about a project. Only root can open their folder.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::folder::{Owner, Version};
use super::site::fault;
use super::{Home, compose_file};
use crate::facts::projects::{FOLDER, NOTE};
use crate::host::folder::Folder;
use crate::host::{Fault, Host};
use crate::resource::file::sha256;

/// The version that runs.
pub const CURRENT: &str = "compose.json";
/// The version of a deployment that is under way.
pub const NEXT: &str = "next.json";
/// The version for `skep stack rollback`.
pub const PREVIOUS: &str = "previous.json";
/// A compose file that gives new containers the anonymous volumes of former ones.
pub const HEIRS: &str = "heirs.json";
/// The files of the folder that the deployment under way has changed.
pub(super) const JOURNAL: &str = "journal.json";

/// The configs and secrets, which containers bind.
const BOUND: &str = "files";
/// New and old contents of the files in the project's folder.
const CONTENTS: &str = "contents";

/// The name of the content with this sum.
pub fn content_name(sha256: &str) -> String {
    format!("{CONTENTS}/{sha256}")
}

/// The end of the name of a config or secret that has this owner and mode. Without one, all users can read it.
pub fn rights_ending((uid, gid): Owner, mode: u32) -> String {
    format!(".{uid}.{gid}.{mode:o}")
}

fn rights_in(name: &str) -> Option<(Owner, u32)> {
    let [_, uid, gid, mode] = Vec::from_iter(name.split('.'))[..] else { return None };
    Some(((uid.parse().ok()?, gid.parse().ok()?), u32::from_str_radix(mode, 8).ok()?))
}

pub(super) struct Store<'a> {
    pub(super) host: &'a Host,
    pub(super) project: &'a str,
}

impl Store<'_> {
    pub(super) fn path(&self, name: &str) -> PathBuf {
        Path::new(FOLDER).join(self.project).join(name)
    }

    pub(super) fn save(&self, files: &[(String, String)]) -> Result<(), Fault> {
        for (name, content) in files {
            self.write(name, &STANDARD.decode(content).map_err(|error| Fault::new(name, error))?)?;
        }
        Ok(())
    }

    pub(super) fn write(&self, name: &str, content: &[u8]) -> Result<(), Fault> {
        let path = self.host.path(self.path(name));
        let is_bound = Path::new(name).starts_with(BOUND);
        if is_bound && path.is_file() {
            return Ok(());
        }
        let usual = (self.host.owner()?, if is_bound { 0o555 } else { 0o600 });
        let ((uid, gid), mode) = rights_in(name).unwrap_or(usual);
        let folder = path.with_file_name("");
        DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(fault(&folder))?;
        let folder = Folder::open(&folder).map_err(fault(&folder))?;
        folder.write(path.file_name().unwrap_or_default(), content, mode, uid, gid).map_err(fault(&path))
    }

    /// The content of a version of the file at `path`.
    pub(super) fn content(&self, version: &Version, path: &Path) -> Result<Vec<u8>, Fault> {
        let content = self.host.read(self.path(&content_name(&version.sha256)))?;
        content.filter(|content| sha256(content) == version.sha256).ok_or_else(|| {
            Fault::new(self.project, format!("the node lacks that version of {}", path.display()))
        })
    }

    pub(super) fn finish(&self, kept: &BTreeSet<String>) -> Result<(), Fault> {
        let mut names = Vec::from([JOURNAL, HEIRS, NEXT, "next.json.networks"].map(str::to_owned));
        for folder in [BOUND, CONTENTS] {
            let inside = self.host.names(&self.path(folder).to_string_lossy())?;
            names.extend(inside.iter().map(|name| format!("{folder}/{name}")));
        }
        names
            .iter()
            .filter(|name| !kept.contains(*name))
            .try_for_each(|name| self.host.remove_file(self.path(name)))
    }

    /// Any other name stays, because an older skep has let volumes bind paths in this folder.
    pub(super) fn remove(&self, home: Option<&Home>) -> Result<(), Fault> {
        home.map_or(Ok(()), |home| compose_file::remove(self.host, home))?;
        self.finish(&BTreeSet::new())?;
        for name in [PREVIOUS, "compose.json.networks", "due", "lock", "output", CURRENT, NOTE] {
            self.host.remove_file(self.path(name))?;
        }
        for folder in [BOUND, CONTENTS, ""] {
            let _ = fs::remove_dir(self.host.path(self.path(folder)));
        }
        Ok(())
    }
}
