//! Adds a stack to the inventory, so that `skep up` deploys it too.

use std::path::{Path, PathBuf};

use skep_event::Command;
use skep_import::inventory::{entry_of_files, with_stack};
use skep_inventory::Inventory;
use skep_inventory::edit::EditError;

use super::served::relative;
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
    let from_inventory = |file: &PathBuf| {
        let real = real_folder(file)?.join(file.file_name()?);
        relative(&real, &folder).filter(|_| file.is_file())
    };
    let files: Option<Vec<_>> = request.files.iter().map(from_inventory).collect();
    let env_files: Option<Vec<_>> = request.env_files.iter().map(from_inventory).collect();
    Some(entry_of_files(stack, &files?, &env_files?))
}

fn real_folder(file: &Path) -> Option<PathBuf> {
    std::path::absolute(file).ok()?.parent()?.canonicalize().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_named_from_the_folder_of_the_inventory() {
        for (file, written) in [("/home/inventory/web.yml", "web.yml"), ("/home/web/a.yml", "../web/a.yml")] {
            assert_eq!(relative(file.as_ref(), "/home/inventory".as_ref()).unwrap(), Path::new(written));
        }
    }
}
