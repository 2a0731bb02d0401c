//! Raises kernel parameters of this computer that are too low for labs, and restores them after the last lab,
//! unless something else has come to rely on them.
//!
//! The old value, and the labs that rely on the new one, are recorded in a note under /run, because a reboot resets
//! both the parameter and the note. Callers must hold the network lock.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::error::{LabError, at};
use super::lock::RUN;
use super::network;
use super::state::{Id, write_atomically};

/// The parameters that labs need.
fn all() -> [Parameter; 2] {
    [
        // Nodes need forwarding to reach other networks.
        Parameter { is_needed_by_others: others_may_forward, ..Parameter::new("net/ipv4/ip_forward", 1) },
        // Each node's systemd takes about twelve instances, and the usual limit for the whole computer is 128.
        Parameter::new("fs/inotify/max_user_instances", 4096),
    ]
}

/// Whether Docker runs, or this computer has a bridge of Podman, libvirt or the like. If such a program starts while a
/// lab is up, it finds forwarding switched on, and leaves no sign that it needs it.
fn others_may_forward() -> bool {
    Path::new("/run/docker.pid").exists() || network::has_other_bridge().unwrap_or(true)
}

struct Parameter {
    file: PathBuf,
    note: PathBuf,
    least: u64,
    is_needed_by_others: fn() -> bool,
}

/// The old value of a parameter, and the labs that need a higher one.
#[derive(Debug, Serialize, Deserialize, PartialEq, Eq)]
struct Note {
    before: u64,
    users: Vec<String>,
}

/// Raises all parameters that are too low, and records that this lab needs them.
pub(super) fn acquire(id: &Id) -> Result<(), LabError> {
    all().iter().try_for_each(|parameter| parameter.acquire(id))
}

/// Records that this lab no longer needs the parameters. After the last lab, restores the old values.
pub(super) fn release(id: &Id) -> Result<(), LabError> {
    all().iter().try_for_each(|parameter| parameter.release(id))
}

impl Parameter {
    fn new(name: &str, least: u64) -> Self {
        Self {
            file: Path::new("/proc/sys").join(name),
            note: Path::new(RUN).join(format!("lab-{}.json", name.replace('/', "."))),
            least,
            is_needed_by_others: || false,
        }
    }

    fn acquire(&self, id: &Id) -> Result<(), LabError> {
        let text = at(fs::read_to_string(&self.file), "read", &self.file)?;
        // A value that is not a number cannot be too low.
        let Ok(now) = text.trim().parse::<u64>() else { return Ok(()) };
        let note = self.read();
        if now >= self.least && note.is_none() {
            return Ok(()); // not raised by skep, so not restored by skep
        }
        let mut note = note.unwrap_or(Note { before: now, users: Vec::new() });
        if !note.users.contains(&id.to_string()) {
            note.users.push(id.to_string());
            self.write(&note)?;
        }
        match now >= self.least {
            true => Ok(()),
            false => at(fs::write(&self.file, self.least.to_string()), "write", &self.file),
        }
    }

    fn release(&self, id: &Id) -> Result<(), LabError> {
        let Some(mut note) = self.read() else { return Ok(()) };
        let users = note.users.len();
        note.users.retain(|user| *user != id.to_string());
        if !note.users.is_empty() {
            return if note.users.len() == users { Ok(()) } else { self.write(&note) };
        }
        let now = at(fs::read_to_string(&self.file), "read", &self.file)?;
        let is_set_by_skep = now.trim() == self.least.to_string();
        if is_set_by_skep && !(self.is_needed_by_others)() {
            at(fs::write(&self.file, note.before.to_string()), "write", &self.file)?;
        }
        at(fs::remove_file(&self.note), "remove", &self.note)
    }

    fn read(&self) -> Option<Note> {
        serde_json::from_str(&fs::read_to_string(&self.note).ok()?).ok()
    }

    fn write(&self, note: &Note) -> Result<(), LabError> {
        write_atomically(&self.note, &serde_json::json!(note).to_string(), 0o644)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parameter(dir: &Path, value: &str) -> Parameter {
        let parameter =
            Parameter { file: dir.join("value"), note: dir.join("note.json"), ..Parameter::new("", 1024) };
        fs::write(&parameter.file, value).unwrap();
        parameter
    }

    fn value(parameter: &Parameter) -> String {
        fs::read_to_string(&parameter.file).unwrap()
    }

    #[test]
    fn the_last_lab_puts_back_what_the_first_raised() {
        let dir = tempfile::tempdir().unwrap();
        let own = parameter(dir.path(), "128\n");
        let (a, b) = (Id::from_number(1), Id::from_number(2));
        own.acquire(&a).unwrap();
        own.acquire(&a).unwrap();
        own.acquire(&b).unwrap();
        assert_eq!(value(&own), "1024");
        own.release(&a).unwrap();
        assert_eq!(value(&own), "1024");
        own.release(&b).unwrap();
        assert_eq!(value(&own), "128");
        assert!(!own.note.exists());
    }

    #[test]
    fn a_value_that_others_need_stays() {
        let dir = tempfile::tempdir().unwrap();
        let own = Parameter { is_needed_by_others: || true, ..parameter(dir.path(), "128\n") };
        own.acquire(&Id::from_number(1)).unwrap();
        own.release(&Id::from_number(1)).unwrap();
        assert_eq!(value(&own), "1024");
        assert!(!own.note.exists());
    }

    #[test]
    fn a_value_that_someone_has_set_later_stays() {
        let dir = tempfile::tempdir().unwrap();
        let own = parameter(dir.path(), "128\n");
        own.acquire(&Id::from_number(1)).unwrap();
        fs::write(&own.file, "8192\n").unwrap();
        own.release(&Id::from_number(1)).unwrap();
        assert_eq!(value(&own), "8192\n");
        assert!(!own.note.exists());
    }

    #[test]
    fn what_was_high_enough_stays_as_it_is() {
        let dir = tempfile::tempdir().unwrap();
        let own = parameter(dir.path(), "2048\n");
        own.acquire(&Id::from_number(1)).unwrap();
        own.release(&Id::from_number(1)).unwrap();
        assert_eq!(value(&own), "2048\n");
        assert!(!own.note.exists());
    }

    #[test]
    fn a_lab_that_never_needed_it_takes_nothing_away() {
        let dir = tempfile::tempdir().unwrap();
        let own = parameter(dir.path(), "128\n");
        own.acquire(&Id::from_number(1)).unwrap();
        own.release(&Id::from_number(9)).unwrap();
        assert_eq!(value(&own), "1024");
    }
}
