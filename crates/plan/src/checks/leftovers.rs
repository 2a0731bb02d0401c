//! Files of removed engine packages with which an `apt purge` would harm the present engine.

use skep_agent::resource::packages::leftovers::{Harm, Leftover, harmful};
use skep_inventory::model::NodeName;

use crate::cluster::{Finding, Host, NextCommand};

/// The leftovers that a host with an engine must not have, whether it has them or not. A host without an engine loses them
/// in the step that installs one.
pub(crate) fn unwanted(host: &Host) -> Vec<&'static Leftover> {
    // Without dpkg's record, each package would look removed.
    if !host.facts.engine.is_installed() || host.packages().next().is_none() {
        return Vec::new();
    }
    let is_unfinished =
        |package: &str| host.packages().flat_map(|all| &all.unfinished).any(|name| name == package);
    harmful(true, |package| host.installed(package).is_some() || is_unfinished(package)).collect()
}

/// The warning about the worst leftover of a host. None if it has none.
pub fn warning(node: &NodeName, host: &Host) -> Option<Finding> {
    let worst = unwanted(host).into_iter().find(|leftover| host.text(leftover.path).is_some())?;
    let harm = match worst.harm {
        Harm::DeletesData => "delete all volumes and the swarm",
        Harm::DisablesEngine => "keep the engine from starting at boot",
    };
    let message = format!("on {node}, `apt purge` of the removed package {} would {harm}", worst.package);
    let finding = Finding::warning(message).about([node.clone()]).seen(worst.path, "runs at the purge");
    Some(finding.then_run(NextCommand::up("removes the scripts of that package")))
}
