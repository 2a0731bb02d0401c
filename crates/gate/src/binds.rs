//! Safeguard: a task that moves or restarts finds the files and folders that it binds. A deployment checks that for its
//! own tasks.

use std::path::Path;

use skep_base::words::list;
use skep_docker::Spec;
use skep_inventory::model::NodeName;
use skep_stack::plan::advice;

use super::forecast::{Cause, Forecast};
use super::hardware::{CONNECT, is_unplugged};
use super::{GateInput, Verdict};

const COPY: &str = "copy it there first, or place it with `files` in the inventory and run `skep up`";

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    judge_moves(input, forecast, verdict);
    if forecast.is_without_files {
        judge_restarts(input, forecast, verdict);
    }
}

/// A running task keeps a file that was removed, but its successor does not start.
fn judge_restarts(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in forecast.losses().filter(|one| !one.starts_on.is_empty()) {
        let mounts = one.next.iter().flat_map(|next| Spec(next).mounts());
        for name in mounts.filter_map(|mount| mount.bound_path()) {
            for node in &one.starts_on {
                verdict.paths.entry(node.clone()).or_default().insert(name.into());
            }
            let lacks = |node| input.absent.get(node).is_some_and(|all| all.contains(Path::new(name)));
            if !one.starts_on.iter().all(lacks) {
                continue;
            }
            let nodes = Vec::from_iter(&one.starts_on);
            let message = format!(
                "{} cannot start again on {}: it binds {name}, which is not there now",
                one.service,
                list(&nodes)
            );
            verdict.refusals.push(advice(message, how_to_get(input, name, &nodes)));
        }
    }
}

fn how_to_get(input: &GateInput<'_>, path: &str, nodes: &[&NodeName]) -> &'static str {
    // A copy would land on the system's disk.
    let is_hardware = |node: &&NodeName| {
        is_unplugged(input, node, path) || input.layout.missing_disk(path, &node.0).is_some()
    };
    if Path::new(path).starts_with("/dev") || nodes.iter().any(is_hardware) { CONNECT } else { COPY }
}

fn judge_moves(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in forecast.losses().filter(|it| it.cause != Cause::Specification) {
        let paths = one.next.iter().flat_map(|next| Spec(next).mounts()).filter_map(|it| it.bound_path());
        for (name, path) in paths.map(|name| (name, Path::new(name))) {
            let arrives = |node| {
                let mut folders =
                    forecast.arrivals.iter().filter(|(to, _)| to == node).map(|it| Path::new(&it.1));
                folders.any(|folder| path.starts_with(folder) || folder.starts_with(path))
            };
            let mut lacking = Vec::new();
            for node in one.starts_on.difference(&one.runs_on).filter(|node| !arrives(*node)) {
                verdict.paths.entry(node.clone()).or_default().insert(path.to_owned());
                lacking.extend(input.absent.get(node).filter(|all| all.contains(path)).map(|_| node));
            }
            // Its data are bound to one node, so the swarm cannot try another one.
            let is_refused = one.cause == Cause::Data;
            lacking.retain(|node| is_refused || !is_unplugged(input, node, name));
            if lacking.is_empty() {
                continue;
            }
            let (service, nodes) = (&one.service, list(&lacking));
            let message =
                format!("{service} cannot start on {nodes}: it binds {name}, which is not there now");
            let help = how_to_get(input, name, &lacking);
            (if is_refused { &mut verdict.refusals } else { &mut verdict.warnings })
                .push(advice(message, help));
        }
    }
}
