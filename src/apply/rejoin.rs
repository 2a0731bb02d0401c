//! Lets members leave and join again, and removes members.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::timeout;

use super::swarm::{StepError, SwarmExecutor, stuck};
use crate::cluster::membership::{is_manager, kept};
use crate::engine::Engine;
use crate::facts::SwarmState;
use crate::host::Fault;
use crate::inventory::model::{NodeName, Role};

/// How long skep waits for a join that it did not start. A manager that answers needs only seconds.
const GOES_ON: Duration = Duration::from_secs(30);

/// How long a member that starts may take to find the others.
const STARTS: Duration = Duration::from_secs(90);

impl SwarmExecutor<'_> {
    /// Lets a member leave and join again, with the same labels. Each part may be done already, if the connection was
    /// lost after it.
    pub(super) async fn rejoin(
        &self,
        node: &NodeName,
        own: &Engine,
        old_id: &str,
        (role, advertise): (Role, IpAddr),
        again: bool,
    ) -> Result<(), StepError> {
        let (through, manager) = self.manager(node, again).await?;
        if through == *node {
            let cause = "does not leave the swarm, because no other manager answers";
            return Err(Fault::new(node, cause)
                .help("bring the other managers back, then run `skep up` again")
                .into());
        }
        if role == Role::Manager {
            self.managers_reach(node, advertise).await?;
        }
        let left = async {
            let record = manager.nodes().await?.into_iter().find(|record| record.id == old_id);
            let local = own.local().await?;
            // An engine reports no node ID if swarm mode does not work on it.
            let is_old = local.node_id.is_empty() || local.node_id == old_id;
            if local.state != SwarmState::Inactive && is_old {
                if record.as_ref().is_some_and(|record| record.state == "ready") {
                    let drained = manager.take_work_off(old_id).await;
                    if drained.is_err() {
                        // The node stays what it was. If this fails too, the next run does it.
                        let _ = manager.undrain(old_id).await;
                    }
                    drained?;
                }
                own.leave(true).await?;
            }
            // The node has left, even if the managers have not noticed yet. Without its record, it no longer counts for
            // the quorum.
            if !old_id.is_empty() {
                manager.remove_node(old_id, true).await?;
            }
            Ok(record)
        };
        let record = left.await.map_err(|error| stuck(node, error))?;
        self.join(node, own, role, advertise, again).await?;
        let Some((labels, availability)) = record.as_ref().map(kept) else { return Ok(()) };
        let kept = async {
            let new_id = own.node_id().await?;
            manager.set_labels(&new_id, &labels, &BTreeSet::new()).await?;
            if availability != "active" {
                manager.set_availability(&new_id, &availability).await?;
            }
            Ok(())
        };
        kept.await.map_err(|error| stuck(node, error))
    }

    /// Waits for a join that runs in the background. If the join does not finish, the node leaves the unfinished swarm
    /// membership and joins again.
    pub(super) async fn finish_join(
        &self,
        node: &NodeName,
        own: &Engine,
        node_id: &str,
        (role, advertise): (Role, IpAddr),
        again: bool,
    ) -> Result<(), StepError> {
        // A node with a certificate may be a member that is starting and waits for the others.
        let patience = if node_id.is_empty() { GOES_ON } else { STARTS };
        if let Ok(Ok(())) = timeout(patience, own.await_active()).await {
            return Ok(());
        }
        if !node_id.is_empty() {
            return self.rejoin(node, own, node_id, (role, advertise), again).await;
        }
        own.leave(true).await.map_err(|error| stuck(node, error))?;
        self.join(node, own, role, advertise, again).await
    }

    /// Removes a member that cannot be asked to leave.
    pub(super) async fn remove(&self, manager: &Engine, node_id: &str) -> Result<(), crate::engine::Error> {
        let Some(record) = manager.nodes().await?.into_iter().find(|record| record.id == node_id) else {
            return Ok(());
        };
        let alive = record.state != "down";
        if alive {
            manager.take_work_off(node_id).await?;
        }
        if is_manager(&record) {
            manager.set_role(node_id, Role::Worker).await?;
        }
        manager.remove_node(node_id, alive).await
    }
}
