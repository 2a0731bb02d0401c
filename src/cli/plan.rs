//! `skep plan`: shows what `up` would change.

use std::sync::OnceLock;

use clap::Args;
use skep_event::Command;
use skep_plan::plan;

use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices};
use crate::run::options::{Changing, Common};
use crate::run::serve_setup;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit, fresh_boards, managers, plugins, ssh_key, stack, volume};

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
    let choices = stacks.inform(choices(common, &arguments.changing));
    if let Some(code) = managers::refuse(common, &inventory, &choices, Command::Plan, false)? {
        return Ok(code);
    }
    ssh_key::offer_if_missing(common, &inventory).await;
    let changed = OnceLock::new();
    let run = Run::begin(common, &inventory, choices, Command::Plan, false)?;
    let mut flow = Workflow::open(run, false).await?;
    stack::served::refuse_old_checkout(&mut flow).await;
    fresh_boards::offer(&mut flow, &changed).await;
    let mut plan = plan::make(&flow.view());
    crate::run::floating::check(&flow, &stacks, &mut plan).await;
    let plan = flow.check(plan).await;
    flow.show(&plan);
    let plugins = plugins::plan(&flow).await.inspect(|plugins| flow.show(plugins));
    let pending = stacks.plan(&flow).await? || !plan.is_empty() || plugins.is_some();
    let ties = volume::plan_for_others(&flow).await.inspect(|ties| flow.show(ties));
    let pending = pending || ties.is_some_and(|ties| !ties.is_empty());
    let pending = serve_setup::plan(&flow).await.inspect(|serve| flow.show(serve)).is_some() || pending;
    flow.code = Some(match () {
        () if !plan.refusals.is_empty() || flow.code == Some(exit::REFUSED) => exit::REFUSED,
        () if !flow.observation.unreachable.is_empty() => exit::UNREACHABLE,
        () if arguments.exit_code && pending => exit::PENDING,
        () => exit::OK,
    });
    Ok(flow.finish())
}
