//! Moves the repositories that a node holds: to another folder, or from another holder. Each step may be killed and repeated.

mod adopt;
pub(super) mod old_holder;
mod relocate;

use std::io;
use std::path::Path;
use std::time::Duration;

use super::peers::{MOST_RESERVED, USER};
use crate::host::space::Space;
use crate::host::{Fault, Host};

/// How long a backup that has begun in the old place may take.
const RUNNING_BACKUP: Duration = Duration::from_secs(120);

/// Runs `skep-agent backup holder` with these arguments.
pub(super) fn run(host: &Host, words: &[&str]) -> Result<(), Fault> {
    match *words {
        ["copy", folder] => relocate::begin(host, folder),
        ["leave", folder] => relocate::finish(host, folder, RUNNING_BACKUP),
        ["reopen", folder, name] => adopt::reopen(folder.as_ref(), name),
        ["adopt", folder, name, from] => {
            let from =
                serde_json::from_slice(from.as_bytes()).map_err(|error| Fault::new("the holder", error))?;
            adopt::run(host, folder.as_ref(), name, &from)
        }
        _ => Err(Fault::new("usage", "skep runs this command")),
    }
}

/// Fails unless the disk of a folder has room for so many bytes, and for its reserve.
fn check_room(folder: &Path, needed: u64) -> Result<(), Fault> {
    let disk = Space::of(folder).map_err(|error| Fault::new(folder.display(), error))?;
    let reserve = (disk.size / 10).min(MOST_RESERVED);
    if needed == 0 || disk.available >= needed + reserve {
        return Ok(());
    }
    let [free, reserve, needed] = [disk.available, reserve, needed].map(|bytes| bytes >> 20);
    let cause = format!(
        "it has {free} MiB free, of which {reserve} MiB must stay, but the backups need {needed} MiB"
    );
    Err(Fault::new(folder.display(), cause))
}

fn give_to_account(host: &Host, folder: &Path) -> Result<(), Fault> {
    let owner = format!("{USER}:");
    host.run("chown", &["-hR", &owner, &folder.to_string_lossy()])?.expect_success(folder.display()).map(drop)
}

/// Names the path of an error.
fn at<T>(path: &Path, done: io::Result<T>) -> Result<T, Fault> {
    done.map_err(|error| Fault::new(path.display(), error))
}
