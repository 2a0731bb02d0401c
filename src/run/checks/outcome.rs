//! What is still not as the plans of a run have promised, when the run ends.

use skep_gate::Difference;
use skep_plan::cluster::Finding;

use crate::run::nodes::connections::Connections;

/// The differences that later parts of the run have not ended. Sends no request if there were none.
pub(crate) async fn remaining(
    connections: Connections<'_>,
    mut differences: Vec<Difference>,
) -> Vec<Finding> {
    differences.retain(|difference| !difference.is_reported);
    if !differences.is_empty()
        && let Some(manager) = connections.manager()
        && let Ok(swarm) = manager.task_snapshot().await
    {
        differences.retain(|difference| !difference.has_ended(&swarm));
    }
    let mut findings = Vec::new();
    for difference in differences {
        difference.finding.merge_into(&mut findings);
    }
    findings
}
