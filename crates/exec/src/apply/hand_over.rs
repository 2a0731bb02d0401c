//! Moves floating addresses away from a node before its tasks stop.

use super::Executor;
use crate::inventory::model::NodeName;
use crate::plan::floating;
use crate::plan::swarm::SwarmAction;

/// A keepalived that stops tells the others to take over, and it takes nothing back after its start. So no state
/// remains if skep is killed.
const SCRIPT: &str = r#"[ -z "$(ip -o -4 address show label skep-floating)" ] || { systemctl try-restart skep-floating && sleep 0.5; }"#;

impl Executor<'_> {
    /// If this fails, the addresses still move when their services stop answering. Before a restart of the engine or a
    /// reboot, systemd does the same.
    pub(super) async fn hand_over_before(&self, node: &NodeName, action: &SwarmAction) {
        let node = match action {
            SwarmAction::Drain { .. } | SwarmAction::Leave { .. } => node.clone(),
            SwarmAction::SetAvailability { name, availability, .. } if availability == "drain" => {
                NodeName(name.clone())
            }
            _ => return,
        };
        if floating::of_node(self.inventory, &node).any(|floating| floating.on.len() > 1)
            && let Some(session) = self.sessions.get(&node)
            && let Err(fault) = session.output_of(SCRIPT, 1024).await
        {
            tracing::debug!(%node, "no address was handed over: {fault}");
        }
    }
}
