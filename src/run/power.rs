//! `skep shutdown` and `skep start`.

use std::time::{Duration, Instant};

use crate::cluster::quorum::quorum;
use crate::event::Command;
use crate::plan::shutdown;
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
    if is_started && !floating::await_holders(&mut flow).await {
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
