//! What a node knows about files of the inventory's `files` that differ from the user's.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::Home;
use super::folder::{Record, has_journal};
use crate::host::{Fault, Host};
use crate::resource::tree;

/// The past of one file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// The sums of the user's last versions.
    pub sums: BTreeSet<String>,
    /// Whether a project has it in its folder, and so deploys it together with its containers.
    pub is_in_project: bool,
    /// Whether it is a database with changes that its sum does not show.
    pub has_journal: bool,
}

pub(super) fn history(
    host: &Host,
    homes: &[Home],
    paths: &BTreeSet<PathBuf>,
) -> Result<BTreeMap<PathBuf, History>, Fault> {
    let mut written = tree::written(host);
    let mut all = BTreeMap::new();
    for path in paths {
        let sums = written.remove(path).into_iter().collect();
        all.insert(
            path.clone(),
            History { sums, is_in_project: false, has_journal: has_journal(host, path) },
        );
    }
    for home in homes {
        for (path, version) in Record::read(host, home)?.files {
            if let Some(history) = all.get_mut(&path) {
                history.sums.insert(version.sha256);
                history.is_in_project |= path.starts_with(home.folder());
            }
        }
    }
    Ok(all)
}
