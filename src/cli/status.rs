//! `skep status`: shows the state of the cluster.

use clap::Args;

use crate::apply::Accounts;
use crate::event::Command;
use crate::run::end::End;
use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::options::Common;
use crate::run::watch::{Watched, terminal};
use crate::run::{Run, exit};

#[derive(Debug, Default, Args)]
pub(super) struct Status {
    /// Update the status whenever it changes, until Ctrl-C
    #[arg(short, long)]
    watch: bool,
}

pub(super) async fn run(common: &Common, command: &Status) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let choices = choices(common, &Default::default());
    if command.watch {
        let run = Run::quietly(common, &inventory, choices, Command::Status)?;
        let mut watched = Watched::connect(&run).await?;
        terminal::watch(&mut watched).await?;
        run.leave(&watched.observation.sessions).await;
        return Ok(exit::OK);
    }
    let run = Run::begin(common, &inventory, choices, Command::Status, false)?;
    let mut watched = Watched::connect(&run).await?;
    let status = watched.judge(std::time::Duration::from_secs(30)).await.status;
    let observation = watched.observation;
    run.reporter.status(&status);
    let code = match () {
        () if !observation.unreachable.is_empty() => exit::UNREACHABLE,
        () if !status.findings.is_empty() => exit::FAILED,
        () => exit::OK,
    };
    let (unreachable, accounts) = (&observation.unreachable, &Accounts::new());
    let end = End { unreachable, accounts, findings: &[], code: Some(code) };
    Ok(run.finish(&end))
}
