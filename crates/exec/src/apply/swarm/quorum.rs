//! Makes sure that the other managers keep their quorum, before one is demoted or removed.

use std::time::Duration;

use futures_util::future::join_all;
use skep_agent::facts::SwarmNode;
use skep_docker::MemberState;
use skep_engine::Engine;
use skep_plan::cluster::membership::is_manager;
use skep_plan::cluster::quorum::quorum;
use skep_plan::cluster::{labelled_name, waits};
use skep_wait::Wait;
use tokio::time::timeout;

use super::{Attempt, StepError};

/// How long an engine may take to say that it takes part. One that does not takes 20 seconds to answer.
const ANSWERS: Duration = Duration::from_secs(10);

impl Attempt<'_> {
    /// Waits until the managers can decide without this one.
    ///
    /// Records alone are no proof: a manager that lost power while it joined counts for the quorum and is listed as
    /// reachable, but never takes part.
    pub(super) async fn managers_decide_without(
        self,
        manager: &Engine,
        node_id: &str,
    ) -> Result<(), StepError> {
        let mut wait = Wait::new("the other managers to have a quorum", waits::START);
        loop {
            let records = manager.nodes().await?;
            let others: Vec<_> =
                records.iter().filter(|record| record.id != node_id && is_manager(record)).collect();
            let taking_part = join_all(others.iter().map(|record| self.takes_part(record))).await;
            let working = taking_part.into_iter().filter(|takes_part| *takes_part).count();
            if others.is_empty() || working >= quorum(others.len()) {
                return Ok(());
            }
            if !wait.goes_on().await {
                let cause = format!("stays a manager: only {working} of the other {} work", others.len());
                let help = "run `skep up` again: it repairs the managers that do not work";
                return self.fail(cause, help);
            }
        }
    }

    async fn takes_part(self, record: &SwarmNode) -> bool {
        let label = labelled_name(record);
        match self.swarm.sessions.keys().find(|name| Some(&name.0) == label) {
            Some(name) => matches!(timeout(ANSWERS, self.swarm.manages(name)).await, Ok(Some(_))),
            None => record.state == MemberState::Ready,
        }
    }
}
