//! Makes sure that a node which does not answer skep no longer works for the others.

use futures_util::future::try_join_all;
use skep_agent::host::Fault;
use skep_base::words::shell_word;
use skep_exec::fleet::HostSession;
use skep_inventory::model::{NodeName, Role};
use skep_inventory::sharing::reached_at;
use skep_plan::checks::member_settings::MemberSettings;
use skep_plan::cluster::quorum::quorum;
use skep_plan::cluster::{Finding, join, waits};
use skep_plan::loss::swarm::{managers_left, still_counted};
use skep_wait::Wait;

use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::settle;
use crate::run::workflow::Workflow;

/// Reads the lost nodes that answer, and waits until the swarm has given the others up.
pub(super) async fn reach(flow: &mut Workflow<'_>) -> Result<(), Failure> {
    let lost = flow.run.policy.given_up.clone();
    let silences = try_join_all(lost.iter().map(|node| flow.run.confirm_loss(node))).await?;
    if silences.contains(&None) {
        flow.run.look_for_missing(&mut flow.fleet, flow.run.common.connect_timeout, true).await?;
    }
    for node in lost.iter().filter(|node| !flow.fleet.hosts.contains_key(node)) {
        flow.fleet.unreachable.entry(node.clone()).or_insert_with(|| Fault::new(node, "it is lost"));
    }
    await_swarm(flow).await;
    Ok(())
}

/// Refuses the run if the other nodes still work with a lost one.
pub(super) async fn await_swarm(flow: &mut Workflow<'_>) {
    let lost = &flow.run.policy.given_up.clone();
    let has_quorum = managers_left(&flow.view(), lost) >= quorum(flow.run.inventory.managers().count());
    settle::await_certainty(flow).await;
    settle::look_until(
        flow,
        Wait::new(format!("the swarm to give {} up", join(lost)), waits::START),
        |flow| {
            let view = flow.view();
            (view.manager().is_some() || !has_quorum) && still_counted(&view, lost).is_empty()
        },
    )
    .await;
    let working = match flow.view().manager() {
        Some(_) => still_counted(&flow.view(), lost),
        None => reached_managers(flow.connections()).await,
    };
    if !working.is_empty() {
        let message = format!(
            "{} does not answer skep, but may still work in the swarm, with newer data than any copy",
            join(&working)
        );
        flow.refuse(Finding::new(&[], message, "bring its SSH login back, or switch it off"));
    }
}

/// Without a leader, only a connection from another node shows that a lost manager still runs.
async fn reached_managers(connections: Connections<'_>) -> Vec<NodeName> {
    let Connections { run, fleet, .. } = connections;
    let port = MemberSettings::of(&connections.view()).control_port();
    let mut reached = Vec::new();
    for node in run
        .nodes(|node| run.policy.given_up.contains(node) && !fleet.hosts.contains_key(node))
        .iter()
        .filter(|node| node.role == Role::Manager)
    {
        let address = shell_word(reached_at(node).trim_matches(['[', ']']));
        let script =
            format!("timeout 2 bash -c ': </dev/tcp/$0/{port}' {address} 2>/dev/null || echo closed");
        let knock = async |session: &HostSession| session.output_of(&script, 64).await;
        let answers = connections.on_nodes(|node| fleet.hosts.contains_key(node), knock).await;
        if answers
            .iter()
            .any(|(_, answer)| !answer.as_ref().is_ok_and(|printed| printed.starts_with(b"closed")))
        {
            reached.push(node.name.clone());
        }
    }
    reached
}
