//! Takes members out of the swarm.

use skep_agent::facts::{SwarmNode, SwarmState, SwarmView};
use skep_agent::host::Fault;
use skep_base::words::count;
use skep_docker::MemberState;
use skep_engine::{Engine, Error};
use skep_inventory::model::Role;
use skep_plan::cluster::Holdings;
use skep_plan::cluster::membership::{is_manager, is_ready, kept, role};
use skep_plan::plan::swarm::SwarmReceipt;

use super::{Attempt, StepError};

impl Attempt<'_> {
    /// Drains a member, demotes it, lets it leave and removes its record. Each part may be done already, because a run
    /// may have been killed after it.
    pub(super) async fn leave(self, node_id: &str) -> Result<Option<SwarmReceipt>, StepError> {
        // This node is leaving, so it is no longer asked as a manager.
        self.swarm.demoted.lock().await.insert(self.node.clone());
        let manager = self.manager().await?;
        let (record, local) = (manager.record(node_id).await?, self.own.local().await?);
        if let Some(record) = &record {
            retire(&manager, record).await?;
        }
        if local.node_id == node_id {
            self.own.leave(false).await?;
            self.own.api().stop_former_tasks(manager.api()).await?;
        }
        manager.remove_node(node_id, local.node_id == node_id).await?;
        Ok(record.map(|record| receipt(&record, &local)))
    }

    /// Removes a member that cannot be asked to leave.
    pub(super) async fn remove(self, node_id: &str) -> Result<(), StepError> {
        let manager = self.manager().await?;
        self.managers_decide_without(&manager, node_id).await?;
        let Some(record) = manager.record(node_id).await? else { return Ok(()) };
        retire(&manager, &record).await?;
        Ok(manager.remove_node(node_id, record.state != MemberState::Down).await?)
    }

    /// Ends a swarm: its last member leaves. Fails if the swarm has other members, or holds more than `agreed`.
    pub(super) async fn dissolve(
        self,
        swarm: &str,
        agreed: Holdings,
    ) -> Result<Option<SwarmReceipt>, StepError> {
        let local = self.own.local().await?;
        if local.state == SwarmState::Inactive {
            return Ok(None);
        }
        let (nodes, holdings) = (self.own.nodes().await?, self.own.holdings().await?);
        let now = local.cluster.as_ref().map_or("", |cluster| &cluster.id);
        if now != swarm {
            let cause = format!("{} is now in another swarm, {now}", self.node);
            return Err(Fault::new("swarm", cause).into());
        }
        // The plan has checked this, but that may be minutes ago.
        let others = nodes.iter().filter(|record| record.id != local.node_id).count();
        if others > 0 || holdings.exceeds(agreed) {
            let what = if others > 0 { count(others, "other member") } else { holdings.to_string() };
            let fault = Fault::new("swarm", format!("it now has {what}, so skep does not end it"));
            return Err(fault.help("look at `skep status`, then run the same command again").into());
        }
        self.own.leave(true).await?;
        *self.swarm.ours.lock().await = None;
        Ok(nodes.iter().find(|record| record.id == local.node_id).map(|record| receipt(record, &local)))
    }
}

/// Takes its tasks and its vote from a member.
async fn retire(manager: &Engine, record: &SwarmNode) -> Result<(), Error> {
    // After an election, a member that is off is `unknown` at first.
    if is_ready(record) {
        manager.take_work_off(&record.id).await?;
    }
    if is_manager(record) {
        manager.set_role(&record.id, Role::Worker).await?;
    }
    Ok(())
}

fn receipt(record: &SwarmNode, local: &SwarmView) -> SwarmReceipt {
    let (labels, availability) = kept(record);
    let advertise = [&local.node_addr, &record.addr].into_iter().find_map(|addr| addr.parse().ok());
    SwarmReceipt::Left { role: role(record), advertise, labels, availability }
}
