//! Safeguard: a task that moves finds the files and folders that it binds. A deployment checks that for its own tasks.

use std::path::Path;

use skep_base::words::list;
use skep_docker::Spec;
use skep_inventory::model::NodeName;
use skep_stack::plan::advice;

use super::forecast::{Cause, Forecast};
use super::hardware::{CONNECT, is_unplugged};
use super::{GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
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
            // A copy would land on the system's disk.
            let is_hardware = |node: &&NodeName| {
                is_unplugged(input, node, name) || input.layout.missing_disk(name, &node.0).is_some()
            };
            let help = match path.starts_with("/dev") || lacking.iter().any(is_hardware) {
                true => CONNECT,
                false => "copy it there first, or place it with `files` in the inventory and run `skep up`",
            };
            (if is_refused { &mut verdict.refusals } else { &mut verdict.warnings })
                .push(advice(message, help));
        }
    }
}
