//! Lets the swarm remember the machines that were given up, and looks whether one is on again.

use std::sync::Arc;

use futures_util::future::join_all;
use jiff::Timestamp;
use skep_agent::host::Fault;
use skep_exec::apply;
use skep_exec::fleet::{self, HostSession, Missed};
use skep_inventory::model::Node;
use skep_plan::cluster::{Finding, Host, Obstacle, membership};
use skep_plan::old_machines::{self, LABEL, Machine, Machines};

use super::connections::Connections;
use super::loss;
use super::read_hosts::GLANCE;
use crate::run::{Fleet, Run};

const CHECK: &str = "whether an old machine boots again";

/// The machine of a node that is given up now, and may still do its work when it boots.
pub(crate) async fn left_behind(connections: Connections<'_>, node: &Node) -> Machine {
    let host_keys = skep_exec::host_keys::known(node).await;
    Machine { host_keys, ..Machine::of(&connections.view(), node, Timestamp::now()) }
}

/// Adds machines to the list of the swarm. Does nothing while that has no leader.
pub(crate) async fn remember(connections: Connections<'_>, machines: &[Machine]) {
    change(connections, |known| {
        known.retain(|old| machines.iter().all(|new| new.address != old.address));
        known.extend_from_slice(machines);
    })
    .await;
}

/// Takes the machines at the addresses of these nodes off the list of the swarm.
pub(crate) async fn forget(connections: Connections<'_>, nodes: &[Node]) {
    change(connections, |known| known.retain(|old| nodes.iter().all(|node| !old.is_at(node)))).await;
}

/// Remembers the old machine of a node that has got a new one.
pub(crate) async fn remember_replaced(connections: Connections<'_>) {
    let run = connections.run;
    let Some(before) = run.file.before.filter(|_| run.policy.has_new_machine) else { return };
    let is_replaced = |old: &&Node| run.inventory.nodes.iter().all(|new| new.address != old.address);
    let machines = before.nodes.iter().filter(is_replaced).map(|node| left_behind(connections, node));
    remember(connections, &join_all(machines).await).await;
}

/// Sends no request if the list stays the same.
pub(crate) async fn change(connections: Connections<'_>, edit: impl FnOnce(&mut Vec<Machine>)) {
    let view = connections.view();
    let Some(mut known) = connections.run.unread.note(CHECK, Machines::stored(&view)) else { return };
    let before = known.machines.clone();
    edit(&mut known.machines);
    if known.machines != before
        && let Some(swarm) = membership::ours(&view)
    {
        let labelled = apply::label_swarm(&connections.fleet.sessions, &swarm, LABEL, &known.text()).await;
        connections.run.unread.note(CHECK, labelled);
    }
}

/// What those machines do that are on again, after a loss that is not finished.
pub(crate) async fn findings(run: &Run<'_>, fleet: &Fleet) -> Vec<Finding> {
    let view = &run.view(fleet);
    let known = run.unread.note(CHECK, Machines::of(view)).unwrap_or_default().machines;
    let watched =
        known.iter().filter(|machine| machine.is_watched(Timestamp::now()) && !machine.is_rival(view));
    let look = async |machine: &Machine| match read(run, machine.as_untrusted_node(run.inventory)).await? {
        Ok(host) => machine.finding(&host),
        Err(fault) => Some(machine.unread(&fault)),
    };
    let loss = loss::unfinished(run.common, view).map_err(|failure| failure.text());
    let unfinished = run.unread.note("whether a loss is finished", loss).and_then(|loss| loss.finding());
    unfinished.into_iter().chain(join_all(watched.map(look)).await.into_iter().flatten()).collect()
}

/// None if it is off. Another device may have its address by now, so a host with an unknown key counts as off too.
async fn read(run: &Run<'_>, node: Node) -> Option<Result<Host, Fault>> {
    // The time that the other hosts have taken shows how slow the network is.
    let limit = (run.begun.elapsed() / 2).clamp(GLANCE, fleet::SILENCE);
    if fleet::is_silent(&node, limit).await {
        return None;
    }
    let options = fleet::Options {
        accept_new_host_keys: false,
        ask: None,
        ask_secret: None,
        keyring: Default::default(),
        retry_for: Default::default(),
        ..run.fleet_options()
    };
    let read = async |_: &Node, session: Result<HostSession, Missed>| match session {
        Ok(session) => Some(survey(session).await),
        Err(Missed { obstacle: None | Some(Obstacle::HostKey), .. }) => None,
        Err(Missed { no_session, .. }) => Some(Err(no_session.into())),
    };
    fleet::connect_all(&[node], &options, Arc::new(|_| ()), read).await.ok()?.pop()?
}

async fn survey(session: HostSession) -> Result<Host, Fault> {
    let fleet::Survey { facts, observed, clock_offset_ms, .. } =
        session.survey_usage(old_machines::keys().into()).await?;
    Ok(Host { facts, observed, clock_offset_ms })
}
