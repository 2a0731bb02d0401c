//! The commands for a stack with `compose_on`.

pub(crate) mod commands;
pub(super) mod deploy;
pub(crate) mod images;
pub(crate) mod rollback;
pub(crate) mod saved;
pub(crate) mod select;
mod shares;
pub(crate) mod target;
pub(crate) mod work;

use std::time::Duration;

use skep_agent::host::Fault;
use skep_docker::SwarmSnapshot;
use skep_exec::apply::project::{Compose, ProjectExecutor};
use skep_exec::apply::stack::{Manager, Waiting};
use skep_exec::fleet::HostSession;
use skep_gate::Allowed;
use skep_gate::project::{OnNode, ProjectChange};
use skep_inventory::model::NodeName;
use skep_stack::compose;

use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;

/// Does `work` on the node of a project.
pub(crate) async fn on_node<T>(
    connections: Connections<'_>,
    node: &NodeName,
    work: impl AsyncFn(&HostSession) -> Result<T, Fault>,
) -> Result<T, Failure> {
    let reached = async |session: &HostSession| Ok(Box::pin(work(session)).await);
    match Box::pin(connections.on_nodes(|own| own == node, reached)).await.pop() {
        Some((_, Ok(done))) => Ok(done?),
        Some((_, Err(fault))) => Err(Failure::unreachable(&fault).help("see `skep status`")),
        None => Err(Failure::usage(format!("the inventory has no node {node}"))),
    }
}

/// What a node has of a project.
async fn read(connections: Connections<'_>, node: &NodeName, name: &str) -> Result<OnNode, Failure> {
    on_node(connections, node, async |session| Compose::new(session, name).read(&[]).await).await
}

/// Does `work` with the executor of a change on this node.
async fn with_executor<T>(
    connections: Connections<'_>,
    node: &NodeName,
    change: &Allowed<ProjectChange>,
    limit: Duration,
    work: impl AsyncFn(ProjectExecutor<'_>) -> Result<T, Fault>,
) -> Result<T, Failure> {
    let run = connections.run;
    let waiting = Waiting { limit, sink: &run.sink, stop: &run.stop };
    let start = async |session: &HostSession| {
        work(ProjectExecutor::new(session, change, waiting, run.inventory)).await
    };
    on_node(connections, node, start).await
}

/// After a switch into the swarm, the stack is not a project any more.
pub(super) async fn forget(
    connections: Connections<'_>,
    manager: &Manager,
    swarm: &SwarmSnapshot,
    stack: &str,
) -> Result<(), Failure> {
    for member in compose::members(stack, swarm) {
        on_node(connections, &member.name().into(), async |session| {
            Compose::new(session, stack).forget().await
        })
        .await?;
        manager.label_project(member, stack, None).await?;
    }
    Ok(())
}
