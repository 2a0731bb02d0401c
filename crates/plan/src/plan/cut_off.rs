//! Brings nodes back into the overlay networks, after the other engines have lost track of them.
//!
//! The swarm still has such a node as ready. Only a real restart of its engine ends that.

use std::collections::BTreeSet;

use skep_agent::resource::{Change, daemon};
use skep_inventory::model::NodeName;

use super::Repair;
use crate::cluster::{ClusterView, Finding};
use crate::plan::in_turn::in_turn;
use crate::plan::{Action, PhaseName, Plan, Step};

/// The plan that follows these repairs. The engine of a copied card announces itself with the address of its original. The
/// other engines take that for a restart, and ignore the original from then on.
pub fn restart_originals(view: &ClusterView<'_>, repairs: &Plan) -> Plan {
    let originals = repairs.steps().filter_map(|(_, step)| original(&step.action)).cloned().collect();
    restart(view, &originals, |node| {
        format!("the copy of {node} may have cut it off from the overlay networks")
    })
}

/// The plan for nodes that have lost others in the overlay networks, as after `docker swarm init --force-new-cluster`.
pub fn restart_cut_off(view: &ClusterView<'_>, nodes: &BTreeSet<NodeName>) -> Plan {
    restart(view, nodes, |node| {
        format!("packets of overlay networks do not reach {node} from all nodes, although its ports are open")
    })
}

fn restart(view: &ClusterView<'_>, nodes: &BTreeSet<NodeName>, cause: fn(&NodeName) -> String) -> Plan {
    let mut found = Plan::default();
    let mut steps = Vec::new();
    for node in nodes {
        let help = if view.choices.includes(node) {
            steps.push(Step::change(node, Change::Daemon(daemon::Change::restart())));
            format!("the engine of {node} restarts in this plan, which ends that")
        } else {
            format!("after this run: `skep node reboot {node}`")
        };
        found.warn([Finding::new(&[], cause(node), help)]);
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
