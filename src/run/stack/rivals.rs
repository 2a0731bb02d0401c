//! Watches the old containers during a switch. A unit of systemd around `docker compose up` starts them again.

use std::time::Duration;

use skep_docker::Container;
use skep_gate::switch::OldContainer;
use tokio::time::sleep;

use super::switch::{is, on_nodes};
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;

/// How long they must stay stopped before a service starts. With its default delay, such a unit needs up to 3 s.
const QUIET: Duration = Duration::from_secs(4);

const PAUSE: Duration = Duration::from_millis(500);

/// Starts the services, and gives up as soon as an old container runs again.
pub(super) async fn while_stopped<T>(
    connections: Connections<'_>,
    containers: &[OldContainer],
    start: impl Future<Output = T>,
) -> Result<T, Failure> {
    sleep(QUIET).await;
    check(connections, containers).await?;
    let started = tokio::select! {
        started = start => started,
        rival = await_rival(connections, containers) => return Err(runs_again(rival)),
    };
    check(connections, containers).await?;
    Ok(started)
}

async fn check(connections: Connections<'_>, containers: &[OldContainer]) -> Result<(), Failure> {
    first_rival(connections, containers).await?.map_or(Ok(()), |rival| Err(runs_again(rival)))
}

/// One request that fails is no reason to end a deployment. The check at its end needs an answer.
async fn await_rival<'c>(connections: Connections<'_>, containers: &'c [OldContainer]) -> &'c OldContainer {
    loop {
        sleep(PAUSE).await;
        if let Ok(Some(rival)) = first_rival(connections, containers).await {
            return rival;
        }
    }
}

async fn first_rival<'c>(
    connections: Connections<'_>,
    containers: &'c [OldContainer],
) -> Result<Option<&'c OldContainer>, Failure> {
    let lists = on_nodes(connections, containers, async |_, api| api.all_containers().await).await?;
    Ok(containers.iter().find(|old| is(&lists[&old.node], old, Container::is_alive)))
}

fn runs_again(OldContainer { name, node, .. }: &OldContainer) -> Failure {
    Failure::failed(format!("something on {node} has started {name} again, and it must not run beside its service")).help(format!(
        "on {node}, `grep -rlE 'docker.(compose|run|start)' /etc/systemd/system /etc/cron* /var/spool/cron` lists the suspects; \
         disable that unit or job, and start {name} by hand"
    ))
}
