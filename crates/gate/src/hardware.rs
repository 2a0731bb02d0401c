//! Safeguard: data that belong on a disk never go to the card, and a successor finds its disk and its devices.

use std::path::Path;

use skep_agent::facts::hardware::{DataDisk, Hardware};
use skep_docker::{Node, Service, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::hardware::of_disk;
use skep_stack::local_files::data_of;
use skep_stack::pins;
use skep_stack::plan::advice;

use super::forecast::{Forecast, runs_on};
use super::{GateInput, Verdict};

pub(super) const CONNECT: &str = "connect its disk or device first; `skep status` shows more";

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    verdict
        .refusals
        .extend(forecast.arrivals.iter().filter_map(|(node, folder)| unfit_for(input, node, folder)));
    for one in forecast.losses() {
        for path in
            one.next.iter().flat_map(|next| Spec(next).mounts()).filter_map(|mount| mount.path_of_node())
        {
            for node in one.starts_on.difference(&one.runs_on) {
                if is_unplugged(input, node, path) {
                    let message =
                        format!("{} may move to {node}, where {path} is not available", one.service);
                    verdict.warnings.push(advice(message, CONNECT));
                }
            }
        }
    }
}

/// Whether a path is on a disk or device that the node should have, and lacks now.
pub(super) fn is_unplugged(input: &GateInput<'_>, node: &NodeName, path: &str) -> bool {
    hardware(input, node).is_some_and(|it| it.missing.iter().any(|own| Path::new(path).starts_with(own)))
        || disk_with(input, node, path).and_then(|disk| of_disk(node, disk)).is_some()
}

fn hardware<'i>(input: &GateInput<'i>, node: &NodeName) -> Option<&'i Hardware> {
    Some(&input.hosts.get(node)?.facts.surroundings.hardware)
}

fn disk_with<'i>(input: &GateInput<'i>, node: &NodeName, path: &str) -> Option<&'i DataDisk> {
    hardware(input, node)?
        .disks
        .iter()
        .filter(|disk| Path::new(path).starts_with(&disk.at))
        .max_by_key(|disk| &disk.at)
}

/// Why a folder must not come to a node.
fn unfit_for(input: &GateInput<'_>, node: &NodeName, folder: &str) -> Option<Finding> {
    if let Some(disk) = disk_with(input, node, folder) {
        return of_disk(node, disk);
    }
    let ((owner, at), swarm) = (input.layout.missing_disk(folder, &node.0)?, input.swarm);
    let mut users =
        swarm.services.iter().filter(|service| data_of(Service(service).spec().0).any(|own| own == folder));
    let is_there = users.any(|service| runs_on(Service(service), swarm).contains(node))
        || swarm
            .nodes
            .iter()
            .any(|member| Node(member).name() == node.0 && pins::place(member, folder).is_some());
    let at = at.display();
    let message = format!(
        "{folder} belongs on the disk at {at}, which {owner} has and {node} does not: it would fill the system's disk"
    );
    let help = format!(
        "choose {owner}, or add a disk for {at} to `disks` of {node}; if it needs no disk, take {at} out of `disks`"
    );
    (!is_there).then(|| Finding::of(node, message, help))
}
