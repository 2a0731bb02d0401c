//! Replaces the root certificate of the swarm.

use std::time::Duration;

use skep_agent::host::Fault;
use skep_agent::resource::Progress;
use skep_inventory::model::NodeName;
use skep_wait::Wait;

use super::{StepError, SwarmExecutor};

/// How long the members may take. The managers ask 30 members for a new certificate every three seconds, and those then
/// wait for each other.
const LIMIT: Duration = Duration::from_secs(300);

impl SwarmExecutor<'_> {
    /// Replaces the root certificate, and waits until all members have a new one.
    pub(in crate::apply) async fn replace_root(
        &self,
        node: &NodeName,
        report: &impl Fn(Progress),
    ) -> Result<(), StepError> {
        let (_, manager) = self.manager(node, false).await?;
        let before = manager.replace_root().await?;
        let mut wait = Wait::new("the new certificates of the members", LIMIT).shown_by_caller();
        loop {
            // Managers choose a new leader if the old one renews its certificate, and cannot answer then.
            if let Ok(change) = manager.root_change(&before).await {
                if change.done && manager.end_root_change().await.is_ok() {
                    return Ok(());
                }
                let (done, total) = (change.renewed as u64, change.nodes as u64);
                report(Progress { text: wait.to_string(), done, total });
            }
            if !wait.goes_on().await {
                let cause = format!("not all members have a new certificate after {} s", LIMIT.as_secs());
                return Err(Fault::new("root certificate", cause)
                    .help("the swarm continues by itself once all members answer: look at `skep status`")
                    .into());
            }
        }
    }
}
