//! Plans `skep node reboot`: one node after another is drained, rebooted and made available again.

use skep_inventory::model::NodeName;

use super::in_turn::{Absence, may_be_away, warn_of_lock};
use super::reboot::{self, is_this_computer};
use crate::cluster::obstacle::why_unread;
use crate::cluster::{ClusterView, Finding, Host};
use crate::plan::{PhaseName, Plan};

/// The plan after which these nodes have rebooted. If one of them cannot be away, none is rebooted.
pub fn reboot(view: &ClusterView<'_>, nodes: &[NodeName]) -> Plan {
    let membership = view.membership();
    let mut chosen: Vec<_> =
        view.inventory.nodes.iter().map(|node| &node.name).filter(|name| nodes.contains(name)).collect();
    // With the leader last, the managers elect a new one only once.
    chosen.sort_by_key(|name| membership.named(name).is_some_and(|record| record.leader));
    let mut found = Plan::default();
    let mut steps = Vec::new();
    for name in chosen {
        match host_to_reboot(view, name) {
            Ok(host) if may_be_away(name, Absence::Reboot, membership, &mut found) => {
                warn_of_lock(name, membership, &mut found);
                steps.extend(reboot::steps(name, host, "and wait until it is back".to_owned(), membership));
            }
            Ok(_) => {}
            Err(problem) => found.problems.push(problem),
        }
    }
    if !found.problems.is_empty() {
        return Plan::refused(found.problems);
    }
    Plan { warnings: found.warnings, ..Plan::of(PhaseName::Kernel, steps) }
}

fn host_to_reboot<'v>(view: &ClusterView<'v>, name: &NodeName) -> Result<&'v Host, Finding> {
    let Some(host) = view.hosts.get(name) else {
        let why = why_unread(std::slice::from_ref(name), view.obstacles, "did not answer");
        return Err(Finding::of(
            name,
            format!("{why}, so skep cannot reboot it"),
            "`skep status` shows more",
        ));
    };
    if is_this_computer(view, name) {
        let help = format!(
            "run `skep node drain {name}` and `sudo reboot`; afterwards, `skep node activate {name}`"
        );
        return Err(Finding::of(
            name,
            format!("skep runs on {name}, so its reboot would end this run"),
            help,
        ));
    }
    Ok(host)
}
