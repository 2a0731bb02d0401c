//! `skep shutdown` and `skep start`.

use std::time::{Duration, Instant};

use skep_base::words::list;
use skep_event::Command;
use skep_exec::apply::stack::START_LIMIT;
use skep_plan::cluster::quorum::quorum;
use skep_plan::cluster::{Finding, waits};
use skep_plan::plan::shutdown;
use skep_stack::health::{Condition, ServiceHealth};
use skep_view::report;

use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::manager;
use crate::run::options::Common;
use crate::run::stack::spread;
use crate::run::swarm_keys::unlock_managers;
use crate::run::workflow::Workflow;
use crate::run::{exit, floating};

/// How long boards may take to boot after a power cut, unless the user names a time.
const BOOT: Duration = Duration::from_secs(180);

/// How long skep waits for the last nodes, once most managers are there.
const LATE: Duration = Duration::from_secs(20);

/// Stops all services, then switches all nodes off.
pub(crate) async fn shut_down(common: &Common) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::Shutdown, &[]).await?;
    let is_done = flow.make("Switch them off?", shutdown::shutdown).await;
    let code = flow.end().await;
    if is_done {
        common.printer().note("once the nodes have power again, `skep start` starts the services");
    }
    Ok(code)
}

/// Waits for the nodes to boot, unlocks managers, and starts the services again.
pub(crate) async fn start(common: &Common) -> Result<u8, Failure> {
    let has_own_limit = common.wait.is_some();
    let common = &Common { wait: common.wait.or(Some(LATE)), ..common.clone() };
    let inventory = load_without_files(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::Start, &[]).await?;
    if !has_own_limit {
        await_nodes(&mut flow).await?;
    }
    unlock_managers(&flow).await?;
    flow.await_leader().await;
    let is_started = flow.make("Start the services?", shutdown::start).await;
    if is_started
        && !flow.accounts.is_empty()
        && let Some(manager) = manager::of(&flow.run, &flow.observation)
        && !spread::after_start(&flow, &manager).await?
    {
        flow.code = Some(exit::FAILED);
    }
    // Tasks that belong on a node that is off cannot start, and the exit code says that a node is off.
    let is_whole = flow.observation.unreachable.is_empty();
    if is_started
        && !((!is_whole || await_services(&flow).await?) && floating::await_holders(&mut flow).await)
    {
        flow.code = Some(exit::FAILED);
    }
    Ok(flow.end_for_all().await)
}

/// Waits until enough managers answer, and then a little for the other nodes.
async fn await_nodes(flow: &mut Workflow<'_>) -> Result<(), Failure> {
    let (run, observation) = (&flow.run, &mut flow.observation);
    while !observation.unreachable.is_empty()
        && !observation.busy
        && !run.stop.is_asked()
        && run.begun.elapsed() < BOOT
    {
        let there =
            run.inventory.managers().filter(|node| observation.hosts.contains_key(&node.name)).count();
        let begun = Instant::now();
        run.look_for_missing(observation, run.common.connect_timeout, true).await?;
        // A host that refuses the login fails at once, and waiting does not help.
        if there >= quorum(run.inventory.managers().count()) || begun.elapsed() < LATE / 2 {
            break;
        }
    }
    run.look_again(observation).await;
    Ok(())
}

/// Waits until all services run, and names those that do not. Returns whether they run.
async fn await_services(flow: &Workflow<'_>) -> Result<bool, Failure> {
    let Some(manager) = manager::of(&flow.run, &flow.observation) else { return Ok(false) };
    let (begun, mut named) = (Instant::now(), Vec::new());
    loop {
        let mut missing = ServiceHealth::of_all(&manager.running().await?);
        missing.retain(|health| !health.is_well());
        // A task may fail until its database runs.
        let starts = missing.iter().any(|health| health.condition == Condition::Starting);
        if missing.is_empty()
            || flow.run.stop.is_asked()
            || begun.elapsed() > if starts { START_LIMIT } else { waits::NOTICE }
        {
            for health in &missing {
                let finding =
                    Finding::new(&[], format!("{}: {}", health.service, health.summary()), health.help());
                flow.run.note(&report::finding(
                    report::Level::Error,
                    &finding,
                    flow.run.common.printer().stderr(),
                ));
            }
            return Ok(missing.is_empty());
        }
        let names = Vec::from_iter(missing.into_iter().map(|health| health.service));
        if names != named {
            flow.run.note(&format!("waiting for {}", list(&names)));
            named = names;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
