//! `skep up`: brings the hosts to the state in the inventory.

use crate::run::driver::{self, Goal, Request};
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices};
use crate::run::options::{Changing, Common};

pub(super) async fn run(common: &Common, arguments: Changing) -> Result<u8, Failure> {
    let common = &common.with_one_plan();
    let inventory = WholeInventory::load(common).await?;
    driver::run(common, Request::of(&inventory, choices(common, &arguments)), Goal::Apply).await
}
