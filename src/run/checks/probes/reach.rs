//! Asks the agents to carry out the tries.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::future::join_all;
use skep_agent::wire::{Answer, Body};
use skep_audit::Reach;
use skep_audit::reach::trial::{Party, ROUNDS, Trial};
use skep_exec::fleet::HostSession;
use skep_inventory::model::{Node, NodeName};
use skep_inventory::sharing;
use skep_plan::checks::member_settings::{Endpoints, MemberSettings};
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{ClusterView, data_path};
use skep_wait::Wait;
use tokio::time::sleep;

use super::ask::{ask, why};

/// An agent that takes longer has lost its connection.
const TIMEOUT: Duration = Duration::from_secs(15);

/// How long datagrams may take to arrive. The first round needs no such wait, because it waits for connections.
const DATAGRAM_WAIT: Duration = Duration::from_millis(300);

/// How long the engine of a new member may take to start its gossip.
const GOSSIP_TIMEOUT: Duration = Duration::from_secs(5);

/// Tries all ports and packet sizes between the nodes of `view` that have a session. Leaves out nodes if it is unknown
/// at which address the others reach them.
pub(crate) async fn drive(view: &ClusterView<'_>, sessions: &BTreeMap<NodeName, HostSession>) -> Reach {
    let (parties, agents) = parties(view, sessions, |_| true);
    let mut trial = Trial::of(view.inventory, data_path::port(view), parties, token());
    let ((), open_to_strangers) =
        tokio::join!(carry_out(&mut trial, &agents), super::strangers::open_ports(view, sessions));
    Reach { open_to_strangers, ..trial.reach() }
}

/// Tries the ports that the swarm needs between the members that just `joined` and all other members. Waits for engines
/// that have not started their gossip yet.
pub(crate) async fn drive_newcomers(
    view: &ClusterView<'_>,
    sessions: &BTreeMap<NodeName, HostSession>,
    joined: &BTreeSet<NodeName>,
) -> Reach {
    let membership = view.membership();
    let is_member = |name: &NodeName| matches!(membership.standing(name), NodeStanding::Member { .. });
    let (parties, agents) = parties(view, sessions, is_member);
    let port = membership.data_path_port();
    let mut trial = Trial::with_newcomers(view.inventory, port, parties, token(), joined);
    carry_out(&mut trial, &agents).await;
    let mut wait = Wait::new("the gossip of the new members", GOSSIP_TIMEOUT);
    while trial.awaits_gossip(joined) && wait.goes_on().await {
        hear(&mut trial, &agents).await;
    }
    trial.reach()
}

/// The nodes that take part, and their agents.
fn parties<'s>(
    view: &ClusterView<'_>,
    sessions: &'s BTreeMap<NodeName, HostSession>,
    takes_part: impl Fn(&NodeName) -> bool,
) -> (Vec<Party>, Vec<&'s HostSession>) {
    let nodes = view.inventory.nodes.iter().filter(|node| takes_part(&node.name));
    let settings = MemberSettings::of(view);
    nodes.filter_map(|node| Some((party(node, view, &settings)?, sessions.get(&node.name)?))).unzip()
}

async fn carry_out(trial: &mut Trial, agents: &[&HostSession]) {
    listen(trial, agents).await;
    for round in 0..ROUNDS {
        if !send(trial, agents, round).await {
            break;
        }
        if round > 0 {
            sleep(DATAGRAM_WAIT).await;
        }
        hear(trial, agents).await;
    }
}

fn party(node: &Node, view: &ClusterView<'_>, settings: &MemberSettings<'_>) -> Option<Party> {
    let Endpoints { address, control_port, data_path } =
        settings.endpoints(node, view.hosts.get(&node.name)?)?;
    let address = address.addr();
    Some(Party {
        node: node.name.clone(),
        address,
        control_port,
        data_path,
        serves_at: serves_at(node).unwrap_or(address),
    })
}

/// The address that shares of a node are mounted from. Returns `None` if it is a name.
fn serves_at(node: &Node) -> Option<IpAddr> {
    sharing::reached_at(node).trim_matches(['[', ']']).parse().ok()
}

/// A number that marks the packets of this audit, because others may run at the same time.
fn token() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    // The shift drops the highest bits of the seconds. The nanoseconds differ between simultaneous audits.
    (now.as_secs() << 32) ^ u64::from(now.subsec_nanos()) ^ (u64::from(std::process::id()) << 40)
}

async fn listen(trial: &mut Trial, agents: &[&HostSession]) {
    let body = trial.listen();
    let answers = join_all(agents.iter().map(|agent| ask(agent, body.clone(), TIMEOUT))).await;
    for (party, answer) in answers.into_iter().enumerate() {
        match answer {
            Ok(Answer::Listening) => {}
            other => trial.deaf(party, why(other)),
        }
    }
}

/// Sends the packets of a round. Returns whether there were any.
async fn send(trial: &mut Trial, agents: &[&HostSession], round: usize) -> bool {
    let probes: Vec<_> =
        (0..agents.len()).filter_map(|party| Some((party, trial.probe(round, party)?))).collect();
    let answers = probes
        .into_iter()
        .map(|(party, probe)| async move { (party, ask(agents[party], Body::Probe(probe), TIMEOUT).await) });
    let answers = join_all(answers).await;
    let any = !answers.is_empty();
    for (party, answer) in answers {
        match answer {
            Ok(Answer::Probed(sent)) => trial.sent(party, sent),
            other => trial.mute(party, why(other)),
        }
    }
    any
}

async fn hear(trial: &mut Trial, agents: &[&HostSession]) {
    let answers = join_all(agents.iter().map(|agent| ask(agent, Body::Heard, TIMEOUT))).await;
    for (party, answer) in answers.into_iter().enumerate() {
        match answer {
            Ok(Answer::Heard(heard)) => trial.heard(party, &heard),
            other => trial.deaf(party, why(other)),
        }
    }
}
