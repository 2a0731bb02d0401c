//! Which node has which volume, and the plans that copy, restore and move volumes. Nothing here does any I/O.

mod catalog;
pub mod copy;
pub mod first_label;
mod hold;
pub mod left_behind;
pub mod listing;
pub mod moves;
pub mod restore;
pub mod restored;
pub mod snapshots;
mod start;
#[cfg(test)]
mod tests;

pub use catalog::Catalog;
#[doc(hidden)]
pub use catalog::{ADD_BACKUP, NO_BACKUP};
pub use start::{Start, StartWatch};

use crate::inventory::model::NodeName;
use crate::plan::backup::BackupAction;
use crate::plan::{Action, Step};

fn step(node: &NodeName, action: BackupAction) -> Step {
    Step { node: node.clone(), action: Action::Backup(action) }
}
