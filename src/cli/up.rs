//! `skep up` brings the hosts to the state in the inventory, and `skep plan` shows what that would change.

use clap::Args;

use crate::run::driver::{self, Goal, Request};
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices};
use crate::run::options::{Changing, Common, Conflicts};
use crate::run::{exit, secrets_in_git};

#[derive(Debug, Default, Args)]
pub(super) struct Up {
    #[command(flatten)]
    changing: Changing,
    #[command(flatten)]
    conflicts: Conflicts,
}

#[derive(Debug, Default, Args)]
pub(super) struct Plan {
    #[command(flatten)]
    up: Up,
    /// Exit with 3 if changes are pending
    #[arg(long)]
    exit_code: bool,
}

pub(super) async fn plan(common: &Common, arguments: Plan) -> Result<u8, Failure> {
    let if_pending = if arguments.exit_code { exit::PENDING } else { exit::OK };
    run(common, arguments.up, Goal::Plan { if_pending }).await
}

pub(super) async fn run(common: &Common, arguments: Up, goal: Goal) -> Result<u8, Failure> {
    let mut common = arguments.conflicts.add_to(common.with_one_plan());
    common.updates.pull = arguments.changing.pull;
    let common = &common;
    let inventory = WholeInventory::load(common).await?;
    secrets_in_git::refuse_tracked(&inventory)?;
    driver::run(common, Request::of(&inventory, choices(common, &arguments.changing)), goal).await
}
