//! Waits for members after a restart or a reboot.

use skep_agent::facts::{SwarmState, SwarmView};
use skep_agent::host::Fault;
use skep_docker::Member;
use skep_inventory::model::NodeName;
use skep_plan::cluster::waits;
use skep_plan::plan::swarm::SwarmAction;
use skep_wait::Wait;

use super::{StepError, SwarmExecutor};
use crate::apply::Executor;

impl Executor<'_> {
    /// Waits until a node is back in the swarm after a restart of its engine.
    pub(in crate::apply) async fn await_member(
        &self,
        node: &NodeName,
        id: Option<&str>,
    ) -> Result<(), Fault> {
        self.through(node, async |again| self.swarm.await_back(node, id, again).await).await
    }

    /// Whether a node is cut off from the swarm until this plan lets it join again. No restart brings it back before.
    pub(in crate::apply) async fn awaits_rejoin(&self, node: &NodeName) -> bool {
        let old_id = self.plan.swarm_actions().find_map(|(own, action)| match action {
            SwarmAction::Rejoin { node_id, .. } if own == node => Some(node_id),
            _ => None,
        });
        let Some(old_id) = old_id else { return false };
        let works = |member: &Member| member.id() == old_id && !member.is_down();
        Box::pin(self.members(node)).await.is_ok_and(|members| !members.iter().any(works))
    }
}

impl SwarmExecutor<'_> {
    /// The node ID of a member. It shows later whether the node is still the same member. None if the host is in no
    /// swarm.
    async fn member_id(&self, node: &NodeName) -> Option<String> {
        let local = self.engine(node).await.ok()?.local().await.ok()?;
        (local.state != SwarmState::Inactive).then_some(local.node_id).filter(|id| !id.is_empty())
    }

    /// Notes what [`Executor::await_member`] needs after the engine of a node was restarted. Returns the node ID
    /// of the member.
    pub(in crate::apply) async fn before_restart(&self, node: &NodeName) -> Option<String> {
        let is_manager = self.managers.lock().await.contains(node);
        // No manager knows the key while it is locked. Without the key, the manager stays locked, and skep reports that.
        if is_manager
            && let Ok((_, manager)) = self.manager(node, false).await
            && let Ok(key) = manager.unlock_key().await
        {
            *self.unlock_key.lock().await = key;
        }
        self.member_id(node).await
    }

    /// Makes a node available again if it was drained for a change that then failed, and its engine still runs. Returns
    /// false if it stays drained. The next run makes it available then.
    pub(in crate::apply) async fn give_tasks_back(&self, node: &NodeName) -> bool {
        if !self.drained.lock().await.remove(node) {
            return true;
        }
        let Some(member) = self.member_id(node).await else { return false };
        let Ok((_, manager)) = self.manager(node, false).await else { return false };
        manager.undrain(&member).await.is_ok()
    }

    /// Waits until a node is the same `member` of the swarm as before its engine was restarted. Only then may the next
    /// engine be restarted. A running engine is not enough, because it may have lost its membership.
    async fn await_back(&self, node: &NodeName, member: Option<&str>, again: bool) -> Result<(), StepError> {
        let engine = self.engine(node).await?;
        let mut wait = Wait::new(format!("{node} to find its swarm"), waits::START);
        let local = loop {
            let local = engine.local().await?;
            let key = self.unlock_key.lock().await.clone();
            if let Some(key) = key.filter(|_| local.state == SwarmState::Locked) {
                engine.unlock(&key).await?;
                continue;
            }
            match local.state {
                // The engine is still looking for the other managers.
                SwarmState::Pending if wait.goes_on().await => {}
                _ => break local,
            }
        };
        if let Some(member) = member
            && (local.state != SwarmState::Active || local.node_id != member)
        {
            return Err(lost_its_place(node, &local).into());
        }
        if local.state != SwarmState::Active || self.ours.lock().await.is_none() {
            return Ok(());
        }
        let (_, manager) = self.manager(node, again).await?;
        Ok(manager.await_ready(&local.node_id).await?)
    }

    /// Waits until a node's engine answers, but not longer than [`waits::START`]. After a reboot, the engine starts later
    /// than the SSH server.
    pub(in crate::apply) async fn await_engine(&self, node: &NodeName) {
        let answers = async || match self.engine(node).await {
            Ok(engine) => engine.local().await.is_ok(),
            Err(_) => false,
        };
        let mut wait = Wait::new(format!("the engine of {node}"), waits::START);
        while !answers().await && wait.goes_on().await {}
    }
}

fn lost_its_place(node: &NodeName, local: &SwarmView) -> Fault {
    let how = match local.state {
        SwarmState::Inactive => "it is no longer in a swarm".to_owned(),
        SwarmState::Locked => "it waits for the swarm's unlock key".to_owned(),
        _ if local.error.is_empty() => "it has not found the swarm's managers".to_owned(),
        _ => format!("swarm mode does not work: {}", local.error),
    };
    Fault::new(node, format!("its engine runs again, but {how}")).help(match local.state {
        SwarmState::Locked => "run `skep swarm unlock`, then run the same command again".to_owned(),
        _ => format!("look at `docker info` and `journalctl -u docker` on {node}; `skep undo last` puts its options back"),
    })
}
