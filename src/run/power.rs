//! `skep shutdown` and `skep start`.

use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::cluster::quorum::quorum;
use crate::event::Command;
use crate::plan::shutdown;
use crate::run::change::Change;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::stack::spread;
use crate::run::swarm_keys::unlock_managers;

/// How long boards may take to boot after a power cut, unless the user names a time.
const BOOT: Duration = Duration::from_secs(180);

/// How long skep waits for the last nodes, once most managers are there.
const LATE: Duration = Duration::from_secs(20);

/// How long the managers may take to choose a leader.
const ELECTION: Duration = Duration::from_secs(90);

/// Stops all services, then switches all nodes off.
pub(crate) async fn shut_down(common: &Common) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let mut change = Change::begin(common, &inventory, Command::Shutdown, &[]).await?;
    let is_done = change.make("Switch them off?", shutdown::shutdown).await;
    let code = change.end().await;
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
    let mut change = Change::begin(common, &inventory, Command::Start, &[]).await?;
    if !has_own_limit {
        await_nodes(&mut change).await?;
    }
    unlock_managers(&change).await?;
    let deadline = Instant::now() + ELECTION;
    loop {
        let view = change.run.view(&change.observation);
        let membership = view.membership();
        if membership.ours.is_some() || change.run.stop.is_asked() || Instant::now() > deadline {
            break;
        }
        sleep(Duration::from_secs(1)).await;
        change.run.look_again(&mut change.observation).await;
    }
    if change.make("Start the services?", shutdown::start).await && change.has_begun() {
        let via = change.run.view(&change.observation).manager();
        if let Some(session) = via.and_then(|via| change.observation.sessions.get(&via))
            && !spread::after_start(&change.run, session).await?
        {
            return Ok(change.end_with(Some(exit::FAILED)).await);
        }
    }
    Ok(change.end_for_all().await)
}

/// Waits until enough managers answer, and then a little for the other nodes.
async fn await_nodes(change: &mut Change<'_>) -> Result<(), Failure> {
    let (run, observation) = (&change.run, &mut change.observation);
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
