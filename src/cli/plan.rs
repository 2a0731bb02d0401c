//! `skep plan`: shows what `up` would change.

use clap::Args;

use crate::apply::Accounts;
use crate::event::Command;
use crate::event::Event;
use crate::plan;
use crate::run::end::End;
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices};
use crate::run::options::{Changing, Common};
use crate::run::up::name_interrupted;
use crate::run::{Run, exit, managers, plugins, stack};

#[derive(Debug, Default, Args)]
pub(super) struct Plan {
    #[command(flatten)]
    pub(super) changing: Changing,
    /// Exit with 3 if changes are pending
    #[arg(long)]
    pub(super) exit_code: bool,
}

pub(super) async fn run(common: &Common, arguments: Plan) -> Result<u8, Failure> {
    let inventory = WholeInventory::load(common).await?;
    let stacks = stack::read_wanted(common, &inventory)?;
    let choices = choices(common, &arguments.changing);
    if let Some(code) = managers::refuse(common, &inventory, &choices, Command::Plan, false)? {
        return Ok(code);
    }
    let run = Run::begin(common, &inventory, choices, Command::Plan, false)?;
    let observation = run.observe(false).await?;
    let mut plan = plan::make(&run.view(&observation));
    name_interrupted(&run, &observation, &mut plan).await;
    (run.sink)(Event::Planned { plan: plan.clone() });
    let lacks_plugins = plugins::plan(&run, &observation).await.is_some();
    let pending = stacks.plan(&run, &observation).await? || !plan.is_empty() || lacks_plugins;

    let code = match () {
        () if !plan.refusals.is_empty() => Some(exit::REFUSED),
        () if !observation.unreachable.is_empty() => Some(exit::UNREACHABLE),
        () if arguments.exit_code && pending => Some(exit::PENDING),
        () => Some(exit::OK),
    };
    let end = End { unreachable: &observation.unreachable, accounts: &Accounts::new(), findings: &[], code };
    Ok(run.finish(&end))
}
