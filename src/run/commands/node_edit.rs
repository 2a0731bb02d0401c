//! Runs the stages for a command that edits the lines of some nodes in the inventory.

use skep_inventory::model::NodeName;

use crate::run::driver::{self, Goal, Request};
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices, other_version, read_quietly};
use crate::run::inventory_change::InventoryChange;
use crate::run::options::Common;

/// Does what the changed inventory says about these nodes, and what follows from that for the others, unless the user has
/// set a limit. The file stays as it is if the plan is refused or declined.
pub(crate) async fn bring_up(
    common: &Common,
    nodes: Vec<NodeName>,
    change: &InventoryChange<'_>,
    adapt: impl FnOnce(Request<'_>) -> Request<'_>,
) -> Result<u8, Failure> {
    let limited = &Common { limit: nodes, ..common.clone() };
    let inventory = &WholeInventory::of(limited, change.inventory.clone()).await?;
    let mut before = None;
    if common.limit.is_empty() {
        before = Some(other_version(common, read_quietly(common)?, inventory).await?);
    }
    let request = Request {
        edit: Some(change),
        before: before.as_ref(),
        ..Request::of(inventory, choices(limited, &Default::default()))
    };
    driver::run(limited, adapt(request), Goal::Apply).await
}
