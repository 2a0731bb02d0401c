//! `skep upgrade`: upgrades the packages of all nodes.

use clap::Args;
use skep_plan::plan::upgrade::Scope;

use crate::run::commands::upgrade;
use crate::run::failure::Failure;
use crate::run::options::Common;

#[derive(Debug, Args)]
pub(super) struct Upgrade {
    /// Which packages [default: all]
    what: Option<Scope>,
    /// Only show the plan
    #[arg(long)]
    plan: bool,
}

pub(super) async fn run(common: &Common, command: Upgrade) -> Result<u8, Failure> {
    upgrade::run(common, command.what.unwrap_or(Scope::All), command.plan).await
}
