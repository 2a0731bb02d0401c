//! Which node has which volume, and the plans that copy, restore and move volumes. Nothing here does any I/O.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

pub mod away;
pub mod before_update;
mod catalog;
pub mod choice;
pub mod copies;
pub mod copy;
pub mod failing;
pub mod folders;
mod generations;
mod hold;
pub mod later_tries;
pub mod left_behind;
pub mod listing;
pub mod lost_data;
pub mod moves;
pub mod new_pins;
mod new_place;
pub mod old_labels;
mod out_of_reach;
pub mod passed_over;
mod projects;
pub mod removal;
pub mod renames;
pub mod restore;
pub mod restored;
pub mod rules;
pub mod shares;
pub mod snapshots;
pub mod sources;
pub mod standby;
mod start;
mod stopped_containers;
pub mod take_over;
#[cfg(test)]
mod tests;
pub mod vanished;
mod waits;
mod way_back;
mod whereabouts;

use skep_inventory::model::NodeName;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, Step};

pub use catalog::{ADD_BACKUP, Catalog, MissingDisk, NO_BACKUP, Repositories};
pub use start::{Start, StartWatch};
pub use waits::help_for_waiting;
pub use whereabouts::Whereabouts;

fn step(node: &NodeName, action: BackupAction) -> Step {
    Step { node: node.clone(), action: Action::Backup(action) }
}
