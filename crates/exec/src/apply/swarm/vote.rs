//! Waits until a new manager has the whole log, and votes.
//!
//! The others list it as reachable at once, and it counts for the quorum from then on. If it is the second manager, the
//! swarm accepts no write until it has caught up.

use std::time::Duration;

use skep_agent::facts::SwarmFiles;
use skep_agent::host::Fault;
use skep_inventory::model::NodeName;
use skep_plan::cluster::waits;
use skep_wait::Wait;

use super::{StepError, SwarmExecutor};

impl SwarmExecutor<'_> {
    /// Waits until `node` has all that another manager has now, and knows the leader. The time limit starts again
    /// whenever its log grows.
    pub(in crate::apply) async fn await_vote(&self, node: &NodeName, again: bool) -> Result<(), StepError> {
        // A manager that has restarted this early may never get the log.
        let limit = if again { 2 * waits::ELECTION } else { 2 * waits::START };
        let (other, _) = self.manager(node, true).await?;
        let whole = self.log_length(&other).await?;
        let mut has = 0;
        let mut wait = Wait::new(format!("{node} to vote"), limit)
            .pausing(Duration::from_millis(50), Duration::from_millis(500));
        loop {
            let now = self.log_length(node).await?;
            if now >= whole && self.manages(node).await.is_some() {
                return Ok(());
            }
            if now > has {
                has = now;
                wait.extend(limit);
            }
            if !wait.goes_on().await {
                let cause = format!(
                    "is a manager, but does not vote: it has {has} of the {whole} entries of the swarm's log"
                );
                let help =
                    format!("keep {node} on, look at `journalctl -u docker` there, and run `skep up` again");
                return Err(Fault::new(node, cause).help(help).into());
            }
        }
    }

    async fn log_length(&self, node: &NodeName) -> Result<u64, StepError> {
        Ok(self.swarm_files(node).await?.log.map_or(0, |end| end.index))
    }

    pub(super) async fn swarm_files(&self, node: &NodeName) -> Result<SwarmFiles, StepError> {
        let session = self.sessions.get(node).ok_or_else(|| Fault::new(node, "no connection"))?;
        let survey = session.survey(Vec::new()).await;
        let error = if session.is_gone() { StepError::Broken } else { StepError::Failed };
        let survey = survey.map_err(|cause| error(cause.into()))?;
        Ok(survey.facts.swarm_files)
    }
}
