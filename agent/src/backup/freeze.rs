//! Freezes containers, and thaws them whatever happens.
//!
//! Their IDs are in a file before the first one is frozen. If the job is killed, systemd runs [`thaw_after_kill`]. If
//! that fails too, the next job thaws them. After a power cut nothing is frozen, and the file is gone.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

use skep_wait::Wait;

use super::engine::LocalEngine;
use super::places::JOBS;
use super::volume::Volume;
use crate::host::{Fault, Host};

/// The end of the name of a job's file with IDs.
pub(super) const LIST: &str = "frozen";

/// Containers that this job has frozen.
pub(super) struct Freeze<'h> {
    engine: LocalEngine<'h>,
    list: PathBuf,
}

impl<'h> Freeze<'h> {
    /// Freezes the containers that write to these volumes. One that the user has paused stays paused afterwards.
    pub(super) fn begin(engine: LocalEngine<'h>, list: PathBuf, volumes: &[Volume]) -> Result<Self, Fault> {
        let mut ids: Vec<&str> = Vec::new();
        for writer in volumes.iter().flat_map(Volume::writers).filter(|writer| !writer.is_paused) {
            if !ids.contains(&&*writer.id) {
                ids.push(&writer.id);
            }
        }
        fs::write(&list, ids.join("\n")).map_err(|error| Fault::new(list.display(), error))?;
        // A container may have ended since it was listed. The caller checks that all writers are frozen.
        ids.iter().for_each(|id| drop(engine.turn("pause", id)));
        Ok(Self { engine, list })
    }

    pub(super) fn end(self) -> Result<(), Fault> {
        thaw(self.engine, &self.list)
    }
}

/// Thaws what a killed job has frozen.
pub(super) fn thaw_after_kill(engine: LocalEngine<'_>, list: &Path) -> Result<(), Fault> {
    if list.exists() {
        // The engine may still be working on the last request of the job.
        sleep(Duration::from_secs(1));
    }
    thaw(engine, list)
}

/// Thaws what earlier jobs have left frozen. The caller must have the lock.
pub(super) fn thaw_leftovers(engine: LocalEngine<'_>) -> Result<(), Fault> {
    lists(engine.0)?.try_for_each(|list| thaw(engine, &engine.0.path(list)))
}

/// The IDs of the containers that jobs have frozen, or are about to freeze, one on each line.
pub(crate) fn frozen_ids(host: &Host) -> Result<String, Fault> {
    // A job that has ended since has removed its list.
    lists(host)?.map(|list| Ok(host.read_text(list)?.unwrap_or_default() + "\n")).collect()
}

fn lists(host: &Host) -> Result<impl Iterator<Item = String>, Fault> {
    let names = host.names(JOBS)?.into_iter().filter(|name| name.ends_with(LIST));
    Ok(names.map(|name| format!("{JOBS}/{name}")))
}

/// Tries until the engine reports none of the containers as frozen.
fn thaw(engine: LocalEngine<'_>, list: &Path) -> Result<(), Fault> {
    let ids = match fs::read_to_string(list) {
        Ok(ids) => ids,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => {
            let help =
                "see `docker ps --filter status=paused`, and run `docker unpause` for what the backup froze";
            return Err(Fault::new(list.display(), error).help(help));
        }
    };
    let wait = Wait::new("the containers to thaw", Duration::from_secs(60)).every(Duration::from_secs(1));
    loop {
        // The engine refuses containers that are not frozen, or are gone.
        ids.lines().for_each(|id| drop(engine.turn("unpause", id)));
        let cause = match engine.paused() {
            Ok(paused) if !paused.iter().any(|id| ids.contains(id)) => break,
            Ok(_) => "they stay frozen".to_owned(),
            Err(fault) => fault.cause,
        };
        if !wait.goes_on_blocking() {
            return Err(Fault::new("the frozen containers", cause).help("run `docker unpause` for them"));
        }
    }
    let _ = fs::remove_file(list);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_list_means_that_nothing_is_frozen() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        let list = root.path().join("job.frozen");
        thaw(LocalEngine(&host), &list).unwrap();

        fs::create_dir(&list).unwrap();
        let fault = thaw(LocalEngine(&host), &list).unwrap_err();
        assert!(fault.to_string().contains("job.frozen"), "{fault}");
    }
}
