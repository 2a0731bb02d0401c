//! A swarm that was started from a backup, and whose members are paused until the restore is finished.

use futures_util::future::try_join_all;
use skep_docker::{Availability, ClusterInfo, Settings};
use skep_plan::cluster::restoring::RESTORING_LABEL;

use super::{Api, Engine, Error, drain};

impl Api {
    /// Whether a restore of the swarm is not finished. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses, or if the swarm has no leader.
    pub async fn is_restoring(&self) -> Result<bool, Error> {
        const DOING: &str = "describe the swarm";
        let swarm = self.limits.settled(DOING, async || self.get(DOING, "/swarm").await.map(Some)).await?;
        Ok(ClusterInfo(&swarm).labels().get(RESTORING_LABEL).is_some())
    }
}

impl Engine {
    /// Activates these members at once, so that the tasks spread over all of them. Then notes that the restore is
    /// finished. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn end_restore(&self, node_ids: &[String]) -> Result<(), Error> {
        let activated = |member: &mut Settings| drain::make(member, Availability::Active);
        try_join_all(node_ids.iter().map(|id| self.update_node("activate the node", id, activated))).await?;
        self.unlabel_swarm(RESTORING_LABEL).await
    }
}
