//! The record of the files and folders that skep has created on a host. Only these are skep's to remove.

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::host::{Fault, Host};

pub(super) const PATH: &str = "/var/lib/skep/files.json";
/// Records of other versions are ignored.
const VERSION: u32 = 1;

/// What skep has created, by the names below one path.
pub(super) type Own = BTreeMap<String, Placed>;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Record {
    version: u32,
    pub(super) places: BTreeMap<PathBuf, Own>,
    /// The sum of the user's last version of a file, if `places` has none or another one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) written: BTreeMap<PathBuf, String>,
}

/// A file or folder that skep has placed.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Placed {
    /// Empty for a folder.
    pub(super) sha256: String,
    size: u64,
    changed: (i64, i64),
    /// False if an older skep wrote this entry. It also recorded what was there before.
    #[serde(default)]
    created: bool,
}

impl Placed {
    /// Something that skep is about to create.
    pub(super) fn planned(sha256: &str) -> Self {
        Self { sha256: sha256.to_owned(), size: 0, changed: (0, 0), created: true }
    }

    /// Notes what skep has written.
    pub(super) fn update(&mut self, sha256: &str, there: &Metadata) {
        (self.sha256, self.size, self.changed) = (sha256.to_owned(), there.len(), changed(there));
    }

    /// Whether a file still has the recorded content, according to its size and time.
    pub(super) fn describes(&self, there: &Metadata) -> bool {
        self.size == there.len() && self.changed == changed(there)
    }
}

fn changed(there: &Metadata) -> (i64, i64) {
    (there.ctime(), there.ctime_nsec())
}

impl Record {
    pub(super) fn read(host: &Host) -> Self {
        let text = host.read_text(PATH).ok().flatten();
        let record = text.and_then(|text| serde_json::from_str::<Self>(&text).ok());
        let mut record = record.filter(|record| record.version == VERSION).unwrap_or_default();
        for (path, own) in &mut record.places {
            own.retain(|name, known| known.created || !is_for_login(&path.join(name)));
        }
        record
    }

    /// Replaces what skep has created below one path, and writes the record.
    pub(super) fn save(&mut self, path: &Path, own: &Own, host: &Host) -> Result<(), Fault> {
        self.places.insert(path.to_owned(), own.clone());
        self.places.retain(|_, names| !names.is_empty());
        self.write(host)
    }

    pub(super) fn write(&mut self, host: &Host) -> Result<(), Fault> {
        self.version = VERSION;
        let text = serde_json::to_vec(self).map_err(|error| Fault::new(PATH, error))?;
        host.write_private(PATH.as_ref(), &text)
    }
}

/// Whether a user needs this path to log in. Then skep must not guess that it has created it.
fn is_for_login(path: &Path) -> bool {
    path.parent() == Some("/home".as_ref())
        || path.ends_with(".ssh")
        || path.ends_with(".ssh/authorized_keys")
}
