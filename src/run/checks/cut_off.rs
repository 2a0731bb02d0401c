//! Restarts the engine of a member, if the comparison has found that the overlay networks have lost it.

use std::collections::BTreeSet;

use skep_gate::Difference;
use skep_plan::plan;

use crate::run::checks::probes;
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{execute, gate};

/// Sends no request if no node is cut off. If the restart is refused or declined, the difference stays.
pub(crate) async fn cure(flow: &mut Workflow<'_>) {
    let nodes = flow.differences.iter().filter_map(Difference::cut_off);
    let nodes: BTreeSet<_> = nodes.filter(|node| flow.run.choices.includes(node)).cloned().collect();
    if nodes.is_empty() || !flow.is_well() || flow.has_tried_restart {
        return;
    }
    flow.has_tried_restart = true;
    flow.look_again().await;
    let view = flow.view();
    let reach = probes::reach::drive_newcomers(&view, &flow.fleet.sessions, &nodes).await;
    // A restart opens no port.
    if !skep_audit::joined::findings(&view, &reach, &nodes).is_empty() {
        return;
    }
    let decision = gate::for_hosts(flow.connections(), plan::restart_cut_off(&view, &nodes)).await;
    if decision.plan().is_empty() || !decision.plan().refusals.is_empty() {
        return;
    }
    if let Some(restarts) = flow.agree(DO_THIS, decision) {
        // This plan ends with a comparison of the same paths.
        flow.differences.retain(|difference| difference.cut_off().is_none_or(|node| !nodes.contains(node)));
        execute::steps(flow, &restarts).await;
    }
}
