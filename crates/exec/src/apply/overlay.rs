//! Sends real packets through an overlay network, from node to node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use skep_agent::facts::SwarmState;
use skep_agent::server::overlay::COMMAND;
use skep_engine::Engine;
use skep_inventory::model::NodeName;
use skep_plan::cluster::overlay::{Path, peers};

use super::stack::compare::pause;
use super::{Executor, ask_engine};

/// How long the first member may take to join `ingress`. None does if the swarm has no such network.
const ATTACHING: Duration = Duration::from_secs(5);

/// How long new members may take to learn of each other. Their gossip sends all that it knows every 30 s.
pub(super) const AFTER_A_JOIN: Duration = Duration::from_secs(40);

/// The same after a restart. The only manager knows no other node then, and its workers look for it once a minute.
pub(super) const AFTER_A_RESTART: Duration = Duration::from_secs(130);

/// The result of one try.
pub(super) struct Tried {
    pub(super) blocked: BTreeSet<Path>,
    /// Whether any member has an address in `ingress`.
    has_ingress: bool,
}

impl Executor<'_> {
    /// Tries again until packets pass. Returns the paths that stay blocked, apart from the `known` ones.
    pub(super) async fn await_paths(
        &self,
        senders: &BTreeSet<NodeName>,
        members: &BTreeSet<NodeName>,
        known: &BTreeSet<Path>,
        mut limit: Duration,
    ) -> BTreeSet<Path> {
        let begun = Instant::now();
        while members.len() > 1 && !self.stop.is_asked() {
            let tried = self.try_paths(senders, members).await;
            let blocked = &tried.blocked - known;
            let is_fine = blocked.is_empty() && (tried.has_ingress || begun.elapsed() > ATTACHING);
            if is_fine {
                break;
            }
            if begun.elapsed() > limit {
                // The other paths of both ends show which of them is cut off.
                let ends = blocked.iter().flat_map(Path::ends).cloned().collect();
                let all = &self.try_paths(&ends, members).await.blocked - known;
                if all.is_disjoint(&blocked) {
                    break;
                }
                // If older members miss each other too, their only manager may have restarted just before this run.
                let is_among_others = |path: &Path| path.ends().iter().all(|end| !senders.contains(end));
                if limit == AFTER_A_RESTART || !all.iter().any(is_among_others) {
                    return all;
                }
                limit = AFTER_A_RESTART;
            }
            pause(begun).await;
        }
        BTreeSet::new()
    }

    /// Leaves out the nodes that are locked or have left. The swarm keeps their records for a while.
    pub(super) async fn in_the_swarm(&self, nodes: BTreeSet<NodeName>) -> BTreeSet<NodeName> {
        let if_active = async |node: NodeName| {
            let local = ask_engine(self.sessions, &node, Engine::local).await.ok()?;
            (local.state == SwarmState::Active).then_some(node)
        };
        join_all(nodes.into_iter().map(if_active)).await.into_iter().flatten().collect()
    }

    /// Sends to the members that have an address in `ingress`. A sender without one, or without an answer, reaches none.
    pub(super) async fn try_paths(
        &self,
        senders: &BTreeSet<NodeName>,
        members: &BTreeSet<NodeName>,
    ) -> Tried {
        let own_address =
            async |node: &NodeName| Some((node.clone(), self.ask_overlay(node, &[]).await?.pop()?));
        let addresses: BTreeMap<_, _> =
            join_all(members.iter().map(own_address)).await.into_iter().flatten().collect();
        let attached = addresses.keys().cloned().collect();
        let blocked_from = async |sender: &NodeName| {
            let mut peers = peers(sender, &attached);
            let targets: Vec<_> = peers.iter().map(|peer| addresses[peer].as_str()).collect();
            if addresses.contains_key(sender)
                && let Some(silent) = self.ask_overlay(sender, &targets).await
            {
                peers.retain(|peer| silent.contains(&addresses[peer]));
            }
            peers.iter().map(|peer| Path::between(sender, peer)).collect::<Vec<_>>()
        };
        let blocked = join_all(senders.iter().map(blocked_from)).await;
        Tried { blocked: blocked.into_iter().flatten().collect(), has_ingress: !addresses.is_empty() }
    }

    async fn ask_overlay(&self, node: &NodeName, addresses: &[&str]) -> Option<Vec<String>> {
        let command = format!("{COMMAND} {}", addresses.join(" "));
        let printed = self.sessions.get(node)?.output_of_agent(&command, "").await.ok()?;
        Some(printed.split_whitespace().map(str::to_owned).collect())
    }
}
