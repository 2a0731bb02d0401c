//! Safeguard: data that belong on a disk never go to the system's SD card, and a task that moves finds its disk and its
//! devices. The first is a refusal, the second a warning.

use std::path::Path;

use skep_agent::backup::folders::is_folder;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::hardware::of_disk;
use skep_stack::local_files::used_on;
use skep_stack::pins;
use skep_stack::plan::advice;

use crate::forecast::{Disruption, Forecast, names};
use crate::{GateInput, Origin, Verdict};

pub(super) const CONNECT: &str = "connect its disk or device first; `skep status` shows more";

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for (node, folder) in forecast.arrivals.iter().filter(|(_, name)| is_folder(name)) {
        ask_if_unread(input, node, folder, verdict);
        verdict.refusals.extend(refusal_of_arrival(input, node, folder));
    }
    // A service that ends without a node has a warning of its own.
    for one in forecast.with_stopping_tasks().filter(|one| !one.ends_on.is_empty()) {
        judge_new_nodes(input, one, verdict);
    }
}

fn judge_new_nodes(input: &GateInput<'_>, one: &Disruption, verdict: &mut Verdict) {
    let mounts = one.next.iter().flat_map(|next| next.mounts());
    for path in mounts.filter_map(|mount| mount.path_of_node()) {
        for node in one.new_nodes() {
            ask_if_unread(input, &node, path, verdict);
            if input.facts.is_unusable(&node, path) && !is_reported_as_missing(input, &node, path) {
                let message = format!("{} may move to {node}, where {path} is not available", one.service);
                verdict.warnings.push(advice(message, CONNECT));
            }
        }
    }
}

/// Whether the safeguard of a deployment's nodes has named the path already.
fn is_reported_as_missing(input: &GateInput<'_>, node: &NodeName, path: &str) -> bool {
    let Origin::Deployment(draft) = input.origin else { return false };
    draft.deployment.facts.hosts.get(node).is_some_and(|answer| answer.missing.contains(Path::new(path)))
}

/// The answer about any path of a node comes with its disks and devices.
fn ask_if_unread(input: &GateInput<'_>, node: &NodeName, path: &str, verdict: &mut Verdict) {
    if !input.facts.hardware.contains_key(node) {
        verdict.ask_for(path, &[node]);
    }
}

/// Why a folder must not come to a node: its disk there does not work, or only another node has such a disk.
fn refusal_of_arrival(input: &GateInput<'_>, node: &NodeName, folder: &str) -> Option<Finding> {
    if let Some(disk) = input.facts.disk_with(node, folder) {
        return of_disk(node, disk);
    }
    let (owner, at) = input.layout.missing_disk(folder, &node.0)?;
    if is_there_already(input, node, folder) {
        return None;
    }
    let message = format!(
        "{folder} belongs on the disk at {}, which {owner} has and {node} does not: it would fill the system's disk",
        at.display()
    );
    Some(Finding::of(node, message, format!("choose {owner}, or {}", add_a_disk(node, at))))
}

pub(super) fn add_a_disk(node: &NodeName, at: &Path) -> String {
    let at = at.display();
    format!("add a disk for {at} to `disks` of {node}; if it needs no disk, take {at} out of `disks`")
}

/// Whether the node has the label of a folder, or runs a service with it.
fn is_there_already(GateInput { swarm, .. }: &GateInput<'_>, node: &NodeName, folder: &str) -> bool {
    names(used_on(folder, swarm, |_| true)).contains(node)
        || names(pins::labelled(&swarm.members, folder)).contains(node)
}
