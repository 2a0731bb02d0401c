//! `skep-agent backup note`: notes the folders that a deployment has pinned to this node.
//!
//! A backup finds a folder by its containers. Without this note, it would miss one whose stack was removed before its first
//! night.

use std::io;

use super::folders::is_folder;
use super::{State, job};
use crate::host::{Fault, Host};

/// The input has one path on each line.
pub const COMMAND: &str = "backup note";

pub(super) fn run(host: &Host) -> Result<(), Fault> {
    note(host, &io::read_to_string(io::stdin()).map_err(|error| Fault::new(COMMAND, error))?)
}

fn note(host: &Host, folders: &str) -> Result<(), Fault> {
    // A backup that runs may take hours, and a deployment must not wait for it.
    let lock = job::lock_file(host)?;
    if lock.try_lock().is_err() {
        return Ok(());
    }
    let mut state = State::required(host, 0)?;
    folders.lines().filter(|name| is_folder(name)).for_each(|name| state.entry(name).left_out = None);
    state.write(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_folder_is_noted_and_a_known_one_keeps_its_generation() {
        let root = tempfile::tempdir().unwrap();
        let (host, mut state) = (&Host::at(root.path()), State::default());
        state.begin("/srv/old", 3, "n1");
        state.write(host).unwrap();
        note(host, "/srv/old\n/srv/new\nweb_db").unwrap();
        let noted = State::required(host, 0).unwrap().volumes;
        let noted = Vec::from_iter(noted.iter().map(|(name, entry)| (name.as_str(), entry.generation)));
        assert_eq!(noted, [("/srv/new", 0), ("/srv/old", 3)]);
    }
}
