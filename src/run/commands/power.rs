//! `skep shutdown` and `skep start`.

use std::time::Duration;

use skep_base::words::list;
use skep_event::Command;
use skep_exec::apply::stack::START_LIMIT;
use skep_plan::cluster::waits;
use skep_plan::plan::shutdown;
use skep_stack::health::Assessment;
use skep_stack::health::Condition;
use skep_wait::Wait;

use crate::run::exit::Halt;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::stack::spread;
use crate::run::stages::floating;
use crate::run::swarm_lock::unlock_managers;
use crate::run::workflow::Workflow;
use crate::run::{execute, settle};

/// Stops all services, then switches all nodes off.
pub(crate) async fn shut_down(common: &Common) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::Shutdown, &[]).await?;
    if flow.fleet.hosts.is_empty() {
        return Ok(flow.end_for_all().await);
    }
    let is_done = execute::if_agreed(&mut flow, "Switch them off?", shutdown::shutdown).await;
    let code = flow.end().await;
    if is_done {
        common.printer().note("once the nodes have power again, `skep start` starts the services");
    }
    Ok(code)
}

/// Waits for the nodes to boot, unlocks managers, and starts the services again.
pub(crate) async fn start(common: &Common) -> Result<u8, Failure> {
    let common = &common.with_one_plan();
    let inventory = load_without_files(common)?;
    let mut flow = Workflow::begin(common, &inventory, Command::Start, &[]).await?;

    // The first nodes were read while the others booted.
    flow.look_again().await;
    unlock_managers(flow.connections()).await?;
    settle::await_leader(&mut flow).await;
    let is_started = execute::if_agreed(&mut flow, "Start the services?", shutdown::start).await;
    if is_started
        && !flow.accounts.is_empty()
        && let Some(manager) = flow.manager()
        && !spread::after_start(flow.connections(), &manager).await?
    {
        flow.halt = Some(Halt::Failed);
    }
    // Tasks that belong on a node that is off cannot start, and the exit code says that a node is off.
    let is_whole = flow.fleet.unreachable.is_empty();
    if is_started
        && !((!is_whole || await_services(flow.connections()).await?)
            && floating::await_carriers(&mut flow).await)
    {
        flow.halt = Some(Halt::Failed);
    }
    Ok(flow.end_for_all().await)
}

/// Waits until all services run, and names those that do not. Returns whether they run.
async fn await_services(connections: Connections<'_>) -> Result<bool, Failure> {
    let Some(manager) = connections.manager() else { return Ok(false) };
    let mut wait = Wait::new("all services", START_LIMIT).every(Duration::from_secs(1)).shown_by_caller();
    let mut named = Vec::new();
    loop {
        let mut missing = Assessment::of_all(&manager.task_snapshot().await?);
        missing.retain(|one| !one.is_scheduled());
        missing.retain(|one| !one.health.is_well());
        // A task may fail until its database runs.
        let starts = missing.iter().any(|one| one.health.condition == Condition::Starting);
        wait.set_limit(if starts { START_LIMIT } else { waits::NOTICE });
        if missing.is_empty() || connections.run.stop.is_asked() || !wait.goes_on().await {
            for one in &missing {
                connections.run.print_error(&one.finding_with(one.health.summary()));
            }
            return Ok(missing.is_empty());
        }
        let names = Vec::from_iter(missing.into_iter().map(|one| one.health.service));
        if names != named {
            wait.set_condition(list(&names));
            connections.run.note(&wait.to_string());
            named = names;
        }
    }
}
