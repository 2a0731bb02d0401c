//! Moves floating addresses away from a node before its tasks stop.

use futures_util::StreamExt;
use futures_util::future::{join_all, ready};
use futures_util::stream::FuturesUnordered;
use skep_agent::host::Fault;
use skep_gate::HandOver;
use skep_inventory::model::NodeName;
use skep_plan::plan::Step;

use super::{Done, Executor};

impl Executor<'_> {
    /// Does a step with the hand-overs that the gate wants. If one fails, its address still moves when its service stops
    /// answering.
    pub(super) async fn hand_over_and_act(&self, step: &Step) -> Result<Done, Fault> {
        let own = || self.hand_overs.iter().filter(|it| it.step == *step);
        join_all(own().map(|it| self.hand_over(it))).await;
        let done = Box::pin(self.act(step)).await;
        join_all(own().map(|it| self.tell_carrier(&it.from, "end", it))).await;
        done
    }

    async fn hand_over(&self, it: &HandOver) {
        let others: FuturesUnordered<_> =
            it.to.iter().map(|node| self.tell_carrier(node, "ready", it)).collect();
        if others.any(ready).await {
            self.tell_carrier(&it.from, "yield", it).await;
        }
    }

    async fn tell_carrier(&self, node: &NodeName, verb: &str, HandOver { address, .. }: &HandOver) -> bool {
        let Some(session) = self.sessions.get(node) else { return false };
        let answer = session.output_of_agent(&format!("hand-over {verb} {address}"), "").await;
        tracing::debug!(%node, %address, verb, ?answer, "hand-over");
        answer.is_ok_and(|printed| printed == "true")
    }
}
