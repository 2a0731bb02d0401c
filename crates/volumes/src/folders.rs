//! Names the bound folders about whose backup the inventory says nothing.

use std::collections::BTreeSet;
use std::path::Path;

use skep_agent::backup::folders::rule_for;
use skep_base::words::list;
use skep_docker::Spec;
use skep_inventory::model::Inventory;
use skep_plan::cluster::local_files::written_folders;
use skep_plan::cluster::{DataRisk, Finding};

/// Whether a folder has neither a rule nor another source: shares have backups of their own, and skep places `files`.
pub fn is_unchosen(folder: &str, inventory: &Inventory) -> bool {
    let shares = inventory
        .shares
        .iter()
        .flat_map(|share| share.mount.iter().map(|mount| &mount.at).chain([&share.path]));
    let mut known = shares.chain(inventory.files.iter().map(|placed| &placed.to));
    inventory.backup.as_ref().is_some_and(|backup| rule_for(&backup.volumes, folder).is_none())
        && !known.any(|path| Path::new(folder).starts_with(path))
}

/// One warning for all such folders of these services.
pub fn warning<'s>(specs: impl Iterator<Item = &'s Spec>, inventory: &Inventory) -> Option<Finding> {
    let folders: BTreeSet<_> =
        specs.flat_map(written_folders).filter(|folder| is_unchosen(folder, inventory)).collect();
    let first = folders.first()?;
    let help = format!(
        "under `backup.volumes`, write `{first}: freeze` to copy a folder, or `{first}: skip`; then run `skep up`"
    );
    Some(
        Finding::warning(format!(
            "services write to folders without a backup: {}",
            list(&Vec::from_iter(&folders))
        ))
        .remedy(help)
        .risking(DataRisk::NoBackup),
    )
}
