//! Restarts the engine of a member that the managers do not hear from.

use skep_agent::host::Fault;
use skep_agent::resource::{Change, daemon};
use skep_inventory::model::NodeName;

use super::Executor;

impl Executor<'_> {
    /// Restarts the engine and waits until the managers see the member as ready. Nothing is restarted if they see it as
    /// ready again already, because this run may have restarted it for another reason. Nothing is restarted either if
    /// the node cannot connect to any manager, because that would not help.
    pub(super) async fn restart_engine(&self, node: &NodeName, node_id: &str) -> Result<(), Fault> {
        let is_ready_again = async |again| {
            let (_, manager) = self.swarm.manager(node, again).await?;
            if manager.sees_ready(node_id).await? {
                return Ok(true);
            }
            let addresses = manager.manager_addresses().await?;
            self.swarm.reaches_a_manager(node, &addresses).await?;
            Ok(false)
        };
        if self.through(node, is_ready_again).await? {
            return Ok(());
        }
        self.restart_member(node, node_id).await
    }

    /// Restarts the engine, and waits until its member is back.
    pub(super) async fn restart_member(&self, node: &NodeName, node_id: &str) -> Result<(), Fault> {
        self.swarm.before_restart(node).await;
        self.change(node, &Change::Daemon(daemon::Change::restart())).await?;
        self.await_member(node, Some(node_id)).await
    }
}
