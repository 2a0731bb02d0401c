//! Safeguard: a service and the one that takes its place never have the same files or ports.

use std::collections::BTreeSet;

use serde_json::Value;
use skep_agent::backup::folders::folder_name;
use skep_docker::{Labels, Service, Spec};
use skep_stack::compare::COMMIT;
use skep_stack::plan::advice;

use super::forecast::{program, runs_on};
use super::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    // In the host's network, the swarm does not know that both need the same ports.
    let is_on_host = |spec: &Value| Spec(spec).template().networks().any(|name| name == "host");
    let renamed = forecast
        .disruptions
        .iter()
        .filter(|it| it.next.is_none() && forecast.replacement(it).is_some_and(is_on_host));
    verdict.stop_first.extend(renamed.map(|it| it.service.clone()));
    for one in &forecast.disruptions {
        let Some(next) = one.next.as_ref().filter(|next| !Spec(next).is_off()) else { continue };
        let new = &written(Spec(next)) - &one.before.as_ref().map(Spec).map(written).unwrap_or_default();
        if new.is_empty() {
            continue;
        }
        let shared = |other: &Value| written(Spec(other)).intersection(&new).next().cloned();
        let removed = forecast
            .disruptions
            .iter()
            .filter(|it| it.next.is_none() && it.before.as_ref().and_then(shared).is_some());
        verdict.stop_first.extend(removed.map(|it| it.service.clone()));
        // Another program, such as one that makes dumps, may be meant to work beside it.
        for other in
            input.swarm.services.iter().filter(|it| Labels::of(it).stack() != Spec(next).labels().stack())
        {
            let spec = Service(other).spec();
            if let Some(files) = shared(spec.0)
                .filter(|_| program(spec) == program(Spec(next)) && !verdict.stop_first.contains(spec.name()))
                && !runs_on(Service(other), input.swarm).is_disjoint(&one.starts_on)
            {
                let message = format!(
                    "{} may write to {files} beside {}, which has the same image",
                    one.service,
                    spec.name()
                );
                verdict.warnings.push(advice(message, "two writers destroy a database: if this is that stack under a new name, remove the old one first"));
            }
        }
        for old in forecast
            .orphans
            .iter()
            .filter(|old| !Spec(old).is_off() && program(Spec(old)) == program(Spec(next)))
        {
            let (service, name) = (&one.service, Spec(old).name());
            let help = match Spec(next).labels().get(COMMIT) {
                Some(_) => format!(
                    "if {name} is its new name, commit that and push it; otherwise deploy the stack from your computer with `--prune`"
                ),
                None => format!(
                    "deploy the whole stack with `--prune`, which stops {name} first; if both should run, name both in the files"
                ),
            };
            verdict.refusals.extend(shared(old).map(|files| {
                advice(
                    format!("{service} would write to {files} beside {name}, which the files no longer have"),
                    help,
                )
            }));
        }
    }
}

/// Volumes on a server count too: two writers destroy a database there as well.
pub(super) fn written(spec: Spec<'_>) -> BTreeSet<String> {
    let mounts = spec.mounts().filter(|mount| mount.is_writable());
    mounts
        .filter_map(|mount| mount.path_of_node().map_or(mount.source().map(str::to_owned), folder_name))
        .collect()
}
