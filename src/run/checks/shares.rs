//! Tries shares before nodes mount them, and uses them after they have changed.

use std::collections::BTreeSet;

use skep_inventory::model::{NodeName, Share};
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{Finding, Severity};
use skep_plan::plan::Plan;
use skep_view::report::{Level, finding};

use super::probes;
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
        let is_added = connections.run.edit.is_some() && finding.nodes.iter().all(is_new);
        if is_added && finding.severity == Severity::Error && connections.run.lost.is_empty() {
            plan.refusals.push(finding);
        } else {
            plan.warn(vec![finding.counted_as(Severity::Warning)]);
        }
    }
}

/// What is wrong with these shares for their clients, by the check of `skep audit --deep`.
pub(crate) async fn use_changed(flow: &mut Workflow<'_>, changed: &BTreeSet<String>) -> Vec<Finding> {
    if changed.is_empty() || !flow.is_well() {
        return Vec::new();
    }
    flow.look_again().await;
    let view = flow.view();
    let is_due = |_: &NodeName, share: &Share| changed.contains(&share.name);
    let mut used = Default::default();
    for _ in 0..TRIES {
        used = probes::shares::drive(&view, &flow.fleet.sessions, flow.run.id(), &is_due).await;
        if used.values().all(Result::is_ok) || flow.run.stop.is_asked() {
            break;
        }
    }
    // No client has a share without `mount`, so each tries to mount it.
    let has_no_mount = |node: &NodeName, _: &_, share: &Share| share.mount.is_none() && is_due(node, share);
    for warning in share_trials::of_missing_shares(flow.connections(), &Plan::default(), has_no_mount).await {
        flow.run.note(&finding(Level::Warning, &warning, flow.run.common.printer().stderr()));
    }
    skep_audit::deep::errors(&view, &used)
}
