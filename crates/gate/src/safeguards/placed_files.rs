//! Safeguard: a plan that removes placed files names the services that bind them.
//!
//! It only warns, because `skep up` may deploy such a service without its bind after the plan of hosts.

use skep_base::words::list;
use skep_plan::cluster::placement::may_run_on;
use skep_stack::plan::advice;

use crate::forecast::{Forecast, Nodes, names};
use crate::{GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for spec in input.swarm.specs().filter(|spec| !spec.is_off()) {
        let allowed = names(may_run_on(spec, &forecast.members));
        for bound in spec.mounts().filter_map(|mount| mount.bound_path()) {
            let removals = forecast.removed_files.iter().filter(|removed| removed.affects(bound.as_ref()));
            let losing: Nodes = removals.map(|removed| removed.node.clone()).collect();
            let nodes = Vec::from_iter(losing.intersection(&allowed));
            if nodes.is_empty() {
                continue;
            }
            let message = format!(
                "{} binds {bound}, and loses the files that this plan removes there on {}",
                spec.name(),
                list(&nodes)
            );
            let help = "a task cannot start without a path that it binds: keep the files in `files` of the inventory, \
                        or deploy the service without this bind";
            verdict.warnings.push(advice(message, help));
        }
    }
}
