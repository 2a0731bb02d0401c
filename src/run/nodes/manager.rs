//! Connects to a manager of the swarm. The first one that answers is enough.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use skep_agent::host::Fault;
use skep_docker::{Settings, SwarmSnapshot};
use skep_event::{Event, Sink};
use skep_exec::apply::stack::Manager;
use skep_exec::fleet::{self, HostSession};
use skep_inventory::model::Node;
use skep_plan::cluster::REVISIONS_LABEL;
use skep_plan::cluster::revisions::Revisions;

use crate::run::failure::Failure;
use crate::run::{Fleet, Run};

/// How long a manager may take before the next one is tried as well.
const HEAD_START: Duration = Duration::from_secs(2);

/// Connects to a manager, and reads what the swarm has. The session must live as long as the manager is needed.
pub(crate) async fn connect(run: &Run<'_>) -> Result<(HostSession, Manager, SwarmSnapshot), Failure> {
    let mut managers = Vec::from_iter(run.inventory.managers());
    // Any manager may answer, but those of `--limit` are asked first.
    managers.sort_by_key(|node| !run.choices.includes(&node.name));
    let in_turn = |(node, place)| tokio::time::sleep(HEAD_START * place).then(move |()| one(run, node));
    let mut tries: FuturesUnordered<_> = managers.into_iter().zip(0_u32..).map(in_turn).collect();
    let mut faults: Vec<Fault> = Vec::new();
    while let Some(tried) = run.unless_stopped(tries.next()).await.ok_or_else(Failure::stopped)? {
        match tried {
            Ok(found) => return Ok(found),
            Err(fault) => faults.push(fault),
        }
    }
    let failure = match faults.first() {
        Some(fault) => Failure::unreachable(format!("no manager can be asked: {fault}")),
        None => Failure::usage("the inventory names no manager"),
    };
    let help = faults.first().and_then(|fault| fault.help.as_deref());
    let general = "`skep status` shows the swarm; `skep up` makes it";
    Err(failure.help(help.map_or(general.to_owned(), |help| format!("{help}. {general}"))))
}

/// [`connect`] for a command that changes or enters something. Fails if the user's inventory is an old one.
pub(crate) async fn connect_to_act(run: &Run<'_>) -> Result<(HostSession, Manager, SwarmSnapshot), Failure> {
    let (session, manager, swarm) = connect(run).await?;
    refuse_old_inventory(run, &manager).await?;
    Ok((session, manager, swarm))
}

/// Fails if the user's inventory is older than the one that this manager's swarm follows.
pub(crate) async fn refuse_old_inventory(run: &Run<'_>, manager: &Manager) -> Result<(), Failure> {
    let swarm = Settings::of(&manager.api().get("read the swarm", "/swarm").await?);
    run.refuse_old_inventory(&Revisions::read(swarm.labels().get(REVISIONS_LABEL)))
}

/// The manager that answers for the swarm, of those that a run has reached.
pub(crate) fn of(run: &Run<'_>, fleet: &Fleet) -> Option<Manager> {
    if run.reading.ignores_tasks {
        return None;
    }
    fleet.sessions.get(&run.view(fleet).manager()?).map(Manager::new)
}

/// Connects to one node.
pub(crate) async fn session(run: &Run<'_>, node: &Node) -> Result<HostSession, Fault> {
    // The events of this connection are not shown, because it does not matter if one manager does not answer.
    let shown = Arc::clone(&run.sink);
    let sink: Sink = Arc::new(move |event| {
        if matches!(event, Event::Pushing { .. }) {
            shown(event)
        }
    });
    let nodes = std::slice::from_ref(node);
    let sessions =
        fleet::connect_each(nodes, &run.fleet_options(), sink, |_, session| async { session }).await;
    let mut sessions = sessions.map_err(|error| Fault::new(&node.name, error.to_string()))?;
    Ok(sessions.pop().ok_or_else(|| Fault::new(&node.name, "it was not tried"))??)
}

async fn one(run: &Run<'_>, node: &Node) -> Result<(HostSession, Manager, SwarmSnapshot), Fault> {
    let session = session(run, node).await?;
    let manager = Manager::new(&session);
    let observed = manager.snapshot().await.map_err(|error| Fault::new(&node.name, error))?;
    Ok((session, manager, observed))
}
