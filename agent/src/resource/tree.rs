//! Files and folders that a host gets from the user's computer.
//!
//! This resource shows them in a plan of hosts, and lets `skep undo` take them back. [`crate::sync`] reads and writes them.

mod read;
mod write;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::host::{Fault, Host};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};
use crate::sync::created::{self, Created, Own};

/// Files and folders below one path.
pub enum Tree {}

/// The name of the only file in a source.
const ONLY: &str = "only-file";

/// The name of the only file, if the path itself is a file.
pub const WHOLE: &str = "";

/// Which files to observe.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Asked {
    /// The path that they are below.
    pub path: PathBuf,
    /// Their names below the path, or [`WHOLE`], each with the SHA-256 that the user wants. Folders have none.
    pub names: BTreeMap<String, String>,
}

/// A file or folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TreeItem {
    /// SHA-256 of its content, in hexadecimal. Empty for a folder.
    pub sha256: String,
    /// Permission bits.
    pub mode: u32,
    /// Owner.
    pub uid: u32,
    /// Group.
    pub gid: u32,
}

impl TreeItem {
    fn is_folder(&self) -> bool {
        self.sha256.is_empty()
    }

    /// Whether every user may read it. Only then does a plan show its text.
    pub fn is_public(&self) -> bool {
        self.mode & 0o004 != 0
    }
}

/// Files and folders, by their names below a path. Folders come before what is in them.
pub type Entries = BTreeMap<String, TreeItem>;

/// Files and folders as they should be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// The path that they are below.
    pub path: PathBuf,
    /// All of them.
    pub entries: Entries,
    /// The text of the only file, to show the difference.
    pub text: Option<String>,
    /// Whether a file that was there before keeps its owner and group. Such a folder always does.
    #[serde(default)]
    pub keep_owner: bool,
    /// Whether a file that was there before keeps its mode. Such a folder always does.
    #[serde(default)]
    pub keep_mode: bool,
}

impl Desired {
    /// What becomes of a file or folder that skep has not created.
    fn in_place_of(&self, there: &TreeItem, wanted: &TreeItem) -> TreeItem {
        let owner = if self.keep_owner || there.is_folder() { there } else { wanted };
        let mode = match () {
            () if there.is_folder() => there.mode,
            () if !self.keep_mode => wanted.mode,
            () if wanted.is_public() => there.mode,
            // Private content stays private.
            () => there.mode & (wanted.mode | 0o700),
        };
        TreeItem { sha256: wanted.sha256.clone(), mode, uid: owner.uid, gid: owner.gid }
    }
}

/// What is there.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// Those of the wanted files and folders that exist, and those that skep has placed.
    pub entries: Entries,
    /// The names of those that skep has created.
    pub own: BTreeSet<String>,
    /// What is in the way, such as a symbolic link.
    pub others: BTreeMap<String, String>,
    /// The text of the only file, if it is short and not as wanted.
    pub text: Option<String>,
}

/// What is placed and removed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The path that everything is below.
    pub path: PathBuf,
    /// Files and folders to place.
    pub put: Entries,
    /// Names of files and folders to remove.
    pub remove: BTreeSet<String>,
    /// Whether to remove everything that skep has placed below the path.
    #[serde(default)]
    pub remove_all: bool,
    /// What is there before.
    pub before: Entries,
    /// An archive or a folder on the host with the new files. Empty in a plan.
    #[serde(default)]
    pub source: PathBuf,
    /// The text of the only file, before and after.
    pub texts: Option<(Option<String>, String)>,
}

/// What was done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The path.
    pub path: PathBuf,
    /// What was placed.
    pub put: Entries,
    /// What was there before, of all that was placed or removed.
    pub before: Entries,
    /// The folder on the host with the files from before.
    pub kept: PathBuf,
}

/// The paths below which skep has placed files.
pub fn places(host: &Host) -> Vec<PathBuf> {
    Created::read(host).places.into_keys().collect()
}

impl Kind for Tree {
    type Key = Asked;
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Receipt;

    fn key(desired: &Desired) -> Asked {
        let name = |(name, entry): (&String, &TreeItem)| (name.clone(), entry.sha256.clone());
        Asked { path: desired.path.clone(), names: desired.entries.iter().map(name).collect() }
    }

    fn observe(keys: &[Asked], host: &Host) -> Result<Vec<Observed>, Fault> {
        let list = Created::read(host);
        let none = Own::new();
        keys.iter()
            .map(|asked| read::look(asked, list.places.get(&asked.path).unwrap_or(&none), host))
            .collect()
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        if let Some((name, what)) =
            observed.others.iter().find(|(name, _)| desired.entries.contains_key(*name))
        {
            let path = below(&desired.path, name);
            return Err(Problem {
                message: format!("{} should come from your computer, and is {what}", path.display()),
                help: format!(
                    "look at it with `namei -l {}`, then move it away, or write the real path in `to`",
                    path.display()
                ),
            });
        }
        let differing = |(name, wanted): (&String, &TreeItem)| {
            let there = observed.entries.get(name);
            let foreign = there.filter(|_| !observed.own.contains(name));
            let wanted = foreign.map_or_else(|| wanted.clone(), |there| desired.in_place_of(there, wanted));
            (there != Some(&wanted)).then(|| (name.clone(), wanted))
        };
        let put: Entries = desired.entries.iter().filter_map(differing).collect();
        let is_left =
            |name: &&String| !desired.entries.contains_key(*name) && observed.entries.contains_key(*name);
        let remove: BTreeSet<String> = observed.own.iter().filter(is_left).cloned().collect();
        if put.is_empty() && remove.is_empty() {
            return Ok(None);
        }
        let concerns = |name: &String| put.contains_key(name) || remove.contains(name);
        let before = observed.entries.iter().filter(|(name, _)| concerns(name));
        let before = before.map(|(name, entry)| (name.clone(), entry.clone())).collect();
        let text = desired.text.clone().filter(|_| put.get(WHOLE).is_some_and(TreeItem::is_public));
        let texts = text.map(|text| (observed.text.clone(), text));
        Ok(Some(Change { path: desired.path.clone(), put, remove, before, texts, ..Change::default() }))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Receipt, Fault> {
        let total = change.put.len() as u64;
        progress(Progress { text: "placing files".to_owned(), done: 0, total });
        write::apply(change, host)
    }

    fn undo(receipt: &Receipt) -> Option<Change> {
        let is_new = |name: &&String| !receipt.before.contains_key(*name);
        Some(Change {
            path: receipt.path.clone(),
            put: receipt.before.clone(),
            remove: receipt.put.keys().filter(is_new).cloned().collect(),
            before: receipt.put.clone(),
            source: receipt.kept.clone(),
            ..Change::default()
        })
    }

    fn key_of(change: &Change) -> Option<Asked> {
        let put = change.put.iter().map(|(name, entry)| (name.clone(), entry.sha256.clone()));
        let names = put.chain(change.remove.iter().map(|name| (name.clone(), String::new()))).collect();
        Some(Asked { path: change.path.clone(), names })
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let mut rest = change.clone();
        let mut foreign = Vec::new();
        let mut is_left = |name: &String, after: Option<&TreeItem>| {
            let now = observed.entries.get(name);
            if now == after && !observed.others.contains_key(name) {
                return false;
            }
            let expected =
                now == change.before.get(name) || (now.is_none() && !observed.others.contains_key(name));
            if !expected {
                foreign.push(format!("{} was changed since", below(&change.path, name).display()));
            }
            expected
        };
        rest.put.retain(|name, entry| is_left(name, Some(entry)));
        rest.remove.retain(|name| is_left(name, None));
        rest.remove_all &= !observed.own.is_empty();
        let needed = !rest.put.is_empty() || !rest.remove.is_empty() || rest.remove_all;
        Remainder { change: needed.then_some(rest), foreign }
    }

    fn describe(change: &Change) -> Description {
        let path = change.path.display();
        if change.remove_all {
            return Description::line(format!("remove the files that came from your computer in {path}"));
        }
        if let (Some(_), Some((before, after))) = (change.put.get(WHOLE), &change.texts) {
            let text = TextChange::between(&change.path, before.as_deref(), Some(after));
            return Description { text, ..Description::line(format!("write {path}")) };
        }
        let new = change.put.keys().filter(|name| !change.before.contains_key(*name)).count();
        let counts = [(new, "new"), (change.put.len() - new, "changed"), (change.remove.len(), "removed")];
        let counts: Vec<String> = counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{count} {what}"))
            .collect();
        let names = change.put.keys().chain(&change.remove).filter(|name| !name.is_empty()).take(4);
        let names: Vec<&str> = names.map(String::as_str).collect();
        let more = if change.put.len() + change.remove.len() > names.len() { ", …" } else { "" };
        let names = if names.is_empty() { String::new() } else { format!(": {}{more}", names.join(", ")) };
        Description::line(format!("place files in {path} ({}{names})", counts.join(", ")))
    }
}

/// The path of a file by its name. The only file is the path itself.
pub fn below(path: &Path, name: &str) -> PathBuf {
    created::path_of(path, name)
}

/// Where a source has a file.
pub fn in_source(source: &Path, name: &str) -> PathBuf {
    source.join(if name == WHOLE { ONLY } else { name })
}

#[cfg(test)]
mod tests;
