//! Safeguard: a task that moves finds the files and folders that it binds. A deployment checks that for its own tasks.

use std::path::Path;

use skep_base::words::list;
use skep_docker::Spec;
use skep_stack::plan::advice;

use super::forecast::{Cause, Forecast};
use super::{GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in forecast.losses().filter(|it| it.cause != Cause::Specification) {
        let paths = one.next.iter().flat_map(|next| Spec(next).mounts()).filter_map(|it| it.bound_path());
        for path in paths.map(Path::new) {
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
            if lacking.is_empty() {
                continue;
            }
            let (service, nodes, path) = (&one.service, list(&lacking), path.display());
            let message =
                format!("{service} cannot start on {nodes}: it binds {path}, which is not there now");
            let help = "copy it there first, or place it with `files` in the inventory and run `skep up`";
            // Its data are bound to one node, so the swarm cannot try another one.
            let findings =
                if one.cause == Cause::Data { &mut verdict.refusals } else { &mut verdict.warnings };
            findings.push(advice(message, help));
        }
    }
}
