//! Brings the original of a copied card back into the overlay networks.
//!
//! The engine of a copy announces itself with the address of its original. The other engines take that for a restart, and
//! ignore the original from then on. The swarm still has it as ready. Only a real restart of its engine ends that.

use std::collections::BTreeSet;

use skep_agent::resource::{Change, daemon};
use skep_inventory::model::NodeName;

use super::Repair;
use crate::cluster::{ClusterView, Finding};
use crate::plan::in_turn::in_turn;
use crate::plan::{Action, PhaseName, Plan, Step};

/// The plan that follows these repairs.
pub fn restart_originals(view: &ClusterView<'_>, repairs: &Plan) -> Plan {
    let originals: BTreeSet<_> = repairs.steps().filter_map(|(_, step)| original(&step.action)).collect();
    let mut found = Plan::default();
    let mut steps = Vec::new();
    for node in originals {
        let message = format!("the copy of {node} may have cut it off from the overlay networks");
        let help = if view.choices.includes(node) {
            steps.push(Step::change(node, Change::Daemon(daemon::Change::restart())));
            format!("the engine of {node} restarts in this plan, which ends that")
        } else {
            format!("after this run: `skep node reboot {node}`")
        };
        found.warn([Finding::new(&[], message, help)]);
    }
    // The next plan makes the other nodes available that an earlier run has left drained.
    let nodes = view.inventory.nodes.iter().map(|node| node.name.clone());
    let others = nodes.filter(|node| steps.iter().all(|step| step.node != *node)).collect();
    let steps = in_turn(view, &others, steps, &mut found);
    Plan { phases: Plan::of(PhaseName::Engine, steps).phases, ..found }
}

fn original(action: &Action) -> Option<&NodeName> {
    let Action::Repair(Repair::Engine { member: Some(copied), .. }) = action else { return None };
    Some(&copied.of)
}
