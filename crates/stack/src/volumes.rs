//! Which node has which volume, and the plans that copy, restore and move volumes. Nothing here does any I/O.

mod catalog;
#[doc(hidden)]
pub mod choice;
#[doc(hidden)]
pub mod copies;
pub mod copy;
pub mod first_label;
#[doc(hidden)]
pub mod folders;
mod generations;
mod hold;
pub mod left_behind;
pub mod listing;
pub mod moves;
mod new_place;
#[doc(hidden)]
pub mod renames;
pub mod restore;
pub mod restored;
#[doc(hidden)]
pub mod rules;
pub mod snapshots;
mod start;
#[cfg(test)]
mod tests;
#[doc(hidden)]
pub mod ties;
mod waits;
mod way_back;
mod whereabouts;

pub use catalog::Catalog;
#[doc(hidden)]
pub use catalog::{ADD_BACKUP, NO_BACKUP, Repositories};
pub use start::{Start, StartWatch};
#[doc(hidden)]
pub use waits::help_for_waiting;
#[doc(hidden)]
pub use whereabouts::Whereabouts;

use crate::inventory::model::NodeName;
use crate::plan::backup::BackupAction;
use crate::plan::{Action, Step};

fn step(node: &NodeName, action: BackupAction) -> Step {
    Step { node: node.clone(), action: Action::Backup(action) }
}
