//! `skep plan`: shows what `up` would change.

use std::sync::OnceLock;

use clap::Args;
use skep_event::Command;
use skep_plan::checks::due;
use skep_plan::plan;
use skep_view::report::Cue;

use crate::run::console::ssh_key;
use crate::run::failure::Failure;
use crate::run::gate;
use crate::run::inputs::{WholeInventory, choices};
use crate::run::options::{Changing, Common};
use crate::run::stages::serve_setup;
use crate::run::stages::{fresh_boards, plugins, taken_out};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit, managers, outlook, stack, volume};

#[derive(Debug, Default, Args)]
pub(super) struct Plan {
    #[command(flatten)]
    pub(super) changing: Changing,
    /// Exit with 3 if changes are pending
    #[arg(long)]
    pub(super) exit_code: bool,
}

pub(super) async fn run(common: &Common, arguments: Plan) -> Result<u8, Failure> {
    let common = &common.with_one_plan();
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
    plan.warn(taken_out::warnings(flow.connections()).await);
    plan.warn(due::findings(&flow.view()));
    crate::run::stages::floating::check(flow.connections(), &stacks, &mut plan).await;
    let mut pending = show(&mut flow, plan).await;
    if let Some(plugins) = plugins::plan(flow.connections()).await {
        let has_problems = !plugins.problems.is_empty();
        pending |= show(&mut flow, plugins).await || has_problems;
    }
    if let Some(plugins) = outlook::intended_plugins(flow.connections()) {
        common.cue(Cue::Foresee(plugins));
    }
    pending |= stacks.plan(flow.connections()).await.inspect_err(|_| common.cue(Cue::Present))?;
    if let Some(pins) = volume::plan_for_others(flow.connections()).await {
        pending |= show(&mut flow, pins).await;
    }
    if let Some(serve) = serve_setup::plan(flow.connections()).await {
        flow.show(&serve);
        pending = true;
    }
    common.cue(Cue::Present);
    flow.code = Some(exit_code(&flow, arguments.exit_code && pending));
    Ok(flow.finish())
}

/// Shows a plan as the gate leaves it. Returns whether it has steps.
async fn show(flow: &mut Workflow<'_>, plan: plan::Plan) -> bool {
    let decision = gate::for_hosts(flow.connections(), plan).await;
    flow.show(decision.plan());
    !decision.plan().is_empty()
}

fn exit_code(flow: &Workflow<'_>, reports_pending: bool) -> u8 {
    if flow.code == Some(exit::REFUSED) {
        return exit::REFUSED;
    }
    if !flow.fleet.unreachable.is_empty() {
        return exit::UNREACHABLE;
    }
    if reports_pending { exit::PENDING } else { exit::OK }
}
