//! Members that an earlier upgrade has left without a working engine. The same package would do that to the next node.

use skep_agent::facts::Engine;
use skep_inventory::model::NodeName;

use crate::cluster::membership::is_ready;
use crate::cluster::{AVAILABILITY_LABEL, ClusterView, Finding, is_labelled, join};
use crate::plan::Step;

/// The members whose engine is stopped, and those that skep has drained and that are not back.
pub(super) fn nodes(view: &ClusterView<'_>) -> Vec<NodeName> {
    let is_sick = |name: &&NodeName| {
        let is_stopped =
            view.hosts.get(name).is_some_and(|host| host.facts.engine == Engine::Stopped { swarm: true });
        let mut records = view.membership().records().filter(|record| is_labelled(record, name));
        is_stopped
            || records.any(|record| record.labels.contains_key(AVAILABILITY_LABEL) && !is_ready(record))
    };
    view.inventory.nodes.iter().map(|node| &node.name).filter(is_sick).cloned().collect()
}

/// Refuses steps that stop other engines, if they leave a sick node as it is.
pub(super) fn refusals(sick: &[NodeName], steps: &[Step]) -> Vec<Finding> {
    let mut others: Vec<_> =
        steps.iter().map(|step| step.node.clone()).filter(|node| !sick.contains(node)).collect();
    others.dedup();
    if others.is_empty() {
        return Vec::new();
    }
    let stays_sick = |node: &&NodeName| steps.iter().all(|step| step.node != **node);
    sick.iter().filter(stays_sick).map(|node| refusal(node, &others)).collect()
}

fn refusal(sick: &NodeName, others: &[NodeName]) -> Finding {
    let message = format!(
        "{sick} is down, and its last upgrade may be the cause, so skep does not upgrade {}",
        join(others)
    );
    let help = format!(
        "bring {sick} back first: `skep status` shows why it is down, and /var/log/apt/history.log there has its old versions; \
         once the sources have a fixed version, this command gives it to {sick} first"
    );
    // It also holds with a `--limit` that leaves the sick node out.
    Finding::new(others, message, help)
}
