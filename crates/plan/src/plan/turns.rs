//! Which steps of a phase run at the same time.

use serde::{Deserialize, Serialize};
use skep_agent::resource::Effect;
use skep_inventory::model::{NodeName, Role};

use super::swarm::SwarmAction::{Drain, Join, Label, Undrain};
use super::{Action, Repair, Step};

/// How a step affects the steps of other nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exclusion {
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
    /// It is a part of a move or a restore of volumes. Each part relies on those before it, on any node.
    Data,
}

/// Steps that all end before the next turn begins.
#[derive(Debug, Clone, PartialEq)]
pub struct Turn {
    /// The only node that works in this turn. None if all nodes of the steps work at the same time.
    pub node: Option<NodeName>,
    /// Whether the first step drains the node. If a change fails then, the node gets its tasks back.
    pub drained: bool,
    /// Each node does its own steps in this order.
    pub steps: Vec<Step>,
}

/// The turns of a phase. Their JSON form is the list of their steps, from which the turns follow.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(from = "Vec<Step>", into = "Vec<Step>")]
pub struct Turns(Vec<Turn>);

impl Turns {
    /// The turns, in order.
    pub fn turns(&self) -> &[Turn] {
        &self.0
    }

    /// The steps of all turns, in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Step> + Clone {
        self.0.iter().flat_map(|turn| &turn.steps)
    }
}

impl From<Vec<Step>> for Turns {
    fn from(steps: Vec<Step>) -> Self {
        let mut turns: Vec<Turn> = Vec::new();
        for step in steps {
            match turns.last_mut() {
                Some(turn) if turn.takes(&step) => turn.steps.push(step),
                _ => turns.push(Turn {
                    node: (!step.action.may_share_turn()).then(|| step.node.clone()),
                    drained: matches!(step.action, Action::Swarm(Drain { .. })),
                    steps: vec![step],
                }),
            }
        }
        Self(turns)
    }
}

impl From<Turns> for Vec<Step> {
    fn from(turns: Turns) -> Self {
        turns.0.into_iter().flat_map(|turn| turn.steps).collect()
    }
}

impl Turn {
    /// Whether the next step belongs to this turn. A drained node keeps its turn until it is available again.
    fn takes(&self, next: &Step) -> bool {
        let Some(node) = &self.node else { return next.action.may_share_turn() };
        let is_back = self.steps.iter().any(|step| matches!(step.action, Action::Swarm(Undrain { .. })));
        self.drained && !is_back && next.node == *node
    }
}

impl Action {
    /// How the action affects the steps of other nodes.
    pub fn exclusion(&self) -> Exclusion {
        match self {
            Self::Swarm(action) => action.impact().1,
            Self::Volumes(_) | Self::Repair(Repair::Engine { .. }) => Exclusion::Restart,
            // One node after another, because the first one makes the keys.
            Self::Serve(_) => Exclusion::Interrupt,
            Self::Backup(action) => action.exclusion(),
            Self::Local(_) => Exclusion::ControllerHook,
            Self::FirstLogin(_) | Self::Repair(_) | Self::PowerOff => Exclusion::None,
            Self::Change(_) => match self.effect() {
                Effect::None => Exclusion::None,
                effect if effect.stops_engine() => Exclusion::Restart,
                _ => Exclusion::Interrupt,
            },
        }
    }

    /// Managers are changed one at a time, and engines are restarted one at a time. Workers take no part in the raft
    /// store. A node whose tasks would notice a change of volumes is drained, and so has a turn of its own.
    fn may_share_turn(&self) -> bool {
        matches!(self, Self::Swarm(Join { role: Role::Worker, .. } | Label { .. }) | Self::Volumes(_))
            || self.exclusion() == Exclusion::None
    }
}

#[cfg(test)]
mod tests {
    use skep_agent::resource::{Change, mount};

    use super::*;
    use crate::plan::swarm::SwarmAction::Demote;
    use crate::plan::volumes::VolumeAction;

    fn sizes(steps: Vec<Step>) -> Vec<usize> {
        Turns::from(steps).turns().iter().map(|turn| turn.steps.len()).collect()
    }

    fn drained(node: &str) -> [Step; 3] {
        let (node, id) = (NodeName::from(node), || "x".to_owned());
        let change =
            Step { node: node.clone(), action: Action::Volumes(VolumeAction::Forget { names: vec![] }) };
        [Step::swarm(&node, Drain { node_id: id() }), change, Step::swarm(&node, Undrain { node_id: id() })]
    }

    #[test]
    fn managers_join_one_by_one_and_workers_at_once() {
        let join =
            |node: &str, role| Step::swarm(&node.into(), Join { role, advertise: [192, 168, 2, 1].into() });
        let demote = |node: &str| Step::swarm(&node.into(), Demote { node_id: "x".to_owned() });
        let steps = vec![
            join("n2", Role::Manager),
            join("n3", Role::Manager),
            join("n4", Role::Worker),
            join("n5", Role::Worker),
            demote("n6"),
            demote("n7"),
            join("n8", Role::Worker),
        ];
        assert_eq!(sizes(steps), [1, 1, 2, 1, 1, 1]);
        assert!(sizes(Vec::new()).is_empty());
    }

    #[test]
    fn drained_nodes_have_turns_of_their_own_and_the_first_that_fails_is_the_last() {
        let steps = [drained("n1"), drained("n2")].concat();
        assert!(steps.iter().all(|step| step.action.exclusion() == Exclusion::Restart));
        let turn = |node: &str| Turn { node: Some(node.into()), drained: true, steps: drained(node).into() };
        assert_eq!(Turns::from(steps).turns(), [turn("n1"), turn("n2")]);
    }

    #[test]
    fn a_turn_ends_when_its_node_is_available_or_another_node_begins() {
        let (n1, n2) = (drained("n1"), drained("n2"));
        assert_eq!(sizes([&n1[..], &n1[1..2], &n2[1..2]].concat()), [3, 2]);
        assert_eq!(sizes([&n1[..2], &n2[1..2]].concat()), [2, 1], "a node that its user drained stays so");
    }

    #[test]
    fn turns_are_stored_as_their_steps() {
        let steps = [drained("n1"), drained("n2")].concat();
        let (stored, turns) = (serde_json::to_value(&steps).unwrap(), Turns::from(steps));
        assert_eq!(serde_json::to_value(&turns).unwrap(), stored);
        assert_eq!(serde_json::from_value::<Turns>(stored).unwrap(), turns);
    }

    #[test]
    fn a_remount_has_a_turn_of_its_own_but_is_not_a_restart() {
        let remount = mount::Change {
            at: "/mnt/films".into(),
            unit: "mnt-films.mount".into(),
            source: "//nas/films".into(),
            required: Vec::new(),
            file: None,
            enable: None,
            action: mount::Action::Remount,
            remove_point: false,
        };
        let step = Step { node: "n2".into(), action: Action::Change(Change::Mount(remount)) };
        assert_eq!(step.action.exclusion(), Exclusion::Interrupt);
        assert_eq!(sizes(vec![step; 2]), [1, 1]);
    }
}
