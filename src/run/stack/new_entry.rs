//! Adds a stack to the inventory, so that `skep up` deploys it too.

use std::path::{Component, Path, PathBuf};

use skep_event::Command;
use skep_import::inventory::{entry_of_files, with_stack};
use skep_inventory::Inventory;
use skep_inventory::edit::EditError;

use crate::run::console::ask;
use crate::run::failure::Failure;
use crate::run::inventory_change::{InventoryChange, push_advice};
use crate::run::options::Common;
use crate::run::stack_files::{Sources, request};

/// The change that writes this entry of `stacks`.
pub(super) fn change<'c>(
    common: &'c Common,
    stack: &str,
    entry: &str,
) -> Result<InventoryChange<'c>, Failure> {
    let by_hand =
        || EditError::ByHand { name: stack.to_owned(), change: format!("add `{entry}` to `stacks`") };
    let change = InventoryChange::prepare(common, |path, text| {
        with_stack(path, text, stack, entry).ok_or_else(by_hand)
    })?;
    Ok(change.by(Command::Up, format!("added the stack {stack} to {}", common.inventory.display())))
}

/// Offers to add a stack on a terminal, after its first deployment.
pub(super) fn offer(common: &Common, inventory: &Inventory, stack: &str, sources: &Sources) {
    // The inventory has no key for profiles, and `skep up` would remove their services.
    if !ask::may_offer(common) || inventory.stack(stack).is_some() || !sources.profile.is_empty() {
        return;
    }
    let Some(entry) = entry(common, stack, sources) else { return };
    let question = format!("Add {stack} to the inventory, so that `skep up` deploys your edits?");
    if !ask::prompt(&question) {
        return;
    }
    let printer = common.printer();
    match change(common, stack, &entry).and_then(|change| change.write().map(str::to_owned)) {
        Ok(note) => {
            printer.note(&note);
            printer.note(push_advice(inventory).unwrap_or_default());
        }
        Err(failure) => failure.print(&printer),
    }
}

/// None if a file cannot be read again, such as the standard input.
fn entry(common: &Common, stack: &str, sources: &Sources) -> Option<String> {
    let request = request(None, Some(stack), sources).ok()?;
    let folder = real_folder(&common.inventory)?;
    let relative = |file: &PathBuf| {
        let real = real_folder(file)?.join(file.file_name()?);
        file.is_file().then(|| path_from(&folder, &real))
    };
    let files: Option<Vec<_>> = request.files.iter().map(relative).collect();
    let env_files: Option<Vec<_>> = request.env_files.iter().map(relative).collect();
    Some(entry_of_files(stack, &files?, &env_files?))
}

fn real_folder(file: &Path) -> Option<PathBuf> {
    std::path::absolute(file).ok()?.parent()?.canonicalize().ok()
}

/// Both paths are absolute, and have no links.
fn path_from(folder: &Path, file: &Path) -> PathBuf {
    let shared = folder.components().zip(file.components()).take_while(|(one, other)| one == other).count();
    let up = folder.components().skip(shared).map(|_| Component::ParentDir);
    up.chain(file.components().skip(shared)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_named_from_the_folder_of_the_inventory() {
        for (file, written) in [("/home/inventory/web.yml", "web.yml"), ("/home/web/a.yml", "../web/a.yml")] {
            assert_eq!(path_from("/home/inventory".as_ref(), file.as_ref()), Path::new(written));
        }
    }
}
