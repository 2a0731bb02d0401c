//! Safeguard: a task that moves or restarts finds the files and folders that it binds.
//!
//! - A restart, a rollback or the update of an image is refused if all nodes of the service lack a path.
//! - A move together with the service's data is refused if the new node lacks it.
//! - Any other move gets a warning for the new nodes that lack it.
//!
//! The services of a deployment are left to `nodes::judge_hosts`, which also checks the new ones.

use std::path::Path;

use skep_base::words::list;
use skep_inventory::model::NodeName;
use skep_stack::plan::advice;

use super::hardware::{CONNECT, add_a_disk};
use crate::forecast::{Cause, Disruption, Forecast};
use crate::{GateInput, Origin, Verdict};

const COPY: &str = "copy it there first, or place it with `files` in the inventory and run `skep up`";

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    let is_deployment = matches!(input.origin, Origin::Deployment(_));
    for one in forecast.with_stopping_tasks() {
        let mounts = one.next.iter().flat_map(|next| next.mounts());
        for path in mounts.filter_map(|mount| mount.bound_path()) {
            if one.cause != Cause::Specification {
                judge_move(input, forecast, one, path, verdict);
            } else if !is_deployment {
                judge_restart(input, one, path, verdict);
            }
        }
    }
}

/// A running task keeps a file that was removed, but its successor does not start.
fn judge_restart(input: &GateInput<'_>, one: &Disruption, path: &str, verdict: &mut Verdict) {
    let nodes = Vec::from_iter(&one.starts_on);
    verdict.ask_for(path, &nodes);
    if nodes.is_empty() || !nodes.iter().all(|node| input.facts.lacks(node, path)) {
        return;
    }
    let message = format!(
        "{} cannot start again on {}: it binds {path}, which is not there now",
        one.service,
        list(&nodes)
    );
    verdict.refusals.push(advice(message, how_to_get(input, path, &nodes)));
}

fn judge_move(
    input: &GateInput<'_>,
    forecast: &Forecast,
    one: &Disruption,
    path: &str,
    verdict: &mut Verdict,
) {
    let new_nodes = one.new_nodes();
    let mut nodes: Vec<_> = new_nodes.iter().filter(|node| !forecast.brings(node, path.as_ref())).collect();
    verdict.ask_for(path, &nodes);
    nodes.retain(|node| input.facts.lacks(node, path));
    // A service that follows its data has one node, so the swarm cannot try another one.
    let has_no_choice = one.cause == Cause::Data;
    if !has_no_choice {
        // The safeguard `hardware` has warned of these.
        nodes.retain(|node| !input.facts.is_unusable(node, path));
    }
    if nodes.is_empty() {
        return;
    }
    let message =
        format!("{} cannot start on {}: it binds {path}, which is not there now", one.service, list(&nodes));
    let finding = advice(message, how_to_get(input, path, &nodes));
    if has_no_choice {
        verdict.refusals.push(finding);
    } else {
        verdict.warnings.push(finding);
    }
}

fn how_to_get(input: &GateInput<'_>, path: &str, nodes: &[&NodeName]) -> String {
    let is_unusable = nodes.iter().any(|node| input.facts.is_unusable(node, path));
    if is_unusable || Path::new(path).starts_with("/dev") {
        return CONNECT.to_owned();
    }
    // A copy would land on the system's disk.
    for node in nodes {
        if let Some((_, at)) = input.layout.missing_disk(path, &node.0) {
            return add_a_disk(node, at);
        }
    }
    COPY.to_owned()
}
