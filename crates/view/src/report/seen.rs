//! The nodes of a run, and which of them answered.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::host::Fault;
use skep_event::{Command, Event};
use skep_inventory::model::NodeName;
use skep_plan::checks::statement;
use skep_plan::cluster::{Finding, Obstacles};

/// The nodes of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Nodes {
    /// All nodes of the run, in the order of the inventory.
    pub(super) all: Vec<NodeName>,
    seen: BTreeSet<NodeName>,
    /// What the run brings about.
    pub(super) goal: Goal,
    /// Whether the plan is the result that the user asked for, as with `skep plan`.
    pub(super) plan_is_result: bool,
    /// Why nodes were not reached.
    unreachable: BTreeMap<NodeName, Fault>,
    /// The obstacles of those that have one.
    pub(super) obstacles: Obstacles,
    /// Whether the last thing that happened is a plan with errors.
    is_at_errors: bool,
    /// The nodes whose failed connection a finding has shown.
    pub(super) shown: BTreeSet<NodeName>,
    /// The errors that the check after the run has shown.
    differences: Vec<Finding>,
}

/// What a run brings about.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Goal {
    /// What the inventory says.
    #[default]
    Inventory,
    /// That, but without the edits of stacks.
    Rescue,
    /// The state before another run.
    Undo,
    /// What the user asked for by the command.
    Command,
}

impl Goal {
    fn of(command: &Command, undoes: Option<&String>) -> Self {
        match (undoes, command) {
            (Some(_), _) => Self::Undo,
            (None, Command::Status | Command::Audit) => Self::Inventory,
            (None, Command::NodeReplace | Command::NodeLost) => Self::Rescue,
            _ if command.follows_inventory() => Self::Inventory,
            _ => Self::Command,
        }
    }
}

impl Nodes {
    /// Updates the nodes with an event.
    pub(super) fn apply(&mut self, event: &Event) {
        match event {
            Event::Started { nodes, undoes, command, .. } => {
                let goal = Goal::of(command, undoes.as_ref());
                *self = Self {
                    all: nodes.clone(),
                    goal,
                    plan_is_result: command.only_plans(),
                    ..Self::default()
                };
            }
            Event::Surveyed { node, .. } => {
                self.unreachable.remove(node);
                self.obstacles.remove(node);
                self.seen.insert(node.clone());
            }
            Event::Unreachable { node, fault, obstacle } => {
                self.unreachable.insert(node.clone(), fault.clone());
                self.obstacles.extend(obstacle.map(|obstacle| (node.clone(), obstacle)));
            }
            Event::Planned { plan } => {
                self.is_at_errors = !plan.refusals.is_empty() || !plan.problems.is_empty()
            }
            Event::Verified { findings } => self.differences.extend_from_slice(findings),
            Event::StepStarted { .. } => self.is_at_errors = false,
            _ => {}
        }
    }

    pub(super) fn note_shown(&mut self, findings: &[Finding]) {
        let is_shown = |(node, fault): &(&NodeName, &Fault)| {
            findings
                .iter()
                .any(|it| it.nodes.contains(node) && it.evidence.iter().any(|seen| seen.text == fault.cause))
        };
        self.shown = self.unreachable.iter().filter(is_shown).map(|(node, _)| node.clone()).collect();
    }

    /// Whether the fault of a node only repeats a finding.
    pub(super) fn has_shown(&self, node: &NodeName, fault: &Fault) -> bool {
        let is_same = |finding: &Finding| {
            finding.nodes.contains(node) && statement::about(node, finding) == fault.cause
        };
        self.shown.contains(node) || self.differences.iter().any(is_same)
    }

    /// The failed connections that are shown before the plan, because its errors may follow from them.
    pub(super) fn causes(&self) -> impl Iterator<Item = (&NodeName, &Fault)> {
        self.all.iter().filter(|_| self.is_at_errors).filter_map(|node| self.unreachable.get_key_value(node))
    }

    /// Whether a finding is only about nodes with an obstacle. Their faults are the errors then.
    pub(super) fn follows_from_obstacles(&self, finding: &Finding) -> bool {
        !finding.nodes.is_empty() && finding.nodes.iter().all(|node| self.obstacles.contains_key(node))
    }

    /// How many nodes answered.
    pub(super) fn seen(&self) -> usize {
        self.seen.len()
    }

    /// How many nodes were not read.
    pub(super) fn missed(&self) -> usize {
        self.all.iter().filter(|node| !self.seen.contains(*node)).count()
    }

    /// Nodes of which the last `missed` did not answer.
    #[cfg(test)]
    pub(super) fn of(all: &[NodeName], missed: usize) -> Self {
        Self {
            all: all.to_vec(),
            seen: all[..all.len() - missed].iter().cloned().collect(),
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::samples::{calm_run, eventful_run};

    #[test]
    fn those_that_were_surveyed_are_seen() {
        for (run, expected) in [(calm_run(), (3, 1, 2)), (eventful_run(), (4, 3, 1)), (vec![], (0, 0, 0))] {
            let mut nodes = Nodes::default();
            run.iter().for_each(|event| nodes.apply(event));
            assert_eq!((nodes.all.len(), nodes.seen(), nodes.missed()), expected);
        }
    }
}
