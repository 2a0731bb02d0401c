//! Checks that the managers can connect to a node before it becomes a manager, and that a node can connect to them.
//!
//! If they cannot, a promotion cannot be undone: swarm mode on the node starts again and again. Nothing listens on the
//! managers' port of the node yet, so the agent there watches which connections arrive.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::future::join_all;
use skep_agent::host::Fault;
use skep_agent::wire::reach::{Connection, Peer, Probe};
use skep_agent::wire::{Answer, Body};
use skep_inventory::model::NodeName;
use skep_wait::Wait;

use super::swarm::SwarmExecutor;
use crate::fleet::HostSession;

/// The pause between two of these questions.
const PAUSE: Duration = Duration::from_millis(25);

impl SwarmExecutor<'_> {
    /// Fails if a manager cannot reach the port at which a worker would listen as a manager.
    pub(super) async fn may_be_promoted(&self, node: &NodeName, advertised: &str) -> Result<(), Fault> {
        let Ok(address) = advertised.parse() else { return Ok(()) };
        self.managers_reach(node, SocketAddr::new(address, self.readings.control_port(node))).await
    }

    /// Lets each manager connect to the managers' port of `node`. Fails if one of them cannot.
    pub(super) async fn managers_reach(&self, node: &NodeName, address: SocketAddr) -> Result<(), Fault> {
        let Some(candidate) = self.sessions.get(node) else { return Ok(()) };
        let managers = self.managers.lock().await.clone();
        let others = managers.iter().filter(|name| *name != node).filter_map(|name| self.sessions.get(name));
        let managers: Vec<&HostSession> = others.filter(|session| !session.is_away()).collect();
        if managers.is_empty() {
            return Ok(());
        }
        let token = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |now| now.as_nanos() as u64);
        let listens = candidate
            .request(Body::Listen { token, tcp: vec![address.port()], whose: Vec::new() }, |_| ())
            .await;
        let tries = managers.iter().map(|manager| connect(manager, address, token));
        let outcomes = join_all(tries).await;
        let resets = outcomes.iter().filter(|outcome| **outcome == Some(Connection::Reset)).count();
        // A reset may come from a packet filter instead of the host. So the agent must have seen as many addresses as
        // there were resets.
        let all_arrived = match listens {
            Ok(Answer::Listening) => has_seen(candidate, resets).await,
            _ => true,
        };
        let blocked = |outcome: &Option<Connection>| match outcome {
            None | Some(Connection::Made) => false,
            Some(Connection::Reset) => !all_arrived,
            Some(Connection::Silence | Connection::Refused(_)) => true,
        };
        let blocked = managers.iter().zip(&outcomes).filter(|(_, outcome)| blocked(outcome));
        let blocked: Vec<String> = blocked.map(|(manager, _)| manager.node().to_string()).collect();
        if blocked.is_empty() { Ok(()) } else { Err(unreached(node, address, &blocked.join(", "))) }
    }

    /// Lets a node connect to the managers at `addresses` (`IP:port`). Fails if none of them accepts.
    pub(super) async fn reaches_a_manager(&self, node: &NodeName, addresses: &[String]) -> Result<(), Fault> {
        let Some(session) = self.sessions.get(node) else { return Ok(()) };
        let managers = addresses.iter().filter_map(|address| address.parse::<SocketAddr>().ok());
        let tries = managers.map(|manager| connect(session, manager, 0));
        let outcomes = join_all(tries).await;
        if outcomes.iter().any(|outcome| matches!(outcome, None | Some(Connection::Made))) {
            return Ok(());
        }
        let cause = format!("cannot connect to the managers at {}", addresses.join(", "));
        Err(Fault::new(node, cause).help(format!(
            "check the network of {node} and the packet filters of the managers: `skep audit` tests all ports"
        )))
    }
}

/// Lets a node connect to the managers' port at `address`, and returns the result. None if the node could not be asked.
async fn connect(node: &HostSession, address: SocketAddr, token: u64) -> Option<Connection> {
    let peer =
        Peer { address: address.ip(), tcp: vec![address.port()], udp: Vec::new(), packets: None, copies: 0 };
    let probe = Body::Probe(Probe { token, from: 0, peers: vec![peer] });
    match node.request(probe, |_| ()).await {
        Ok(Answer::Probed(sent)) => sent.into_iter().next()?.tcp.into_iter().next(),
        _ => None,
    }
}

/// Whether the agent sees connections from `expected` addresses. It may see them a moment after the managers learn that
/// nothing listens.
async fn has_seen(candidate: &HostSession, expected: usize) -> bool {
    let mut wait = Wait::new("the connections of the managers", Duration::from_secs(2)).every(PAUSE);
    loop {
        let Ok(Answer::Heard(heard)) = candidate.request(Body::Heard, |_| ()).await else { return true };
        let from: BTreeSet<IpAddr> = heard.knocks.into_iter().map(|knock| knock.from).collect();
        if from.len() >= expected {
            return true;
        }
        if !wait.goes_on().await {
            return false;
        }
    }
}

fn unreached(node: &NodeName, address: SocketAddr, managers: &str) -> Fault {
    let (address, port) = (address.ip(), address.port());
    let cause = format!("cannot become a manager: {managers} cannot connect to {address}, port {port}/tcp");
    let help =
        format!("open {port}/tcp for the managers in the packet filter of {node}, then run `skep up` again");
    Fault::new(node, cause).help(help)
}
