//! `skep undo`: undoes the changes of a past run.

use clap::Args;
use clap_complete::engine::ArgValueCandidates;

use super::complete;
use crate::run::commands::undo;
use crate::run::failure::Failure;
use crate::run::options::Common;

#[derive(Debug, Args)]
pub(super) struct Undo {
    /// The run's ID, any unique part of it, or `last` for the newest run that changed something
    #[arg(add = ArgValueCandidates::new(complete::runs))]
    pub(super) run: String,
    /// Only show what would be undone
    #[arg(long)]
    pub(super) plan: bool,
}

pub(super) async fn run(common: &Common, arguments: &Undo) -> Result<u8, Failure> {
    undo::undo(common, &arguments.run, arguments.plan).await
}
