//! Promotes and demotes members. A demotion is finished only when the node has the certificate of a worker.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use skep_agent::facts::SwarmState;
use skep_engine::Engine;
use skep_inventory::model::Role;
use skep_plan::cluster::on_disk::is_certified_manager;
use skep_plan::plan::swarm::SwarmReceipt;
use skep_wait::Wait;

use super::{Attempt, StepError};

/// How long a demoted node may take to get the certificate of a worker. Each time no manager gives it one, its engine
/// waits longer before it asks again.
const RENEWING: Duration = Duration::from_secs(300);

/// If swarm mode has failed on an engine for this long, the engine does not start it again by itself.
const FAILED: Duration = Duration::from_secs(30);

impl Attempt<'_> {
    pub(super) async fn promote(self, node_id: &str) -> Result<SwarmReceipt, StepError> {
        let manager = self.manager().await?;
        if !self.again {
            self.swarm.may_be_promoted(self.node, &self.own.local().await?.node_addr).await?;
        }
        let before = manager.set_role(node_id, Role::Manager).await?;
        self.swarm.managers.lock().await.insert(self.node.clone());
        Ok(SwarmReceipt::Role { node_id: node_id.to_owned(), before })
    }

    /// Makes a manager a worker. If the node restarts during the demotion, it may never become a worker by itself. Then
    /// it leaves and joins again as a worker.
    pub(super) async fn demote(self, node_id: &str) -> Result<SwarmReceipt, StepError> {
        self.swarm.demoted.lock().await.insert(self.node.clone());
        self.swarm.managers.lock().await.remove(self.node);
        let manager = self.manager().await?;
        self.managers_decide_without(&manager, node_id).await?;
        let before = match manager.set_role(node_id, Role::Worker).await {
            // This may be done already, if the connection was lost after it.
            Ok(before) => Some(if self.again { Role::Manager } else { before }),
            // The node has restarted and made itself a manager again, after the other managers had removed it.
            Err(skep_engine::Error::Timeout { .. }) if !self.is_certified_manager().await? => None,
            Err(error) => return Err(error.into()),
        };
        if let Some(before) = before
            && self.becomes_worker().await?
        {
            return Ok(SwarmReceipt::Role { node_id: node_id.to_owned(), before });
        }
        let Some(address) = self.demoted_address(&manager, node_id).await? else {
            let help = "run `skep up` again: the node then leaves the swarm and joins again";
            return self.fail("was demoted, but swarm mode does not work there", help);
        };
        let old = self.leave_to_rejoin(node_id, Role::Worker, address).await?;
        self.join(Role::Worker, address).await?;
        self.take_over(old).await?;
        Ok(SwarmReceipt::Role { node_id: self.own.node_id().await?, before: before.unwrap_or(Role::Manager) })
    }

    /// The address that a node advertises. skep remembers it, because no engine knows it after the node has left.
    async fn demoted_address(self, manager: &Engine, node_id: &str) -> Result<Option<IpAddr>, StepError> {
        if let Some(known) = self.swarm.addresses.lock().await.get(self.node) {
            return Ok(Some(*known));
        }
        let known = [
            Some(self.own.local().await?.node_addr),
            manager.record(node_id).await?.map(|record| record.addr),
        ];
        let mut addresses = known.into_iter().flatten().filter_map(|addr| addr.parse().ok());
        let address = addresses.find(|address: &IpAddr| !address.is_unspecified());
        self.swarm.addresses.lock().await.extend(address.map(|address| (self.node.clone(), address)));
        Ok(address)
    }

    /// Waits until a demoted node has the certificate of a worker. If the node restarts before that, it comes back as a
    /// manager, whatever the other managers have on record. Returns false if the node will not get the certificate by
    /// itself.
    async fn becomes_worker(self) -> Result<bool, StepError> {
        let node = self.node;
        let mut wait = Wait::new(format!("{node} to get the certificate of a worker"), RENEWING);
        let mut failed = None;
        loop {
            let is_certified_manager = self.is_certified_manager().await?;
            match self.own.local().await?.state {
                SwarmState::Inactive => return Ok(false),
                SwarmState::Error => {
                    if failed.get_or_insert_with(Instant::now).elapsed() > FAILED {
                        return Ok(false);
                    }
                }
                SwarmState::Active if !is_certified_manager => return Ok(true),
                SwarmState::Active | SwarmState::Pending | SwarmState::Locked => failed = None,
            }
            if !wait.goes_on().await {
                let cause = "was demoted, but its engine still has the certificate of a manager";
                let help = format!(
                    "do not restart {node} until that has changed; look at `journalctl -u docker` there"
                );
                return self.fail(cause, help);
            }
        }
    }

    async fn is_certified_manager(self) -> Result<bool, StepError> {
        Ok(is_certified_manager(&self.swarm.swarm_files(self.node).await?.certificate))
    }
}
