//! Tries shares before nodes mount them, and uses them after they have changed.

use std::collections::BTreeSet;

use skep_audit::Deep;
use skep_inventory::model::{NodeName, Share};
use skep_inventory::sharing::mounts;
use skep_plan::checks::due::Check;
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{Finding, Severity};
use skep_plan::plan::Plan;

use super::{due, probes};
use crate::run::nodes::connections::Connections;
use crate::run::nodes::share_trials;
use crate::run::workflow::Workflow;

/// How often a share is used while it does not answer. A server that has just started may open no files for 90 seconds.
const TRIES: usize = 4;

/// Adds to a plan what servers say to the nodes that lack their shares. A new node that a server refuses is not written to the
/// inventory.
pub(crate) async fn try_missing(connections: Connections<'_>, plan: &mut Plan) {
    let view = connections.view();
    let is_new = |node: &NodeName| *view.membership().standing(node) == NodeStanding::Outside;
    let is_due = |node: &NodeName, _: &_, share: &Share| share.mount.is_some() || is_new(node);
    for finding in share_trials::of_missing_shares(connections, plan, is_due).await {
        let is_added = connections.run.file.edit.is_some() && finding.nodes.iter().all(is_new);
        if is_added && finding.severity == Severity::Error {
            plan.refusals.push(finding);
        } else {
            plan.warn(vec![finding.counted_as(Severity::Warning)]);
        }
    }
}

/// What is wrong with these shares for their clients, by the check of `skep audit --deep`. After a failure, all shares are used
/// until it passes.
pub(crate) async fn use_changed(flow: &mut Workflow<'_>, changed: &BTreeSet<String>) -> Vec<Finding> {
    let has_failed = Check::Shares.is_due(&flow.view());
    if (changed.is_empty() && !has_failed) || !flow.is_well() {
        return Vec::new();
    }
    flow.look_again().await;
    let view = flow.view();
    let is_due = |_: &NodeName, share: &Share| has_failed || changed.contains(&share.name);
    let mut used = Deep::new();
    for _ in 0..TRIES {
        used = probes::shares::drive(&view, &flow.fleet.sessions, flow.run.id(), &is_due).await;
        if used.values().all(Result::is_ok) || flow.run.stop.is_asked() {
            break;
        }
    }
    // No client has a share without `mount`, so each tries to mount it.
    let has_no_mount = |node: &NodeName, _: &_, share: &Share| share.mount.is_none() && is_due(node, share);
    let unmounted = share_trials::of_missing_shares(flow.connections(), &Plan::default(), has_no_mount).await;
    let (mut errors, warnings): (Vec<_>, Vec<_>) = skep_audit::deep::failures(&view, &used)
        .into_iter()
        .partition(|found| found.severity == Severity::Error);
    // Only a write can show that a failure has ended.
    let lacks_a_try = |node: &NodeName| {
        let mut own = mounts(view.inventory, node).filter(|(share, _)| !share.is_smb());
        own.any(|(_, mount)| !used.contains_key(&(node.clone(), mount.at.clone())))
    };
    let last = Check::Shares.last_findings(&view);
    let has_result = !errors.is_empty() || !last.iter().flat_map(|failure| &failure.nodes).any(lacks_a_try);
    for warning in unmounted.iter().chain(&warnings) {
        flow.run.warn(warning);
    }
    if has_result {
        due::note(flow, Check::Shares, &errors);
    }
    errors.retain(|error| due::fails_run(&flow.run, error));
    errors
}
