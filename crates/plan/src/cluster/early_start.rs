//! Engines that have started while the clock was behind the member's certificate.
//!
//! Docker does not wait for the time. Its swarm mode then stays off, also when the clock is right a minute later.

use skep_agent::facts::SwarmState;
use skep_inventory::model::NodeName;

use crate::cluster::certificate::Certificate;
use crate::cluster::{Finding, Host, NextCommand};

/// Whether the engine has refused its own certificate as not valid yet.
pub(crate) fn has_started_early(host: &Host) -> bool {
    let swarm = host.engine().map(|engine| &engine.swarm);
    swarm.is_some_and(|swarm| swarm.state == SwarmState::Error && swarm.error.contains("not valid before"))
}

/// Whether the certificate is valid by the host's present clock.
pub(crate) fn is_valid_by_now(host: &Host) -> bool {
    let certificate = Certificate::parse(&host.facts.swarm_files.certificate);
    certificate.is_ok_and(|certificate| certificate.from_ms <= host.facts.clock.unix_ms)
}

/// The finding for an engine that has started early. None for any other.
pub(super) fn finding(node: &NodeName, host: &Host) -> Option<Finding> {
    if !has_started_early(host) {
        return None;
    }
    let message =
        format!("the engine of {node} has started before its clock was set, and has refused its certificate");
    if is_valid_by_now(host) {
        return Some(Finding::fixed_by(node, message, NextCommand::up("restarts that engine")));
    }
    let help = format!("set the clock with `timedatectl set-ntp true` on {node}, then run `skep up`");
    Some(Finding::of(node, message, help))
}
