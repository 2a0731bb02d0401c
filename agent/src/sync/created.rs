//! The list of the files and folders that `files` has created on a host. Only these are skep's to remove. The list also spares
//! reading large files that have not changed since.

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::record::{Record, Version};
use crate::host::{Fault, Host};

pub(crate) const PATH: &str = "/var/lib/skep/files.json";
/// Lists of other versions are ignored.
const VERSION: u32 = 1;

/// What skep has created, by the names below one path.
pub(crate) type Own = BTreeMap<String, Placed>;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Created {
    version: u32,
    pub(crate) places: BTreeMap<PathBuf, Own>,
    /// An older skep has noted here the sum of the user's last version of a file, if `places` had none or another one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    written: BTreeMap<PathBuf, String>,
}

/// A file or folder that skep has placed.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Placed {
    /// Empty for a folder.
    pub(crate) sha256: String,
    size: u64,
    changed: (i64, i64),
    /// False if an older skep wrote this entry. It also recorded what was there before.
    #[serde(default)]
    created: bool,
}

impl Placed {
    /// Something that skep is about to create.
    pub(crate) fn planned(sha256: &str) -> Self {
        Self { sha256: sha256.to_owned(), size: 0, changed: (0, 0), created: true }
    }

    /// Notes what skep has written.
    pub(crate) fn update(&mut self, sha256: &str, there: &Metadata) {
        (self.sha256, self.size, self.changed) = (sha256.to_owned(), there.len(), changed(there));
    }

    /// Whether a file still has the recorded content, according to its size and time.
    pub(crate) fn describes(&self, there: &Metadata) -> bool {
        self.size == there.len() && self.changed == changed(there)
    }
}

fn changed(there: &Metadata) -> (i64, i64) {
    (there.ctime(), there.ctime_nsec())
}

impl Created {
    pub(crate) fn read(host: &Host) -> Self {
        let text = host.read_text(PATH).ok().flatten();
        let record = text.and_then(|text| serde_json::from_str::<Self>(&text).ok());
        let mut record = record.filter(|record| record.version == VERSION).unwrap_or_default();
        for (path, own) in &mut record.places {
            own.retain(|name, known| known.created || !is_for_login(&path.join(name)));
        }
        record
    }

    /// Takes out what skep has created below one path.
    pub(crate) fn take(&mut self, path: &Path) -> Own {
        self.places.remove(path).unwrap_or_default()
    }

    /// Replaces what skep has created below one path, and writes the list.
    pub(crate) fn save(&mut self, path: &Path, own: &Own, host: &Host) -> Result<(), Fault> {
        self.places.insert(path.to_owned(), own.clone());
        self.places.retain(|_, names| !names.is_empty());
        self.version = VERSION;
        let text = serde_json::to_vec(self).map_err(|error| Fault::new(PATH, error))?;
        host.write_private(PATH.as_ref(), &text)
    }
}

/// The name of a path in the list of `top`.
pub(crate) fn name_of(top: &Path, path: &Path) -> String {
    path.trim_prefix(top).to_string_lossy().into_owned()
}

/// The path of such a name. That of `top` itself is empty.
pub(crate) fn path_of(top: &Path, name: &str) -> PathBuf {
    if name.is_empty() { top.to_owned() } else { top.join(name) }
}

/// The user's last versions below a path that has no record yet.
pub(crate) fn of_older_skep(host: &Host, top: &Path) -> Record {
    let mut created = Created::read(host);
    let own = created.take(top).into_iter().map(|(name, known)| (path_of(top, &name), known.sha256));
    let written = created.written.into_iter().filter(|(path, _)| path.starts_with(top));
    let version = |(path, sha256): (PathBuf, String)| {
        let there = host.path(&path).symlink_metadata().ok();
        let (bytes, mode) = there.map_or((0, 0o644), |there| (there.len(), there.mode() & 0o777));
        let bytes = if sha256.is_empty() { 0 } else { bytes };
        (path, Version { sha256, bytes, mode, owner: Some((0, 0)), ..Version::default() })
    };
    Record { roots: [top.to_owned()].into(), files: own.chain(written).map(version).collect() }
}

/// The files that are still as `files` has created them.
pub(crate) fn unchanged_files(host: &Host) -> impl Fn(&Path) -> bool + use<> {
    let mut all = BTreeMap::new();
    for (top, own) in Created::read(host).places {
        let files = own.into_iter().filter(|(_, known)| !known.sha256.is_empty());
        all.extend(files.map(|(name, known)| (real_path(&host.path(path_of(&top, &name))), known)));
    }
    move |path| {
        all.get(path).is_some_and(|known| path.symlink_metadata().is_ok_and(|it| known.describes(&it)))
    }
}

fn real_path(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// Whether a user needs this path to log in. Then skep must not guess that it has created it.
fn is_for_login(path: &Path) -> bool {
    path.parent() == Some("/home".as_ref())
        || path.ends_with(".ssh")
        || path.ends_with(".ssh/authorized_keys")
}
