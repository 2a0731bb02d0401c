//! Sends real packets through an overlay network, from node to node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use skep_agent::server::overlay::COMMAND;
use skep_inventory::model::NodeName;
use skep_plan::cluster::overlay::{Path, peers};
use tokio::time::sleep;

use super::Executor;

/// How long a member may take to join `ingress`. It never does if the swarm has no such network.
const ATTACHING: Duration = Duration::from_secs(5);

/// How long new members may take to learn of each other. Their gossip sends all that it knows every 30 s.
pub(super) const AFTER_A_JOIN: Duration = Duration::from_secs(40);

/// The same after a restart. The only manager knows no other node then, and its workers look for it once a minute.
pub(super) const AFTER_A_RESTART: Duration = Duration::from_secs(130);

/// The result of one try.
pub(super) struct Tried {
    pub(super) blocked: BTreeSet<Path>,
    /// Whether each sender has an address in `ingress`.
    is_complete: bool,
}

impl Executor<'_> {
    /// Tries again until packets pass. Returns the paths that stay blocked, apart from the `known` ones.
    pub(super) async fn await_paths(
        &self,
        senders: &BTreeSet<NodeName>,
        members: &BTreeSet<NodeName>,
        known: &BTreeSet<Path>,
        limit: Duration,
    ) -> BTreeSet<Path> {
        let begun = Instant::now();
        while members.len() > 1 && !self.stop.is_asked() {
            let tried = self.try_paths(senders, members).await;
            let blocked = &tried.blocked - known;
            let is_fine = blocked.is_empty() && (tried.is_complete || begun.elapsed() > ATTACHING);
            if is_fine {
                break;
            }
            if begun.elapsed() > limit {
                // The other paths of both ends show which of them is cut off.
                let ends = blocked.iter().flat_map(Path::ends).cloned().collect();
                return &self.try_paths(&ends, members).await.blocked - known;
            }
            sleep((begun.elapsed() / 16).clamp(Duration::from_millis(100), Duration::from_secs(1))).await;
        }
        BTreeSet::new()
    }

    /// Leaves out the nodes that have no address in `ingress`, or that do not answer.
    pub(super) async fn try_paths(
        &self,
        senders: &BTreeSet<NodeName>,
        members: &BTreeSet<NodeName>,
    ) -> Tried {
        let own_address = async |node: &NodeName| Some((node.clone(), self.ask_overlay(node, &[]).await?));
        let addresses: BTreeMap<_, _> =
            join_all(members.iter().map(own_address)).await.into_iter().flatten().collect();
        let attached = addresses.keys().cloned().collect();
        let blocked_from = async |sender: &NodeName| {
            let mut peers = peers(sender, &attached);
            let targets: Vec<_> = peers.iter().map(|peer| addresses[peer].as_str()).collect();
            let silent = self.ask_overlay(sender, &targets).await.unwrap_or_default();
            peers.retain(|peer| silent.split(' ').any(|address| address == addresses[peer]));
            peers.iter().map(|peer| Path::between(sender, peer)).collect::<Vec<_>>()
        };
        let blocked = join_all(senders.intersection(&attached).map(blocked_from)).await;
        Tried { blocked: blocked.into_iter().flatten().collect(), is_complete: senders.is_subset(&attached) }
    }

    async fn ask_overlay(&self, node: &NodeName, addresses: &[&str]) -> Option<String> {
        self.sessions.get(node)?.ask_agent(&format!("{COMMAND} {}", addresses.join(" ")), "").await
    }
}
