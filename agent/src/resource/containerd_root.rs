//! The folder of containerd. With its image store, it has all images, whatever `data-root` says.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Effect;
use super::daemon::engine;
use crate::host::{Fault, Host, mounts, systemd, text};
use crate::resource::{Description, Kind, Problem, Progress, Remainder};

/// The folder on a disk to which [`USUAL`] should be a link. It has no undo.
pub enum ContainerdRoot {}

/// The name of that folder.
pub const NAME: &str = "skep-containerd";
const USUAL: &str = "/var/lib/containerd";
/// Where the old data are until the link is there.
const OLD: &str = "/var/lib/containerd.skep-old";

/// The observed state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// Where the data are. None if there are none.
    pub data: Option<PathBuf>,
    /// Whether a move has not ended.
    pub is_interrupted: bool,
    /// Whether the user has given them a place, with a link or a mount.
    pub is_users: bool,
}

/// A move of the data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Their new place.
    pub to: PathBuf,
    /// Whether the engine stops for it.
    pub restart: bool,
}

impl Kind for ContainerdRoot {
    type Key = ();
    type Desired = PathBuf;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(_: &PathBuf) {}

    fn observe_one((): &(), host: &Host) -> Result<Observed, Fault> {
        let (link, is_interrupted) = (fs::read_link(host.path(USUAL)).ok(), host.metadata(OLD)?.is_some());
        let is_mount = mounts::at(&text(host, "/proc/self/mountinfo"), Path::new(USUAL)).is_some();
        let is_users = is_mount || link.as_ref().is_some_and(|link| !link.ends_with(NAME));
        let folder = [USUAL, OLD].into_iter().find(|path| host.path(path).is_dir());
        Ok(Observed { data: link.or(folder.map(PathBuf::from)), is_interrupted, is_users })
    }

    fn diff(to: &PathBuf, observed: &Observed) -> Result<Option<Change>, Problem> {
        let is_right = observed.is_users || (observed.data.as_ref() == Some(to) && !observed.is_interrupted);
        Ok((!is_right).then(|| Change { to: to.clone(), restart: observed.data.is_some() }))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        let has_engine = change.restart && systemd::property(host, engine::UNIT, "LoadState")? == "loaded";
        for unit in ["docker.socket", engine::UNIT, "containerd.service"].iter().filter(|_| change.restart) {
            systemd::turn(host, "stop", unit)?;
        }
        progress(Progress::text(format!("copying {USUAL}")));
        let moved = relocate(&change.to, host);
        if has_engine {
            engine::restart(host)?;
        }
        moved.map(|()| change.clone())
    }

    fn key_of(_: &Change) -> Option<()> {
        Some(())
    }

    fn rest(_: &Change, _: &Observed) -> Remainder<Change> {
        Remainder::of(None)
    }

    fn describe(change: &Change) -> Description {
        let title = format!("move {USUAL} to {}, and leave a link", change.to.display());
        Description { effect: Effect::restart_if(change.restart), ..Description::line(title) }
    }
}

/// An earlier folder at `to` stays, with a number.
fn copy(from: &Path, part: &Path, to: &Path, host: &Host) -> Result<(), Fault> {
    if host.metadata(part)?.is_some() {
        fs::remove_dir_all(host.path(part)).map_err(|error| Fault::new(part.display(), error))?;
    }
    let [from, part, to] = [from, part, to].map(Path::to_string_lossy);
    let run = |program, arguments: &[&str]| {
        host.run_within(Duration::from_hours(12), program, arguments)?
            .expect_success("copying the data of containerd")
    };
    run("cp", &["-a", "-x", "--reflink=auto", "--", &format!("{from}/."), &part])?;
    run("sync", &["-f", "--", &part])?;
    run("mv", &["-T", "--backup=numbered", "--", &part, &to]).map(drop)
}

/// The data stay where they are until the copy is whole.
fn relocate(to: &Path, host: &Host) -> Result<(), Fault> {
    let fault = |error| Fault::new(to.display(), error);
    let from = ContainerdRoot::observe_one(&(), host)?.data;
    let (usual, part, link) =
        (host.path(USUAL), to.with_extension("part"), host.path(USUAL).with_extension("skep-new"));
    if let Some(from) = from.filter(|from| from != to) {
        copy(&from, &part, to, host).inspect_err(|_| drop(fs::remove_dir_all(host.path(&part))))?;
    }
    fs::create_dir_all(host.path(to)).map_err(fault)?;
    if usual.is_dir() && !usual.is_symlink() {
        let _ = fs::remove_dir_all(host.path(OLD));
        fs::rename(&usual, host.path(OLD)).map_err(fault)?;
    }
    let _ = fs::remove_file(&link);
    symlink(to, &link).and_then(|()| fs::rename(&link, &usual)).map_err(fault)?;
    let _ = fs::remove_dir_all(host.path(OLD));
    Ok(())
}
