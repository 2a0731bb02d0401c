//! Changes the user's inventory file.

use std::path::Path;

use nix::unistd::{AccessFlags, access};
use skep_base::atomic;
use skep_event::Command;
use skep_inventory::edit::EditError;
use skep_inventory::{Inventory, Surroundings};
use skep_plan::cluster::revisions::FileState;
use skep_plan::cluster::{Finding, quorum};

use crate::run::Run;
use crate::run::failure::Failure;
use crate::run::nodes::history;
use crate::run::options::Common;

/// The inventory file as a run follows it.
pub(crate) struct InventoryFile<'a> {
    pub(super) state: Option<FileState>,
    /// The change that the run has yet to write.
    pub(super) edit: Option<&'a InventoryChange<'a>>,
    /// The inventory before that change, if all nodes are to get what follows from it.
    pub(super) before: Option<&'a Inventory>,
}

impl InventoryFile<'_> {
    pub(super) fn at(path: &Path) -> Self {
        Self { state: history::file_state(path), edit: None, before: None }
    }
}

/// A change of the inventory file that is not written yet.
pub(crate) struct InventoryChange<'a> {
    path: &'a Path,
    text: String,
    /// The text that was changed.
    before: String,
    /// The command that makes it.
    pub(super) command: Command,
    /// What to print once the file is written.
    note: String,
    /// The inventory after the change, without the other files that it names.
    pub(crate) inventory: Inventory,
}

impl<'a> InventoryChange<'a> {
    /// Reads the file and changes its text with `edit`. Fails if the result has errors or an even number of managers, so
    /// that the user knows before the file changes.
    pub(crate) fn prepare(
        common: &'a Common,
        edit: impl Fn(&Path, &str) -> Result<String, EditError>,
    ) -> Result<Self, Failure> {
        let path = common.inventory.as_path();
        let before =
            String::from_utf8(skep_base::user_file::read(path).map_err(|error| failed(path, &error))?);
        let before = before.map_err(|_| {
            Failure::usage(format!("{}: skep only changes inventories in UTF-8", path.display()))
                .help("save the file as UTF-8 in your editor, then run this command again")
        })?;
        let text = edit(path, &before).map_err(Failure::usage)?;
        let usage = Failure::usage;
        let inventory = skep_inventory::read(path, &text, &Surroundings::of(path)).map_err(usage)?.inventory;
        let refusal = |finding: Finding| Failure::refused(&finding.message).help(finding.help());
        quorum::check_inventory(&at_present_lines(&inventory, path, &before)).map_err(refusal)?;
        Ok(Self { path, text, before, command: Command::Up, note: String::new(), inventory })
    }

    /// The same change by `command`, which prints `note` once it is written.
    pub(crate) fn by(self, command: Command, note: String) -> Self {
        Self { command, note, ..self }
    }

    /// A change that follows the pending change of a run, if it has one, and is written together with it. Fails if the
    /// file is read-only, or is not the one that the run has read.
    pub(super) fn during(
        run: &Run<'a>,
        edit: impl Fn(&Path, &str) -> Result<String, EditError>,
    ) -> Result<Self, Failure> {
        let change = Self::prepare(run.common, |path, text| {
            edit(path, run.file.edit.map_or(text, |first| &first.text))
        })?;
        let path = change.path;
        if run.file.state.as_ref().is_none_or(|read| read.sum != history::sum(&change.before)) {
            return Err(Failure::failed(format!("{} was changed while skep ran", path.display())));
        }
        let real = std::fs::canonicalize(path).map_err(|error| failed(path, &error))?;
        let is_writable = |path: &Path| {
            access(path, AccessFlags::W_OK).is_ok()
                && path.metadata().is_ok_and(|it| !it.permissions().readonly())
        };
        if !real.ancestors().take(2).all(is_writable) {
            return Err(Failure::failed(format!("{} is read-only", path.display())));
        }
        Ok(Self { note: run.file.edit.map(|first| first.note.clone()).unwrap_or_default(), ..change })
    }

    /// The text that was changed.
    pub(super) fn before(&self) -> &str {
        &self.before
    }

    /// The state that the file will have.
    pub(super) fn file_state(&self) -> Option<FileState> {
        Some(FileState { sum: history::sum(&self.text), ..history::file_state(self.path)? })
    }

    /// Writes the file, if its text changes. Returns what to print.
    pub(crate) fn write(&self) -> Result<&str, Failure> {
        if self.text == self.before {
            return Ok("");
        }
        if std::fs::read(self.path).is_ok_and(|now| now != self.before.as_bytes()) {
            let message =
                format!("{} was changed while skep ran, so skep does not write it", self.path.display());
            return Err(Failure::failed(message).help("run the same command again"));
        }
        atomic::replace(self.path, &self.text).map_err(|error| failed(self.path, &error))?;
        Ok(&self.note)
    }
}

/// Writes the run's change of the inventory, once the user has agreed. Returns whether the run continues.
pub(super) fn write_edit(run: &mut Run<'_>) -> bool {
    let Some(edit) = run.file.edit else { return true };
    let Ok(note) = edit.write().inspect_err(|failure| run.print_failure(failure)) else { return false };
    run.note(note);
    if !note.is_empty() {
        run.note(push_advice(run.inventory).unwrap_or_default());
    }
    run.file.edit = None;
    run.file.state = history::file_state(edit.path);
    true
}

/// A refused change is not written, so the refusal must name the lines that the nodes have in the present text.
fn at_present_lines(changed: &Inventory, path: &Path, text: &str) -> Inventory {
    let present =
        skep_inventory::read(path, text, &Surroundings::of(path)).map(|loaded| loaded.inventory.nodes);
    let mut changed = changed.clone();
    for old in present.unwrap_or_default() {
        changed
            .nodes
            .iter_mut()
            .filter(|node| node.name == old.name)
            .for_each(|node| node.place.clone_from(&old.place));
    }
    changed
}

/// What the user has to do after skep has changed an inventory that `skep serve` takes from a repository.
pub(super) fn push_advice(inventory: &Inventory) -> Option<&'static str> {
    inventory
        .serve
        .as_ref()?
        .policy
        .repository
        .as_ref()
        .map(|_| "commit the inventory and push it: `skep serve` has the old one")
}

fn failed(path: &Path, error: &std::io::Error) -> Failure {
    Failure::failed(format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_removal_names_the_lines_of_the_file_as_it_is() {
        let line = |number: u8| format!("  n{number}: {{address: 192.168.2.{number}, role: manager}}\n");
        let (path, text) = (Path::new("cluster.yml"), format!("nodes:\n{}{}{}", line(1), line(2), line(3)));
        let changed =
            skep_inventory::read(path, &text.replace(&line(1), ""), &Surroundings::of(path)).unwrap();
        let refusal =
            quorum::check_inventory(&at_present_lines(&changed.inventory, path, &text)).unwrap_err();
        assert!(refusal.help().contains("cluster.yml:4 (n3)"), "{}", refusal.help());
    }
}
