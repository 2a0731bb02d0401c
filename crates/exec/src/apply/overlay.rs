//! Waits until packets pass through an overlay network.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use skep_agent::facts::SwarmState;
use skep_engine::Engine;
use skep_inventory::model::NodeName;
use skep_plan::cluster::overlay::Path;
use skep_wait::Wait;

use super::{Executor, ask_engine};
use crate::overlay::try_paths;

/// How long the first member may take to join `ingress`. None does if the swarm has no such network.
const ATTACHING: Duration = Duration::from_secs(5);

/// How long new members may take to learn of each other. Their gossip repeats who is in which network every 30 s, and
/// the addresses in it on another timer of 30 s. A node drops an address until it has the first news, so it may need both.
pub(super) const AFTER_A_JOIN: Duration = Duration::from_secs(70);

/// The same after a restart. The only manager knows no other node then, and its workers look for it once a minute.
pub(super) const AFTER_A_RESTART: Duration = Duration::from_secs(130);

impl Executor<'_> {
    /// Tries again until packets pass. Returns the paths that stay blocked, apart from the `known` ones.
    pub(super) async fn await_paths(
        &self,
        senders: &BTreeSet<NodeName>,
        members: &BTreeSet<NodeName>,
        known: &BTreeSet<Path>,
        limit: Duration,
    ) -> BTreeSet<Path> {
        let mut wait = Wait::new("packets to pass through the overlay networks", limit);
        while members.len() > 1 && !self.stop.is_asked() {
            let tried = try_paths(self.sessions, senders, members).await;
            let blocked = &tried.blocked - known;
            if blocked.is_empty() {
                let may_attach = !tried.has_ingress && wait.elapsed() <= ATTACHING;
                if may_attach && wait.goes_on().await {
                    continue;
                }
                break;
            }
            // The other paths of both ends show which of them is cut off.
            let ends = blocked.iter().flat_map(Path::ends).cloned().collect();
            let all = &try_paths(self.sessions, &ends, members).await.blocked - known;
            if all.is_disjoint(&blocked) {
                break;
            }
            // If older members miss each other too, their only manager may have restarted just before this run.
            // That shows only for a while: they find their manager first, and the new members in a later round of gossip.
            let is_among_older = |path: &Path| path.ends().iter().all(|end| !senders.contains(end));
            if all.iter().any(is_among_older) {
                wait.set_limit(AFTER_A_RESTART);
            }
            if !wait.goes_on().await {
                return all;
            }
        }
        BTreeSet::new()
    }

    /// Leaves out the nodes that are locked or have left. The swarm keeps their records for a while.
    pub(super) async fn in_the_swarm(&self, nodes: BTreeSet<NodeName>) -> BTreeSet<NodeName> {
        self.in_states(nodes, &[SwarmState::Active]).await
    }

    pub(super) async fn in_states(
        &self,
        nodes: BTreeSet<NodeName>,
        states: &[SwarmState],
    ) -> BTreeSet<NodeName> {
        let if_so = async |node: NodeName| {
            let local = ask_engine(self.sessions, &node, Engine::local).await.ok()?;
            states.contains(&local.state).then_some(node)
        };
        join_all(nodes.into_iter().map(if_so)).await.into_iter().flatten().collect()
    }
}
