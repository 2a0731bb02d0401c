//! Restarts, removes and lists projects.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_docker::SwarmSnapshot;
use skep_exec::apply::project::Compose;
use skep_exec::apply::stack::Manager;
use skep_exec::fleet::HostSession;
use skep_gate::project::{ProjectChange, ProjectInput, Work};
use skep_gate::{Allowed, Decision, Wish};
use skep_inventory::model::NodeName;
use skep_stack::compose::{self, Note, ProjectHealth};

use super::select::{Selected, Selection};
use super::target::Target;
use super::{read, with_executor};
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::stack::{START_LIMIT, stop};
use crate::run::workflow::{DO_THIS, Workflow};

/// Shows the plan of a restart, asks, and restarts. Returns whether the services run.
pub(crate) async fn restart(
    flow: &Workflow<'_>,
    swarm: &SwarmSnapshot,
    selection: &Selection<'_>,
    limit: Duration,
) -> Result<bool, Failure> {
    let connections = flow.connections();
    let Selected { on_node, deployed, keys } = selection.read(connections).await?;
    if keys.iter().all(|key| deployed.memory.stopped.contains(key)) {
        return Err(stop::is_stopped(&Vec::from_iter(
            keys.iter().map(|key| format!("{}_{key}", selection.name)),
        )));
    }
    let change = ProjectChange::restart(selection.node, &on_node, &deployed, keys);
    let decision = change.decide(&ProjectInput::new(&on_node, swarm, flow.run.inventory));
    flow.run.show_stack(&decision.plan().shown);
    match decision.allowed() {
        Some(change) if flow.confirm("Restart this?") => execute(connections, &change, limit).await,
        _ => Ok(false),
    }
}

/// The same for a stop or a start. The swarm learns of it too, in case the node is lost.
pub(crate) async fn switch(
    flow: &Workflow<'_>,
    (manager, swarm): (&Manager, &SwarmSnapshot),
    selection: &Selection<'_>,
    wish: Wish,
    limit: Duration,
) -> Result<bool, Failure> {
    let connections = flow.connections();
    let Selected { on_node, deployed, keys } = selection.read(connections).await?;
    let change = ProjectChange::switch(selection.node, &on_node, &deployed, keys, wish);
    let mut input = ProjectInput::new(&on_node, swarm, connections.run.inventory);
    let target =
        Target { connections, manager: Some(manager), swarm, name: selection.name, node: selection.node };
    input.catalog = target.catalog(&change.unsure_data(&on_node, &input.layout)).await;
    let decision = change.decide(&input);
    flow.run.show_stack(&decision.plan().shown);
    if change.shown.is_empty() {
        return Ok(true);
    }
    let Some(change) = decision.allowed() else { return Ok(false) };
    if !flow.confirm(DO_THIS) {
        return Ok(false);
    }
    if let Work::Stop(next, _) | Work::Start(next, _) = &change.work {
        for member in compose::members(selection.name, swarm) {
            manager.label_project(member, selection.name, Some(Note::of(next).label())).await?;
        }
    }
    execute(connections, &change, limit).await
}

/// One plan for each node on which skep has deployed this project.
pub(crate) async fn plan_removal(
    connections: Connections<'_>,
    swarm: &SwarmSnapshot,
    name: &str,
) -> Result<Vec<Decision<ProjectChange>>, Failure> {
    let labelled = compose::members(name, swarm).into_iter().map(|member| NodeName::from(member.name()));
    let mut decisions = Vec::new();
    for node in BTreeSet::from_iter(labelled.chain(connections.run.inventory.compose_on(name).cloned())) {
        let has = read(connections, &node, name).await?;
        if has.note.is_some() {
            let input = ProjectInput::new(&has, swarm, connections.run.inventory);
            decisions.push(ProjectChange::remove(name, &node, &has).decide(&input));
        }
    }
    Ok(decisions)
}

/// Executes such a plan.
pub(crate) async fn remove(
    connections: Connections<'_>,
    manager: &Manager,
    swarm: &SwarmSnapshot,
    change: &Allowed<ProjectChange>,
) -> Result<(), Failure> {
    execute(connections, change, START_LIMIT).await?;
    for member in compose::members(&change.shown.stack, swarm)
        .into_iter()
        .filter(|member| member.name() == change.node.0)
    {
        manager.label_project(member, &change.shown.stack, None).await?;
    }
    Ok(())
}

/// Removes a project from a node that is not in the swarm. The user has agreed to its end there.
pub(crate) async fn remove_from(
    connections: Connections<'_>,
    node: &NodeName,
    name: &str,
) -> Result<(), Failure> {
    let has = read(connections, node, name).await?;
    let no_swarm = SwarmSnapshot::default();
    let input = ProjectInput::new(&has, &no_swarm, connections.run.inventory);
    match ProjectChange::remove(name, node, &has).decide(&input).allowed() {
        Some(change) => execute(connections, &change, START_LIMIT).await.map(drop),
        None => Err(Failure::failed(format!("the old containers of {name} must stay on {node}"))),
    }
}

/// How the services of all projects are that the swarm knows.
pub(crate) async fn services(connections: Connections<'_>, swarm: &SwarmSnapshot) -> Vec<ProjectHealth> {
    let notes = BTreeMap::from_iter(
        swarm.members.iter().map(|member| (NodeName::from(member.name()), Note::on_member(member))),
    );
    let judge = async |session: &HostSession| {
        let mut all = Vec::new();
        for labelled in &notes[session.node()] {
            let compose = Compose::new(session, &labelled.name);
            all.extend(compose.list(compose.note().await?.as_ref().unwrap_or(labelled)).await?);
        }
        Ok(all)
    };
    let mut all = Vec::new();
    for (node, judged) in
        Box::pin(connections.on_nodes(|node| notes.get(node).is_some_and(|own| !own.is_empty()), judge)).await
    {
        match judged {
            Ok(services) => all.extend(services),
            Err(_) => all.extend(
                notes[&node]
                    .iter()
                    .flat_map(|note| note.judge_unread(&node, &format!("skep cannot read {node}"))),
            ),
        }
    }
    all
}

async fn execute(
    connections: Connections<'_>,
    change: &Allowed<ProjectChange>,
    limit: Duration,
) -> Result<bool, Failure> {
    with_executor(connections, &change.node, change, limit, async |executor| executor.run().await).await
}
