//! `skep up`: brings the hosts to the state in the inventory.

use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices};
use crate::run::options::{Changing, Common};
use crate::run::up;

pub(super) async fn run(common: &Common, arguments: Changing) -> Result<u8, Failure> {
    let common = &common.with_one_plan();
    let inventory = WholeInventory::load(common).await?;
    up::bring_up(common, &inventory, choices(common, &arguments), None).await
}
