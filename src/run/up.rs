//! `skep up`: changes the hosts until they are as the inventory says.

use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use crate::apply::{self, Accounts, ExecuteOptions};
use crate::cluster::health::Health;
use crate::cluster::membership::{self};
use crate::cluster::{Choices, Finding};
use crate::event::Command;
use crate::event::Event;
use crate::inventory::model::{NodeName, RebootPolicy};
use crate::plan::swarm::interruption;
use crate::plan::{self, Phase, Plan};
use crate::rules::nfs;
use crate::run::end::End;
use crate::run::failure::Failure;
use crate::run::inputs::WholeInventory;
use crate::run::inventory_change::InventoryChange;
use crate::run::options::Common;
use crate::run::stack::{self, Stacks};
use crate::run::{Observation, Run, ask, backup, exit, first_login, joined, managers, plugins};

/// How long the swarm may take to notice changes.
const SETTLE: Duration = Duration::from_secs(60);

/// How long skep waits for a swarm to settle before it makes a plan. Managers elect a leader within seconds, and a new
/// leader hears from each node at its next heartbeat, five seconds later at most. An engine that has just started may
/// need longer to answer.
const COME_TO_REST: Duration = Duration::from_secs(45);

/// Does everything: connects, observes, plans, asks, applies and verifies. `edit` is written when the changes begin.
pub(crate) async fn bring_up(
    common: &Common,
    inventory: &WholeInventory,
    choices: Choices,
    edit: Option<&InventoryChange<'_>>,
) -> Result<u8, Failure> {
    let stacks = stack::read_wanted(common, inventory)?;
    let command = edit.map_or(Command::Up, |edit| edit.command.clone());
    if let Some(code) = managers::refuse(common, inventory, &choices, command.clone(), true)? {
        return Ok(code);
    }
    let mut run = Run { edit, ..Run::begin(common, inventory, choices, command, true)? };
    let mut observation = run.observe(true).await?;
    let code = carry_out(&mut run, &mut observation, &stacks).await;
    run.leave(&observation.sessions).await;
    Ok(code)
}

/// Asks whether to reboot nodes that need it, if the inventory says so. This comes before the plan, which depends on
/// the answer.
fn may_reboot(run: &Run<'_>, observation: &Observation) -> bool {
    if observation.busy || run.choices.reboot || run.inventory.boot.reboot != RebootPolicy::Ask {
        return false;
    }
    let due: Vec<_> = plan::reboots_due(&run.view(observation)).into_keys().map(|node| node.0).collect();
    !due.is_empty() && ask::reboots(run, &due)
}

/// Plans, asks, applies and verifies, while the run holds the run locks.
async fn carry_out(run: &mut Run<'_>, observation: &mut Observation, stacks: &Stacks) -> u8 {
    let mut accounts = Accounts::new();
    if observation.busy {
        return finish(run, observation, &accounts, &[], Some(exit::REFUSED));
    }
    match first_login::take_in(run, observation).await {
        Ok(taken_in) => {
            // First logins take minutes. The other hosts may have changed in that time.
            if !taken_in.is_empty() {
                run.look_again(observation).await;
            }
            apply::add(&mut accounts, taken_in);
        }
        Err(code) => return finish(run, observation, &accounts, &[], Some(code)),
    }
    if let ControlFlow::Break(code) = repair_clones(run, observation, &mut accounts).await {
        return finish(run, observation, &accounts, &[], code);
    }
    run.choices.reboot |= may_reboot(run, observation);
    let mut next = Some(plan_at_rest(run, observation).await);
    let mut last_hooks = Vec::new();
    while let Some(mut plan) = next {
        name_interrupted(run, observation, &mut plan).await;
        (run.sink)(Event::Planned { plan: plan.clone() });
        if !plan.refusals.is_empty() {
            return finish(run, observation, &accounts, &[], Some(exit::REFUSED));
        }
        if run.stop.is_asked() || (!plan.is_empty() && !ask::go_ahead(run, "Do this?")) {
            return finish(run, observation, &accounts, &[], Some(exit::FAILED));
        }
        if let Err(code) = run.write_edit() {
            return finish(run, observation, &accounts, &[], Some(code));
        }
        if !stacks.is_empty() || !run.inventory.plugins.is_empty() {
            last_hooks.extend(plan.take_last_hooks());
        }
        apply::add(&mut accounts, execute(run, &plan, observation).await);
        observation.joined.extend(joined::newcomers(&plan));
        next = follow_up(run, &plan, &accounts, observation).await;
    }
    let findings = verify(run, &accounts, observation, differences).await;
    run.remember(observation, run.inventory, run.file.as_ref()).await;
    let whole = findings.is_empty() && !apply::any_failed(&accounts) && !run.stop.is_asked();
    if whole && let Some(swarm) = membership::ours(&run.view(observation)) {
        backup::notes::end_restore(&swarm);
    }
    let code = match whole {
        true => match plugins::set_up(run, observation, &mut accounts).await {
            None => stacks.deploy(run, observation).await,
            code => code,
        },
        false => None,
    };
    run_last_hooks(run, observation, last_hooks, &mut accounts).await;
    finish(run, observation, &accounts, &findings, code)
}

/// Runs the hooks that have waited for plugins and stacks. As in any plan, a node that has failed runs none.
async fn run_last_hooks(
    run: &Run<'_>,
    observation: &Observation,
    mut hooks: Vec<Phase>,
    accounts: &mut Accounts,
) {
    for phase in &mut hooks {
        phase.steps.retain(|step| match step.node.0 == plan::CONTROLLER {
            true => !apply::any_failed(accounts),
            false => accounts.get(&step.node).is_none_or(|account| account.fault.is_none()),
        });
    }
    hooks.retain(|phase| !phase.steps.is_empty());
    if !hooks.is_empty() && !run.stop.is_asked() {
        let plan = Plan::new(hooks);
        (run.sink)(Event::Planned { plan: plan.clone() });
        apply::add(accounts, execute(run, &plan, observation).await);
    }
}

/// Gives hosts that were copied from one card new IDs and names, if the user asked for it. This comes first, because
/// skep can only plan for hosts that it can distinguish.
///
/// Returns `Break` if the run has to end here, with the exit code unless that follows from the summary.
async fn repair_clones(
    run: &Run<'_>,
    observation: &mut Observation,
    accounts: &mut Accounts,
) -> ControlFlow<Option<u8>> {
    let plan = plan::repairs(&run.view(observation));
    if plan.is_empty() {
        return ControlFlow::Continue(());
    }
    (run.sink)(Event::Planned { plan: plan.clone() });
    if !plan.refusals.is_empty() {
        return ControlFlow::Break(Some(exit::REFUSED));
    }
    if run.stop.is_asked() || !ask::go_ahead(run, "Do this first?") {
        return ControlFlow::Break(Some(exit::FAILED));
    }
    let repaired = execute(run, &plan, observation).await;
    // Only failures of these repairs end the run. If a first login has failed before, the other hosts still continue.
    let over = apply::any_failed(&repaired) || run.stop.is_asked();
    apply::add(accounts, repaired);
    if over {
        return ControlFlow::Break(None);
    }
    run.look_again(observation).await;
    ControlFlow::Continue(())
}

/// Executes a plan.
pub(crate) async fn execute(run: &Run<'_>, plan: &Plan, observation: &Observation) -> Accounts {
    let view = run.view(observation);
    let means = ExecuteOptions {
        sessions: &observation.sessions,
        swarm: membership::ours(&view),
        managers: membership::managers(&view),
        inventory: run.inventory,
        run: run.id(),
        forks: usize::from(run.common.forks),
        sink: &run.sink,
        stop: &run.stop,
    };
    apply::execute(plan, means).await
}

/// Plans what could not be planned before. For example, skep cannot see what a stopped engine has until it runs.
async fn follow_up(
    run: &Run<'_>,
    done: &Plan,
    accounts: &Accounts,
    observation: &mut Observation,
) -> Option<Plan> {
    let over = apply::any_failed(accounts) || run.stop.is_asked();
    if over || done.is_empty() || done.problems.is_empty() {
        return None;
    }
    run.look_again(observation).await;
    let plan = plan_at_rest(run, observation).await;
    (!plan.is_empty() && plan.problems != done.problems).then_some(plan)
}

/// Adds warnings that name the services that a plan interrupts. Asks for the services only if the plan drains a node.
pub(crate) async fn name_interrupted(run: &Run<'_>, observation: &Observation, plan: &mut Plan) {
    if interruption::drained(plan).is_empty() {
        return;
    }
    if let Some(manager) = run.view(observation).manager() {
        let services = apply::services(&observation.sessions, &manager).await;
        plan.warnings.extend(interruption::warnings(plan, &services));
    }
}

/// Makes a plan from the observed state. If there are problems while the swarm has not settled, for example after a run
/// that was killed, this reads the state again for a while.
async fn plan_at_rest(run: &Run<'_>, observation: &mut Observation) -> Plan {
    let deadline = Instant::now() + COME_TO_REST;
    let mut reported = false;
    loop {
        let view = run.view(observation);
        let (plan, membership) = (plan::make(&view), view.membership());
        // While a role is changing, it looks like a role whose change has failed.
        if plan.problems.is_empty() && plan.refusals.is_empty() && !membership.is_unsettled() {
            return plan;
        }
        let unsettled_nodes = membership.unsettled_nodes();
        let is_hopeless = membership.lost_state(&view).is_some();
        if unsettled_nodes.is_empty() || is_hopeless || run.stop.is_asked() || Instant::now() > deadline {
            return plan;
        }
        for node in unsettled_nodes.into_iter().filter(|_| !reported) {
            (run.sink)(Event::Retrying { node, cause: "its swarm has not settled yet".to_owned() });
        }
        reported = true;
        tokio::time::sleep(Duration::from_secs(1)).await;
        run.look_again(observation).await;
    }
}

pub(crate) fn finish(
    run: &Run<'_>,
    observation: &Observation,
    accounts: &Accounts,
    findings: &[Finding],
    code: Option<u8>,
) -> u8 {
    run.finish(&End { unreachable: &observation.unreachable, accounts, findings, code })
}

/// Reads the state again after changes, until the swarm has settled. Returns what is still not as planned.
pub(crate) async fn verify(
    run: &Run<'_>,
    accounts: &Accounts,
    observation: &mut Observation,
    differences: impl Fn(&Run<'_>, &Accounts, &Observation) -> Differences,
) -> Vec<Finding> {
    if run.stop.is_asked() {
        return Vec::new();
    }
    let changed = !accounts.is_empty();
    let deadline = Instant::now() + if changed { SETTLE } else { COME_TO_REST };
    let mut pause = Duration::from_millis(250);
    let mut look_again = changed;
    let mut findings = loop {
        if look_again {
            run.look_again(observation).await;
        }
        let differences = differences(run, accounts, observation);
        let view = run.view(observation);
        let membership = view.membership();
        // Managers need a while to notice hosts that have just booted, even if this run did not reboot them.
        look_again =
            (changed || !membership.unsettled_nodes().is_empty()) && membership.lost_state(&view).is_none();
        if differences.passing.is_empty() || !look_again || Instant::now() + pause > deadline {
            break differences;
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(Duration::from_secs(4));
    };
    findings.passing.extend(joined::findings(run, observation).await);
    findings.passing.extend(stale_mounts(run, observation));
    // The plan has already shown what cannot be done, and the summary will show which nodes failed.
    let all_well = !apply::any_failed(accounts) && findings.lasting.is_empty();
    if all_well || !findings.passing.is_empty() {
        (run.sink)(Event::Verified { findings: findings.passing.clone() });
    }
    [findings.lasting, findings.passing].concat()
}

/// Finds containers that still use an earlier state of a share.
fn stale_mounts(run: &Run<'_>, observation: &Observation) -> Vec<Finding> {
    let seen = run.inventory.nodes.iter().filter(|node| run.choices.includes(&node.name));
    let seen = seen.filter_map(|node| Some((node, observation.hosts.get(&node.name)?)));
    seen.flat_map(|(node, host)| plan::shares::judge(run.inventory, node, host, nfs::stale_mounts)).collect()
}

/// What is not as planned.
pub(crate) struct Differences {
    /// Problems that waiting does not fix.
    pub(crate) lasting: Vec<Finding>,
    /// Problems that may pass while the swarm settles.
    pub(crate) passing: Vec<Finding>,
}

/// What is not as planned. Leaves out nodes that were not reached or failed, because skep has already reported them.
fn differences(run: &Run<'_>, accounts: &Accounts, observation: &Observation) -> Differences {
    let view = run.view(observation);
    let left = plan::make(&view);
    // A plan contains hooks whenever it contains other steps. A node does not lack them.
    let undone = left.steps().filter(|(_, step)| !step.action.is_hook()).map(|(phase, step)| {
        Finding::of(
            &step.node,
            format!("{} is not finished, in {phase}: {}", step.node, step.action.describe().title),
            "run `skep plan` to see all that is left",
        )
    });
    let is_left_out = |node: &NodeName| {
        observation.unreachable.contains_key(node)
            || !run.choices.includes(node)
            || accounts.get(node).is_some_and(|account| account.fault.is_some())
    };
    // While nodes are left out, the swarm as a whole cannot be as planned.
    let all_there = observation.unreachable.is_empty() && run.choices.limit.is_none();
    let is_expected = |finding: &Finding| match finding.nodes.as_slice() {
        [] => !all_there,
        nodes => nodes.iter().all(is_left_out),
    };
    // If a node failed, the swarm cannot be as planned, and the user already knows why.
    let health = if apply::any_failed(accounts) { Vec::new() } else { Health::of(&view).findings(&view) };
    let lasting = left.problems.iter().chain(&left.refusals).cloned();
    let passing =
        undone.chain(health).filter(|finding| !is_expected(finding) && !left.problems.contains(finding));
    let lasting = lasting.chain(plan::passwords_owed(&view));
    Differences { lasting: lasting.collect(), passing: passing.collect() }
}
