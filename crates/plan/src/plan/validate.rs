//! Checks all hosts before anything is changed.

use skep_agent::resource::Problem;
use skep_inventory::model::{EngineSource, Inventory, NodeName};

use crate::cluster::twins::Identity;
use crate::cluster::{ClusterView, Finding, Host};
use crate::plan::{clones, obstacles, projects};
use crate::rules::{clocks, distribution};

/// Why nothing may be changed; empty if everything may be changed.
pub(super) fn refusals(view: &ClusterView<'_>) -> Vec<Finding> {
    let mut refusals = Vec::new();
    let repairs = clones::read(view);
    if repairs.is_empty() {
        refusals.extend(Identity::REFUSED.into_iter().flat_map(|identity| identity.findings(view)));
    }
    refusals.extend(repairs.refusals);
    refusals.extend(clocks::refusals(view));
    for (node, host) in view.hosts {
        refusals.extend(unsupported(view, node, host));
        refusals.extend(projects::refusal(view, node, host));
    }
    refusals
}

/// Why skep cannot work with a host.
fn unsupported(view: &ClusterView<'_>, node: &NodeName, host: &Host) -> Vec<Finding> {
    let refusal = |(cause, help): (String, String)| Finding::of(node, format!("{node} {cause}"), help);
    let unfit = unfit(host).into_iter().map(|(cause, help)| (cause, help.to_owned()));
    let snap = obstacles::snap(host).map(|problem| (problem.message, problem.help));
    let no_engine = nothing_to_keep(view.inventory, host).map(|it| (format!("has {}", it.message), it.help));
    unfit.chain(snap.or(no_engine)).map(refusal).collect()
}

/// Why skep cannot work with a host, whatever the inventory wants of it, and what the user can do.
pub fn unfit(host: &Host) -> Vec<(String, &'static str)> {
    let system = &host.facts.system;
    let unknown = !distribution::supported(system);
    let unknown = unknown.then(|| {
        (format!("runs {}, which skep does not know", system.pretty_name), "use Debian, Ubuntu or Armbian")
    });
    let other_init = !system.systemd;
    let other_init =
        other_init.then(|| ("does not run systemd".to_owned(), "use an image whose process 1 is systemd"));
    unknown.into_iter().chain(other_init).collect()
}

/// Reports a host without an engine if the inventory says `source: keep`.
pub fn nothing_to_keep(inventory: &Inventory, host: &Host) -> Option<Problem> {
    let wanted = inventory.engine.source == EngineSource::Keep && !host.facts.engine.is_installed();
    wanted.then(|| Problem {
        message: "no Docker engine, and `engine.source` is `keep`".to_owned(),
        help: "install one, or set `engine.source: distro`".to_owned(),
    })
}
