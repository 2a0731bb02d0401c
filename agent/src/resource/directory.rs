//! Directories with their mode and owner.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::text::in_the_way;
use crate::host::{Fault, Host, kind_of};
use crate::resource::{Description, Kind, Problem, Progress, Remainder};

/// A directory that a host should have. skep does not look at its content.
pub enum Directory {}

/// A directory as it should be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// Its path.
    pub path: PathBuf,
    /// Permission bits, such as `0o755`.
    pub mode: u32,
    /// Owner.
    pub uid: u32,
    /// Group.
    pub gid: u32,
    /// Whether an existing directory keeps its mode.
    #[serde(default)]
    pub keep_mode: bool,
    /// Whether an existing directory keeps its owner and group.
    #[serde(default)]
    pub keep_owner: bool,
}

/// What is at the path. A link to a directory counts as that directory, because shares are often moved to another disc
/// that way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Observed {
    /// Nothing.
    Absent,
    /// A directory.
    Directory(Present),
    /// Something else.
    Other {
        /// What it is, in words.
        what: String,
    },
}

/// An existing directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Present {
    /// Permission bits.
    pub mode: u32,
    /// Owner.
    pub uid: u32,
    /// Group.
    pub gid: u32,
    /// Whether the directory is not empty, so that it cannot be removed.
    #[serde(default)]
    pub filled: bool,
}

/// Mode and owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributes {
    /// Permission bits.
    pub mode: u32,
    /// Owner.
    pub uid: u32,
    /// Group.
    pub gid: u32,
}

/// A directory that is created, changed or, by undo, removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Its path.
    pub path: PathBuf,
    /// Its mode and owner before. None if the directory is new.
    pub before: Option<Attributes>,
    /// Its mode and owner afterwards. None if the directory is removed, which happens only if it is empty.
    pub after: Option<Attributes>,
}

impl Kind for Directory {
    type Key = PathBuf;
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(desired: &Desired) -> PathBuf {
        desired.path.clone()
    }

    fn observe_one(path: &PathBuf, host: &Host) -> Result<Observed, Fault> {
        let Some(itself) = host.metadata(path)? else { return Ok(Observed::Absent) };
        // A dangling link is not a directory, but something is there.
        let there = fs::metadata(host.path(path)).ok().filter(fs::Metadata::is_dir);
        Ok(match there {
            Some(there) => Observed::Directory(Present {
                mode: there.permissions().mode() & 0o7777,
                uid: there.uid(),
                gid: there.gid(),
                // A directory that cannot be read may have content.
                filled: fs::read_dir(host.path(path)).map_or(true, |mut entries| entries.next().is_some()),
            }),
            None => Observed::Other { what: kind_of(&itself).to_owned() },
        })
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        let mut after = Attributes { mode: desired.mode, uid: desired.uid, gid: desired.gid };
        let before = match observed {
            Observed::Absent => None,
            Observed::Directory(before) => {
                if desired.keep_mode {
                    after.mode = before.mode;
                }
                if desired.keep_owner {
                    (after.uid, after.gid) = (before.uid, before.gid);
                }
                Some(before.attributes())
            }
            Observed::Other { what } => {
                return Err(in_the_way(&desired.path, "a directory", what));
            }
        };
        Ok((before != Some(after)).then(|| Change { path: desired.path.clone(), before, after: Some(after) }))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        match change.after {
            Some(after) => establish(change, after, host)?,
            None => remove_if_empty(change, host, progress)?,
        }
        Ok(change.clone())
    }

    fn undo(receipt: &Change) -> Option<Change> {
        let Change { path, before, after } = receipt.clone();
        (before != after).then_some(Change { path, before: after, after: before })
    }

    fn key_of(change: &Change) -> Option<PathBuf> {
        Some(change.path.clone())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let path = change.path.display();
        let now = match observed {
            Observed::Absent => None,
            Observed::Directory(now) => Some(now.attributes()),
            Observed::Other { what } => return Remainder::foreign(format!("{path} is {what} now")),
        };
        let filled = matches!(observed, Observed::Directory(Present { filled: true, .. }));
        match () {
            () if now == change.after => Remainder::of(None),
            () if now != change.before => Remainder::foreign(match now {
                Some(now) => format!("{path} was set to {now} since"),
                None => format!("{path} was removed since"),
            }),
            () if change.after.is_none() && filled => Remainder::foreign(format!("{path} is not empty")),
            () => Remainder::of(Some(change.clone())),
        }
    }

    fn describe(change: &Change) -> Description {
        let path = change.path.display();
        let title = match (change.before, change.after) {
            (None, Some(after)) => format!("make directory {path} ({after})"),
            (Some(before), Some(after)) => format!("set directory {path} to {after} (is {before})"),
            (_, None) => format!("remove directory {path} if it is empty"),
        };
        Description::line(title)
    }
}

impl Present {
    fn attributes(&self) -> Attributes {
        Attributes { mode: self.mode, uid: self.uid, gid: self.gid }
    }
}

impl std::fmt::Display for Attributes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:04o}, {}:{}", self.mode, self.uid, self.gid)
    }
}

fn establish(change: &Change, after: Attributes, host: &Host) -> Result<(), Fault> {
    let real = host.path(&change.path);
    let fault = |error| Fault::new(change.path.display(), error);
    fs::create_dir_all(&real).map_err(fault)?;
    let observed = Directory::observe_one(&change.path, host)?;
    if matches!(observed, Observed::Directory(now) if now.attributes() == after) {
        return Ok(());
    }
    chown(&real, Some(after.uid), Some(after.gid)).map_err(fault)?;
    // The mode comes after the owner, because a change of owner clears the set-id bits.
    fs::set_permissions(&real, fs::Permissions::from_mode(after.mode)).map_err(fault)
}

fn remove_if_empty(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<(), Fault> {
    use std::io::ErrorKind;
    match fs::remove_dir(host.path(&change.path)) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => {
            progress(Progress::text(format!("{} is kept, because it is not empty", change.path.display())));
            Ok(())
        }
        Err(error) => Err(Fault::new(change.path.display(), error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn desired(host: &Host, path: &str, mode: u32) -> Desired {
        let (uid, gid) = host.owner().unwrap();
        Desired { path: path.into(), mode, uid, gid, keep_mode: false, keep_owner: false }
    }

    fn plan(desired: &Desired, host: &Host) -> Result<Option<Change>, Problem> {
        let observed = Directory::observe(&[Directory::key(desired)], host).unwrap().remove(0);
        Directory::diff(desired, &observed)
    }

    #[test]
    fn made_then_converged_then_undone() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        let desired = desired(&host, "/var/shared/folder", 0o2775);
        let change = plan(&desired, &host).unwrap().unwrap();
        let receipt = Directory::apply(&change, &host, &mut |_| ()).unwrap();
        assert_eq!(plan(&desired, &host), Ok(None));
        Directory::apply(&change, &host, &mut |_| ()).unwrap();
        Directory::apply(&Directory::undo(&receipt).unwrap(), &host, &mut |_| ()).unwrap();
        assert_eq!(Directory::observe_one(&desired.path, &host), Ok(Observed::Absent));
        assert!(host.path("/var/shared").is_dir());
    }

    #[test]
    fn a_directory_that_was_there_gets_its_mode_back() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        fs::create_dir(host.path("/srv")).unwrap();
        fs::set_permissions(host.path("/srv"), fs::Permissions::from_mode(0o700)).unwrap();
        let change = plan(&desired(&host, "/srv", 0o755), &host).unwrap().unwrap();
        let receipt = Directory::apply(&change, &host, &mut |_| ()).unwrap();
        assert_eq!(plan(&desired(&host, "/srv", 0o755), &host), Ok(None));
        Directory::apply(&Directory::undo(&receipt).unwrap(), &host, &mut |_| ()).unwrap();
        assert_eq!(plan(&desired(&host, "/srv", 0o700), &host), Ok(None));
    }

    #[test]
    fn undo_keeps_a_directory_that_is_in_use_and_says_so() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        let change = plan(&desired(&host, "/srv", 0o755), &host).unwrap().unwrap();
        let receipt = Directory::apply(&change, &host, &mut |_| ()).unwrap();
        fs::write(host.path("/srv/data"), "theirs").unwrap();
        let mut said = Vec::new();
        Directory::apply(&Directory::undo(&receipt).unwrap(), &host, &mut |progress| {
            said.push(progress.text)
        })
        .unwrap();
        assert!(host.path("/srv/data").is_file());
        assert!(said[0].contains("is kept"), "{said:?}");
    }

    #[test]
    fn links_to_directories_count_dangling_ones_are_refused() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        fs::create_dir(host.path("/disc")).unwrap();
        fs::set_permissions(host.path("/disc"), fs::Permissions::from_mode(0o755)).unwrap();
        std::os::unix::fs::symlink("disc", host.path("/srv")).unwrap();
        std::os::unix::fs::symlink("nowhere", host.path("/dangling")).unwrap();
        fs::write(host.path("/file"), "").unwrap();
        assert_eq!(plan(&desired(&host, "/srv", 0o755), &host), Ok(None));
        assert!(
            plan(&desired(&host, "/dangling", 0o755), &host).unwrap_err().message.contains("symbolic link")
        );
        assert!(plan(&desired(&host, "/file", 0o755), &host).unwrap_err().message.contains("is a file"));
    }
}
