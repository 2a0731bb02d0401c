//! `skep up`: brings the hosts to the state in the inventory.

use clap::Args;

use crate::run::driver::{self, Goal, Request};
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices};
use crate::run::options::{Changing, Common, Conflicts};
use crate::run::secrets_in_git;

#[derive(Debug, Default, Args)]
pub(super) struct Up {
    #[command(flatten)]
    changing: Changing,
    #[command(flatten)]
    conflicts: Conflicts,
}

pub(super) async fn run(common: &Common, arguments: Up) -> Result<u8, Failure> {
    let mut common = arguments.conflicts.add_to(common.with_one_plan());
    common.updates.pull = arguments.changing.pull;
    let common = &common;
    let inventory = WholeInventory::load(common).await?;
    secrets_in_git::refuse_tracked(&inventory)?;
    driver::run(common, Request::of(&inventory, choices(common, &arguments.changing)), Goal::Apply).await
}
