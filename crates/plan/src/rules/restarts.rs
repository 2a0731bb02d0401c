//! Nodes that do not run what is installed on them.

use skep_inventory::model::NodeName;

use crate::cluster::{Finding, Host};

/// The warning if a package has replaced the engine's program, and the old one still runs.
pub fn outdated_engine(node: &NodeName, host: &Host) -> Option<Finding> {
    let running = host.engine()?;
    if !host.facts.engine_setup.is_outdated {
        return None;
    }
    let message =
        format!("{node} still runs Docker {}, although a package has replaced its program", running.version);
    Some(Finding::warning_of(node, message, "`skep upgrade engine` drains the node and restarts its engine"))
}

/// The warning if its packages only take effect after a reboot.
pub fn pending_reboot(node: &NodeName, host: &Host) -> Option<Finding> {
    let message = format!("{node} needs a reboot, so that it runs its new kernel and libraries");
    let finding = Finding::warning_of(node, message, format!("run `skep node reboot {node}`"));
    host.facts.usage.as_ref()?.needs_reboot.then_some(finding)
}
