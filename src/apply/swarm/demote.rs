//! Demotes managers. A demotion is finished only when the node itself has the certificate of a worker.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use tokio::time::sleep;

use super::{PAUSE, StepError, SwarmExecutor, stuck};
use crate::cluster::on_disk::is_certified_manager;
use crate::engine::{self, Engine};
use crate::facts::SwarmState;
use crate::host::Fault;
use crate::inventory::model::{NodeName, Role};
use crate::plan::swarm::SwarmReceipt;

/// How long a demoted node may take to get the certificate of a worker. Each time no manager gives it one, its engine
/// waits longer before it asks again.
const RENEWING: Duration = Duration::from_secs(300);

/// If swarm mode has failed on an engine for this long, the engine does not start it again by itself.
const FAILED: Duration = Duration::from_secs(30);

impl SwarmExecutor<'_> {
    /// Makes a manager a worker. If the node restarts during the demotion, it may never become a worker by itself. Then
    /// it leaves and joins again as a worker.
    pub(super) async fn demote(
        &self,
        node: &NodeName,
        own: &Engine,
        node_id: &str,
        again: bool,
    ) -> Result<Option<SwarmReceipt>, StepError> {
        self.demoted.lock().await.insert(node.clone());
        self.managers.lock().await.remove(node);
        let (_, manager) = self.manager(node, again).await?;
        self.managers_decide_without(node, &manager, node_id).await?;
        let before = match manager.set_role(node_id, Role::Worker).await {
            // This may be done already, if the connection was lost after it.
            Ok(before) => Some(if again { Role::Manager } else { before }),
            // The node has restarted and made itself a manager again, after the other managers had removed it.
            Err(engine::Error::Timeout { .. }) if !self.is_certified_manager(node).await? => None,
            Err(error) => return Err(stuck(node, error)),
        };
        if let Some(before) = before
            && self.becomes_worker(node, own).await?
        {
            return Ok(Some(SwarmReceipt::Role { node_id: node_id.to_owned(), before }));
        }
        let address = self.demoted_address(node, own, &manager, node_id).await?.ok_or_else(|| {
            Fault::new(node, "was demoted, but swarm mode does not work there")
                .help("run `skep up` again: the node then leaves the swarm and joins again")
        })?;
        self.rejoin(node, own, node_id, (Role::Worker, address), again).await?;
        let node_id = own.node_id().await.map_err(|error| stuck(node, error))?;
        Ok(Some(SwarmReceipt::Role { node_id, before: before.unwrap_or(Role::Manager) }))
    }

    /// The address that a node advertises. skep remembers it, because no engine knows it after the node has left.
    async fn demoted_address(
        &self,
        node: &NodeName,
        own: &Engine,
        manager: &Engine,
        node_id: &str,
    ) -> Result<Option<IpAddr>, StepError> {
        if let Some(known) = self.addresses.lock().await.get(node) {
            return Ok(Some(*known));
        }
        let read = async { Ok((own.local().await?.addr, manager.nodes().await?)) };
        let (own, records) = read.await.map_err(|error| stuck(node, error))?;
        let record = records.into_iter().find(|record| record.id == node_id).map(|record| record.addr);
        let mut addresses = [Some(own), record].into_iter().flatten().filter_map(|addr| addr.parse().ok());
        let address = addresses.find(|address: &IpAddr| !address.is_unspecified());
        self.addresses.lock().await.extend(address.map(|address| (node.clone(), address)));
        Ok(address)
    }

    /// Waits until a demoted node has the certificate of a worker. If the node restarts before that, it comes back as a
    /// manager, whatever the other managers have on record. Returns false if the node will not get the certificate by
    /// itself.
    async fn becomes_worker(&self, node: &NodeName, own: &Engine) -> Result<bool, StepError> {
        let begun = Instant::now();
        let mut failed = None;
        loop {
            let is_certified_manager = self.is_certified_manager(node).await?;
            match own.local().await.map_err(|error| stuck(node, error))?.state {
                SwarmState::Inactive => return Ok(false),
                SwarmState::Error => {
                    if failed.get_or_insert_with(Instant::now).elapsed() > FAILED {
                        return Ok(false);
                    }
                }
                SwarmState::Active if !is_certified_manager => return Ok(true),
                SwarmState::Active | SwarmState::Pending | SwarmState::Locked => failed = None,
            }
            if begun.elapsed() > RENEWING {
                let cause = "was demoted, but its engine still has the certificate of a manager";
                let help = format!(
                    "do not restart {node} until that has changed; look at `journalctl -u docker` there"
                );
                return Err(Fault::new(node, cause).help(help).into());
            }
            sleep(PAUSE).await;
        }
    }

    async fn is_certified_manager(&self, node: &NodeName) -> Result<bool, StepError> {
        Ok(is_certified_manager(&self.swarm_files(node).await?.certificate))
    }
}
