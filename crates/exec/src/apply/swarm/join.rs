//! Makes nodes members: of a new swarm, of ours, or of ours again.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use skep_agent::facts::{SwarmNode, SwarmState};
use skep_agent::host::Fault;
use skep_agent::resource::{Change, daemon};
use skep_docker::{Availability, MemberRole};
use skep_engine::{Error, Init};
use skep_inventory::model::Role;
use skep_plan::cluster::membership::{is_ready, kept};
use skep_plan::cluster::waits;
use tokio::time::timeout;

use super::{Attempt, StepError, keep_labels};
use crate::apply::Executor;

/// How long skep waits for a join that it did not start. A manager that answers needs only seconds.
const GOES_ON: Duration = Duration::from_secs(30);

impl Executor<'_> {
    /// Lets a member leave and join again, with the same labels.
    pub(super) async fn rejoin(
        &self,
        at: Attempt<'_>,
        old_id: &str,
        role: Role,
        advertise: IpAddr,
    ) -> Result<(), StepError> {
        let record = at.leave_to_rejoin(old_id, role, advertise).await?;
        self.join_after_leave(at, role, advertise).await?;
        at.take_over(record).await
    }

    /// Waits for a join that runs in the background. If the join does not finish, the node leaves and joins again.
    pub(super) async fn finish_join(
        &self,
        at: Attempt<'_>,
        id: &str,
        role: Role,
        advertise: IpAddr,
    ) -> Result<(), StepError> {
        // A node with a certificate may be a member that is starting and waits for the others.
        let limit = if id.is_empty() { GOES_ON } else { waits::START };
        if let Ok(Ok(())) = timeout(limit, at.own.await_active()).await {
            return Ok(());
        }
        if !id.is_empty() {
            return self.rejoin(at, id, role, advertise).await;
        }
        at.own.leave(true).await?;
        self.join_after_leave(at, role, advertise).await
    }

    /// Joins a node that has just left. An engine that was a manager may still hold the managers' port, and only a
    /// restart frees it.
    async fn join_after_leave(
        &self,
        at: Attempt<'_>,
        role: Role,
        advertise: IpAddr,
    ) -> Result<(), StepError> {
        let before = at.manager().await?.nodes().await?;
        match at.join(role, advertise).await {
            Err(StepError::Engine(error)) if error.port_is_taken() => {
                at.remove_failed_join(&before).await?;
                self.change(at.node, &Change::Daemon(daemon::Change::restart())).await?;
                self.swarm.await_engine(at.node).await;
                at.join(role, advertise).await
            }
            other => other,
        }
    }
}

impl Attempt<'_> {
    pub(super) async fn init(self, init: &Init<'_>) -> Result<(), StepError> {
        // If the engine was asked before, it has made the swarm, is still making it, or never got the request. It makes
        // one swarm at most.
        if self.again && self.own.begun().await? {
            self.own.await_active().await?;
        } else {
            self.no_node_is_in_a_swarm().await?;
            self.own.init(init).await?;
        }
        *self.swarm.ours.lock().await = self.own.manages().await?;
        self.swarm.managers.lock().await.insert(self.node.clone());
        Ok(())
    }

    /// Fails if a node is already in a swarm. The plan saw no swarm, but the installation may have taken minutes since.
    async fn no_node_is_in_a_swarm(self) -> Result<(), StepError> {
        for (node, session) in self.swarm.sessions {
            // A host that stays unreachable was in no swarm when skep took its run lock.
            if session.back().await.is_err() {
                continue;
            }
            let Ok(engine) = self.swarm.engine(node).await else { continue };
            let local = engine.local().await.map_err(|error| StepError::of(node, error, None))?;
            if local.state != SwarmState::Inactive {
                let cause = format!("{node} is already in a swarm, so skep makes no second one");
                return Err(Fault::new("swarm", cause).help("run `skep plan` to see which").into());
            }
        }
        Ok(())
    }

    /// Makes sure that the node leads the swarm as its only manager.
    pub(in crate::apply) async fn lead_alone(self, advertise: IpAddr) -> Result<(), StepError> {
        if self.own.manages().await?.is_none() {
            self.own.recover_at(&self.binding(advertise)).await?;
        }
        *self.swarm.ours.lock().await = self.own.manages().await?;
        Ok(())
    }

    pub(super) async fn join(self, role: Role, advertise: IpAddr) -> Result<(), StepError> {
        let Self { swarm, node, own, again } = self;
        let begun = again && own.begun().await?;
        let (through, manager) = swarm.manager(node, again).await?;
        let binding = self.binding(advertise);
        let joined = async {
            if begun {
                own.await_active().await?;
            } else {
                if own.local().await?.state == SwarmState::Inactive {
                    own.api().stop_former_tasks(manager.api()).await?;
                }
                let tokens = manager.tokens().await?;
                let token = if role == Role::Manager { tokens.manager } else { tokens.worker };
                let remotes = manager.manager_addresses().await?;
                let is_restoring = manager.api().is_restoring().await?;
                let availability = if is_restoring { Availability::Pause } else { Availability::Active };
                own.join_at(remotes, &token, &binding, availability).await?;
            }
            // A manager must be ready before the next one joins, or two could be missing at the same time. If the join
            // was requested earlier, only the manager can tell whether the node has joined this swarm.
            match role {
                Role::Worker if !begun => Ok(()),
                Role::Worker | Role::Manager => manager.await_ready(&own.node_id().await?).await,
            }
        };
        let help = format!(
            "make sure that {node} and {through} reach each other on {}/tcp (`skep audit` tests all ports of \
             the swarm), then run `skep up` again",
            swarm.readings.control_port(&through)
        );
        joined.await.map_err(|error| match error {
            Error::NotJoined { .. } if begun => self.not_joined(error),
            _ if error.help().is_some() => error.into(),
            _ => StepError::of(node, error, Some(help)),
        })
    }

    /// Removes the record that a manager's failed join has left. It has no host name, because the node never reported.
    async fn remove_failed_join(self, before: &[SwarmNode]) -> Result<(), StepError> {
        let manager = self.manager().await?;
        for record in manager.nodes().await? {
            let is_new = before.iter().all(|old| old.id != record.id);
            if is_new && record.role == MemberRole::Manager && record.hostname.is_empty() {
                manager.remove_node(&record.id, true).await?;
            }
        }
        Ok(())
    }

    /// The error for a join that failed in the background.
    pub(super) fn not_joined(self, error: Error) -> StepError {
        let node = self.node;
        let help =
            format!("look for the cause with `journalctl -u docker` on {node}, then run `skep up` again");
        StepError::of(node, error, Some(help))
    }

    /// Lets a member leave, and removes its record. Returns that record, for [`Self::take_over`].
    pub(super) async fn leave_to_rejoin(
        self,
        old_id: &str,
        role: Role,
        advertise: IpAddr,
    ) -> Result<Option<SwarmNode>, StepError> {
        let Self { swarm, node, own, again } = self;
        let (through, manager) = swarm.manager(node, again).await?;
        if through == *node {
            let help = "bring the other managers back, then run `skep up` again";
            return self.fail("does not leave the swarm, because no other manager answers", help);
        }
        if role == Role::Manager {
            self.managers_reach_after_join(advertise).await?;
        }
        let (record, local) = (manager.record(old_id).await?, own.local().await?);
        // A run that is killed before the node has its labels again must not lose them.
        if let Some(record) = &record {
            keep_labels(&manager, node, &kept(record).0).await?;
        }
        // An engine reports no node ID if swarm mode does not work on it.
        if local.state != SwarmState::Inactive && (local.node_id.is_empty() || local.node_id == old_id) {
            if record.as_ref().is_some_and(is_ready)
                && let Err(error) = manager.take_work_off(old_id).await
            {
                // The node stays what it was. If this fails too, the next run does it.
                let _ = manager.undrain(old_id).await;
                return Err(error.into());
            }
            own.leave(true).await?;
        }
        // The node has left, even if the managers have not noticed yet. Without its record, it no longer counts for the
        // quorum.
        if !old_id.is_empty() {
            manager.remove_node(old_id, true).await?;
        }
        Ok(record)
    }

    /// Gives a node that has joined again the labels and the availability of its old record.
    pub(super) async fn take_over(self, record: Option<SwarmNode>) -> Result<(), StepError> {
        let Some((labels, availability)) = record.as_ref().map(kept) else { return Ok(()) };
        let (manager, new_id) = (self.manager().await?, self.own.node_id().await?);
        manager.set_labels(&new_id, &labels, &BTreeSet::new()).await?;
        if availability != Availability::Active {
            manager.set_availability(&new_id, availability).await?;
        }
        Ok(keep_labels(&manager, self.node, &BTreeMap::new()).await?)
    }
}
