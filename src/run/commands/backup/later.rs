//! The part of a restore that follows the set-up of the hosts, as its one plan shows it.

use skep_event::part::{Intention, Part};
use skep_inventory::model::NodeName;
use skep_plan::plan::PhaseName::Swarm;

/// The start of the swarm. `backup` has its time and its node, if it can be read before the machines are set up.
pub(super) fn revival(backup: Option<(&str, NodeName)>) -> Part {
    let (nodes, which) = match backup {
        Some((made, node)) => (vec![node], format!("the backup of {made}")),
        None => (Vec::new(), "the newest backup".to_owned()),
    };
    Part::Intended(Intention {
        phases: vec![Swarm],
        ..Intention::new("swarm", nodes, format!("start the swarm of {which}"))
    })
}
