//! Which steps may run at the same time.

use super::Placed;
use crate::inventory::model::Role;
use crate::plan::swarm::SwarmAction;
use crate::plan::{Action, Repair, Step};
use crate::resource::Change;
use crate::resource::Effect;

/// How a step affects the steps of other nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exclusion {
    /// It does not affect them.
    None,
    /// It takes a share or a program away from the node's containers, so only one node does this at a time. The node
    /// stays in the swarm, even if the step fails.
    Interrupt,
    /// It stops the engine for a while, so only one node does this at a time. If a node does not come back, no other
    /// node does it.
    Restart,
    /// It changes which nodes are managers. If it fails, no other node changes its role.
    Managers,
    /// It changes the swarm in another way. If the swarm cannot be made, the other nodes have nothing to join.
    Swarm,
    /// It is a hook on this computer. It runs for all nodes, so if it fails, no node does anything more.
    ControllerHook,
}

/// Divides the steps of a phase into turns. Steps that follow each other and may run at the same time share a turn.
/// Every other step has its own turn.
pub(super) fn turns<'a>(steps: &[Placed<'a>]) -> Vec<Vec<Placed<'a>>> {
    let mut turns: Vec<Vec<Placed<'a>>> = Vec::new();
    for step in steps {
        match turns.last_mut() {
            Some(turn) if may_share_turn(turn[0].1) && may_share_turn(step.1) => turn.push(*step),
            _ => turns.push(vec![*step]),
        }
    }
    turns
}

/// Whether a step may run at the same time as steps of other nodes. Managers are changed one at a time, and engines are
/// restarted one at a time. Workers take no part in the raft store, and all other steps affect only their own node.
fn may_share_turn(step: &Step) -> bool {
    match &step.action {
        Action::Swarm(SwarmAction::Join { role: Role::Worker, .. } | SwarmAction::Label { .. }) => true,
        // Nodes whose tasks would notice are drained before, and these steps have turns of their own.
        Action::Volumes(_) => true,
        _ => exclusion(step) == Exclusion::None,
    }
}

pub(super) fn exclusion(step: &Step) -> Exclusion {
    match &step.action {
        Action::Swarm(SwarmAction::Drain { .. } | SwarmAction::Undrain { .. })
        | Action::Volumes(_)
        | Action::Repair(Repair::Engine { .. }) => Exclusion::Restart,
        Action::Swarm(action) if action.changes_managers() => Exclusion::Managers,
        Action::Swarm(_) => Exclusion::Swarm,
        Action::Local(_) => Exclusion::ControllerHook,
        Action::FirstLogin(_) | Action::Repair(_) | Action::PowerOff => Exclusion::None,
        Action::Change(_) => match step.action.effect() {
            Effect::None => Exclusion::None,
            effect if effect.stops_engine() => Exclusion::Restart,
            _ => Exclusion::Interrupt,
        },
    }
}

/// Whether the engine runs again after a change that interrupts it. It does not if an undo removes the engine.
pub(super) fn engine_comes_back(change: &Change) -> bool {
    let only_removes = matches!(change, Change::Packages(packages) if packages.install.is_empty());
    change.describe().effect == Effect::RestartsEngine && !only_removes
}
