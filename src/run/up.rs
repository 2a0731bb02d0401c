//! `skep up`: changes the hosts until they are as the inventory says.

use std::sync::OnceLock;

use skep_agent::resource::disk::probe::Block;
use skep_event::Command;
use skep_event::part::{Intention, Part};
use skep_exec::apply;
use skep_gate::Allowed;
use skep_inventory::hardware::Disk;
use skep_inventory::model::{NodeName, RebootPolicy};
use skep_plan::cluster::health::Health;
use skep_plan::cluster::{Choices, Finding, open_hosts};
use skep_plan::plan::swarm::{SwarmAction, replacement};
use skep_plan::plan::{self, Phase, Plan, Step};

use crate::run::checks::{cut_off, joined};
use crate::run::commands::backup;
use crate::run::console::{ask, ssh_key};
use crate::run::execute;
use crate::run::failure::Failure;
use crate::run::gate;
use crate::run::inputs::WholeInventory;
use crate::run::inventory_change;
use crate::run::inventory_change::InventoryChange;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::settle;
use crate::run::nodes::settle::Differences;
use crate::run::options::Common;
use crate::run::outlook::{self, Stage};
use crate::run::stack::{self, Stacks};
use crate::run::stages::serve_setup;
use crate::run::stages::{
    first_login, first_tasks, floating, fresh_boards, placed, plugins, restoring, taken_out,
};
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{Run, exit, image, incomplete, managers, volume};

/// Does everything: connects, observes, plans, asks, applies and verifies. `edit` is written when the changes begin.
pub(crate) async fn bring_up(
    common: &Common,
    inventory: &WholeInventory,
    choices: Choices,
    edit: Option<&InventoryChange<'_>>,
) -> Result<u8, Failure> {
    let common = &common.with_one_plan();
    let stacks = stack::read_wanted(common, inventory)?;
    // A restore of the swarm must not wait for that.
    if !choices.hosts_only {
        stacks.check_for_serve(inventory)?;
    }
    let choices = stacks.inform(choices);
    let command = edit.map_or(Command::Up, |edit| edit.command.clone());
    if let Some(code) = managers::refuse(common, inventory, &choices, command.clone(), true)? {
        return Ok(code);
    }
    ssh_key::offer_if_missing(common, inventory).await;
    let changed = OnceLock::new();
    let run = Run { edit, ..Run::begin(common, inventory, choices, command, true)? };
    let mut flow = Workflow::open(run, true).await?;
    refuse_early(&mut flow);
    stack::served::refuse_old_checkout(&mut flow).await;
    let agreed = Box::pin(fresh_boards::offer(&mut flow, &changed)).await;
    if flow.code.is_none()
        && first_login::take_in(&mut flow, &agreed).await
        && repair_clones(&mut flow, &stacks).await
    {
        flow.run.choices.reboot |= may_reboot(&flow);
        let agreed = may_format(flow.connections());
        flow.run.choices.format.extend(agreed);
        if let Some(last_hooks) = converge(&mut flow, &stacks).await {
            Box::pin(cut_off::cure(&mut flow)).await;
            // The swarm gives tasks to a new member, also if another node has failed.
            let lacks_images =
                !Box::pin(image::ensure::supply_newcomers(flow.connections())).await.is_empty();
            if !flow.run.choices.hosts_only {
                complete(&mut flow, &stacks).await;
            }
            // The stacks may have brought other images.
            if lacks_images {
                for failure in Box::pin(image::ensure::supply_newcomers(flow.connections())).await {
                    flow.run.print_failure(&failure);
                    flow.code.get_or_insert(exit::FAILED);
                }
            }
            Box::pin(placed::restart_stale(&mut flow)).await;
            run_last_hooks(&mut flow, last_hooks).await;
        } else {
            // An earlier plan may have changed files.
            Box::pin(placed::restart_stale(&mut flow)).await;
        }
    }
    if !flow.run.choices.hosts_only {
        restoring::report_unfinished(&mut flow);
        incomplete::explain(&flow, &stacks);
    }
    Ok(flow.end_for_all().await)
}

/// Refuses `skep node replace` if it cannot work. A first login would come before the plan that says so.
fn refuse_early(flow: &mut Workflow<'_>) {
    if flow.code.is_none() && flow.run.command == Command::NodeReplace {
        let refusals = replacement::refusals(&flow.view());
        if !refusals.is_empty() {
            flow.show(&Plan { refusals, ..Plan::default() });
        }
    }
}

/// Asks whether to reboot nodes that need it, if the inventory says so. This comes before the plan, which depends on
/// the answer.
fn may_reboot(Workflow { run, fleet, .. }: &Workflow<'_>) -> bool {
    if fleet.busy || run.choices.reboot || run.inventory.boot.reboot != RebootPolicy::Ask {
        return false;
    }
    let due: Vec<_> = plan::reboots_due(&run.view(fleet)).into_keys().map(|node| node.0).collect();
    !due.is_empty() && ask::reboots(run, &due)
}

/// Asks for each blank disk whether to format it. `--yes` is not an answer to that.
fn may_format(connections: Connections<'_>) -> Vec<String> {
    let view = connections.view();
    let run = connections.run;
    let agrees = |(word, disk, block): &(String, &Disk, &Block)| {
        let kind = disk.format.map_or("", |format| format.name());
        let question = format!(
            "skep finds nothing on the disk {} for {word}: {}.\nFormat it with {kind}? This cannot be undone.",
            disk.id,
            block.title()
        );
        !run.choices.format.contains(word)
            && ask::may_offer(run.common)
            && ask::confirm(&run.reporter, &question)
    };
    plan::hardware::blank(&view).into_iter().filter(agrees).map(|(word, ..)| word).collect()
}

/// Plans, asks and applies, until nothing more can be planned. Returns the hooks that wait for the later parts. None
/// if a plan is refused or declined.
async fn converge(flow: &mut Workflow<'_>, stacks: &Stacks) -> Option<Vec<Phase<Vec<Step>>>> {
    let mut plan = settle::plan_at_rest(flow).await;
    let mut last_hooks = Vec::new();
    if !plan.is_empty() && !flow.run.choices.hosts_only {
        plan.warn(serve_setup::missing_programs(flow.connections()).await);
    }
    plan.warn(taken_out::warnings(flow.connections()).await);
    loop {
        Box::pin(floating::check(flow.connections(), stacks, &mut plan)).await;
        let decision = gate::for_hosts(flow.connections(), plan).await;
        if !decision.plan().is_empty() && decision.plan().refusals.is_empty() {
            outlook::foresee(flow.connections(), stacks, Stage::Hosts).await;
        }
        let mut done = flow.agree(DO_THIS, decision)?;
        if keeps_inventory(flow.connections(), &done) || !inventory_change::write_edit(flow) {
            return None;
        }
        let inventory = flow.run.inventory;
        if !stacks.is_empty() || !inventory.plugins.is_empty() || inventory.serve.is_some() {
            last_hooks.extend(done.take_last_hooks());
        }
        if let Err(failure) = Box::pin(backup::execute_unlocked(flow, &done)).await {
            flow.run.print_failure(&failure);
            flow.code = Some(exit::FAILED);
        }
        if flow.code.is_some() {
            // No step has begun, so a list of what is left would only bury the cause.
            return None;
        }
        flow.fleet.joined.extend(joined::newcomers(&done));
        // The firewall closes to a member only after it has left.
        let removes = done
            .swarm_actions()
            .any(|(_, action)| matches!(action, SwarmAction::Remove { .. } | SwarmAction::Forget { .. }));
        // Only a member whose engine has started is made available again.
        let had_drained_members = flow.view().membership().has_drained_members();
        let goes_on =
            done.has_cures() || had_drained_members || (removes && flow.run.inventory.firewall().is_some());
        if !flow.is_well() || done.is_empty() || (done.problems.is_empty() && !goes_on) {
            return Some(last_hooks);
        }
        // Some steps could not be planned before. For example, skep cannot see what a stopped engine has until it runs.
        flow.look_again().await;
        if done.has_cures() {
            settle::await_members(flow).await;
        }
        plan = settle::plan_at_rest(flow).await;
        if plan.is_empty() || plan.phases == done.phases || (plan.problems == done.problems && !goes_on) {
            return Some(last_hooks);
        }
    }
}

/// Whether a change of the inventory stays unwritten, because the user has not agreed to it. An empty plan asks no
/// question, and the plan for a host that skep cannot read is empty.
fn keeps_inventory(connections: Connections<'_>, plan: &Plan) -> bool {
    let Connections { run, fleet, .. } = connections;
    let is_unread = connections.view().chosen().any(|node| !fleet.hosts.contains_key(&node.name));
    let keeps = run.edit.is_some() && plan.is_empty() && is_unread && !run.common.yes;
    if keeps {
        let file = run.common.inventory.display();
        run.note(&format!(
            "{file} is not changed; with `--yes`, skep changes it for hosts that it cannot read too"
        ));
    }
    keeps
}

/// Verifies the changes. If the swarm is whole, installs plugins, deploys stacks and installs `skep serve`.
async fn complete(flow: &mut Workflow<'_>, stacks: &Stacks) {
    let is_whole = settle::verify(flow, differences).await;
    flow.run.remember(&flow.fleet, flow.run.inventory, flow.run.file.as_ref()).await;
    // A manager that is still off must not keep all services of a restored swarm down.
    if !flow.is_well() || !(is_whole || restoring::is_due(flow.connections())) {
        return;
    }
    if !set_up_services(flow, stacks).await {
        flow.code = Some(exit::FAILED);
    }
    if !is_whole || flow.run.common.is_declined() {
        return;
    }
    if flow.is_well() && !Box::pin(first_tasks::await_all(flow.connections())).await {
        flow.code = Some(exit::FAILED);
    }
    volume::standby::prepare_after(flow).await;
    // If no host has changed, the deployment of the stacks notes this without a request of its own.
    if flow.run.choices.limit.is_none() && !flow.accounts.is_empty() {
        stack::served::note_hosts(flow.connections()).await;
    }
    // A stack that fails must not keep its fix from arriving.
    let code = flow.code.take();
    flow.code =
        if flow.run.stop.is_asked() || serve_setup::set_up(flow).await { code } else { Some(exit::FAILED) };
    // An address may be that of `skep serve`.
    if flow.code.is_none() && !floating::await_holders(flow).await {
        flow.code = Some(exit::FAILED);
    }
}

/// Pins services to their data, installs plugins and deploys stacks. Returns whether all that is done.
async fn set_up_services(flow: &mut Workflow<'_>, stacks: &Stacks) -> bool {
    let ends_restore = restoring::is_due(flow.connections());
    if ends_restore && !Box::pin(restoring::correct_labels(flow)).await {
        return false;
    }
    let is_deployed = volume::follow_restored(flow).await
        && plugins::set_up(flow, stacks).await
        && stacks.deploy(flow).await
        && volume::pin_others(flow).await;
    if is_deployed && ends_restore {
        return Box::pin(restoring::release(flow, stacks)).await;
    }
    is_deployed
}

/// Runs the hooks that have waited for plugins, stacks and `serve`. As in any plan, a node that has failed runs none.
async fn run_last_hooks(flow: &mut Workflow<'_>, mut hooks: Vec<Phase<Vec<Step>>>) {
    for phase in &mut hooks {
        phase.steps.retain(|step| match step.node.0 == plan::CONTROLLER {
            true => !apply::any_failed(&flow.accounts),
            false => !flow.has_failed(&step.node),
        });
    }
    let plan = Plan::new(hooks);
    if !plan.is_empty() && !flow.run.stop.is_asked() {
        execute::unasked(flow, plan).await;
    }
}

/// Gives hosts that were copied from one card new IDs and names, if the user asked for it. This comes first, because
/// skep can only plan for hosts that it can distinguish. Returns whether the run continues.
async fn repair_clones(flow: &mut Workflow<'_>, stacks: &Stacks) -> bool {
    let decision = gate::for_hosts(flow.connections(), plan::repairs(&flow.view())).await;
    if decision.plan().is_empty() {
        return true;
    }
    if let Some(dialogue) = flow.run.common.open_dialogue() {
        let restarts = plan::restart_originals(&flow.view(), decision.plan());
        let restarts = gate::for_hosts(flow.connections(), restarts).await;
        let rest = Intention::new("then", Vec::new(), "make the hosts and the swarm as the inventory says");
        let mut later = vec![outlook::steps_and_warnings(restarts.plan().clone()), Part::Intended(rest)];
        later.extend(Box::pin(outlook::after(flow.connections(), stacks, Stage::Hosts)).await);
        dialogue.foresee(later);
    }
    // Only failures of these repairs end the run. If a first login has failed before, the other hosts still continue.
    let Some(plan) = flow.agree(DO_THIS, decision) else { return false };
    if !execute_and_read_again(flow, &plan).await {
        return false;
    }
    let restarts = plan::restart_originals(&flow.view(), &plan);
    if restarts == Plan::default() {
        return true;
    }
    let decision = gate::for_hosts(flow.connections(), restarts).await;
    let Some(restarts) = flow.agree(DO_THIS, decision) else { return false };
    execute_and_read_again(flow, &restarts).await
}

/// Returns whether the run continues.
async fn execute_and_read_again(flow: &mut Workflow<'_>, plan: &Allowed<Plan>) -> bool {
    let goes_on = execute::steps(flow, plan).await && !flow.run.stop.is_asked();
    if goes_on {
        flow.look_again().await;
    }
    goes_on
}

/// What is not as planned. Leaves out nodes that were not reached or failed, because skep has already reported them.
fn differences(flow: &Workflow<'_>) -> Differences {
    let (Workflow { run, fleet, accounts, .. }, view) = (flow, flow.view());
    let left = plan::make(&view);
    // A plan contains hooks whenever it contains other steps. A node does not lack them.
    let undone = left.steps().filter(|(_, step)| !step.action.is_hook()).map(|(phase, step)| {
        let message = format!("{} is not finished, in {phase}: {}", step.node, step.action.describe().title);
        Finding::of(&step.node, message, "run `skep plan` to see all that is left")
    });
    let is_left_out = |node: &NodeName| {
        fleet.unreachable.contains_key(node) || !run.choices.includes(node) || flow.has_failed(node)
    };
    // While nodes are left out, the swarm as a whole cannot be as planned.
    let all_there = fleet.unreachable.is_empty() && run.choices.limit.is_none();
    let is_expected = |finding: &Finding| match finding.nodes.as_slice() {
        [] => !all_there,
        nodes => nodes.iter().all(is_left_out),
    };
    // If a node failed, the swarm cannot be as planned, and the user already knows why.
    let health = if apply::any_failed(accounts) { Vec::new() } else { Health::of(&view).findings(&view) };
    let lasting = left.problems.iter().chain(&left.refusals).cloned();
    // A problem of the plan names the cause, and the other findings about its nodes only the effect.
    let is_explained = |finding: &Finding| {
        let names = |problem: &Finding| finding.nodes.iter().all(|node| problem.nodes.contains(node));
        left.problems
            .iter()
            .any(|problem| names(problem) && problem.nodes.is_empty() == finding.nodes.is_empty())
    };
    let health = health.into_iter().filter(|finding| !is_explained(finding));
    let passing = undone.chain(health).filter(|finding| !is_expected(finding));
    let lasting = lasting.chain(plan::passwords_owed(&view));
    Differences { lasting: lasting.collect(), passing: passing.collect(), aside: open_hosts::findings(&view) }
}
