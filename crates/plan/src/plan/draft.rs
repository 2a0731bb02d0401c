//! A plan while it is made.

use std::collections::BTreeMap;

use skep_inventory::model::NodeName;

use super::{Action, Phase, PhaseName, Plan, Step};
use crate::cluster::{ClusterView, Finding};

/// A plan whose phases can still get or lose steps.
#[derive(Default)]
pub(super) struct Draft {
    pub(super) phases: BTreeMap<PhaseName, Vec<Step>>,
    /// Everything but the phases.
    pub(super) plan: Plan,
}

impl Draft {
    pub(super) fn phase(&mut self, name: PhaseName) -> &mut Vec<Step> {
        self.phases.entry(name).or_default()
    }

    pub(super) fn add(&mut self, phase: PhaseName, node: &NodeName, action: Action) {
        self.phase(phase).push(Step { node: node.clone(), action });
    }

    /// The plan, without empty phases.
    pub(super) fn finish(self) -> Plan {
        let phases = self.phases.into_iter().map(|(name, steps)| Phase { name, steps });
        Plan { phases: Plan::new(phases.collect()).phases, ..self.plan }
    }
}

/// Removes steps and findings that are only about nodes outside `--limit`, and that no chosen node needs.
pub(super) fn keep_to_limit(view: &ClusterView<'_>, Draft { phases, plan }: &mut Draft) {
    for steps in phases.values_mut() {
        steps.retain(|step| view.choices.includes(&step.node) || super::backup::serves_chosen(view, step));
    }
    let concerns = |finding: &Finding| view.choices.concerns(finding);
    plan.origins.retain(|origin| view.choices.includes(&origin.node));
    plan.refusals.retain(concerns);
    plan.problems.retain(concerns);
    plan.warnings.retain(concerns);
}
