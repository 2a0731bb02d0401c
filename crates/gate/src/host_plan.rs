//! A plan of hosts at the gate.

use skep_agent::backup::folders::label_key;
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::task_effect::TaskEffect;
use skep_plan::plan::{Action, Plan, Step, next_engine};
use skep_stack::image_store::Store;
use skep_stack::pins::Pin;

use crate::removed_files::RemovedFiles;
use crate::scheduler::Scheduler;
use crate::{Forecast, GateInput, Subject, Verdict};

/// Whether the gate needs to know the swarm for this plan.
pub fn concerns_tasks(plan: &Plan) -> bool {
    if plan.has_refusals() {
        return false;
    }
    // A node that joins has no tasks yet.
    let leaves_tasks_alone = |step: &Step| {
        matches!(
            step.action.on_tasks(),
            TaskEffect::None | TaskEffect::Joins(_) | TaskEffect::Labels(None, _)
        )
    };
    !plan.steps().all(|(_, step)| leaves_tasks_alone(step)) || !RemovedFiles::of_plan(plan).is_empty()
}

impl Subject for Plan {
    fn forecast(&self, input: &GateInput<'_>, pins: &[Pin]) -> Forecast {
        let mut scheduler = Scheduler::new(input, pins);
        for (_, step) in self.steps() {
            scheduler.play(step);
        }
        let new_store = |(node, host): (&NodeName, _)| {
            let is_containerd = next_engine::changes_to_containerd(self, node, host)?;
            Some((node.clone(), if is_containerd { Store::Containerd } else { Store::Classic }))
        };
        Forecast {
            new_stores: input.hosts.iter().filter_map(new_store).collect(),
            loses_ipv6: next_engine::breaks_ipv6_subnets(input.hosts, self),
            steps: self.steps().map(|(_, step)| step.clone()).collect(),
            removed_files: RemovedFiles::of_plan(self),
            ..scheduler.finish()
        }
    }

    fn record(&mut self, verdict: &Verdict) {
        self.interruptions.clone_from(&verdict.table);
        self.warn(verdict.warnings.clone());
        self.refusals.extend(verdict.refusals.clone());
        if verdict.pins.is_empty() {
            return;
        }
        for phase in &mut self.phases {
            let mut steps = Vec::from(phase.steps.clone());
            for step in &mut steps {
                keep_labels_of_pins(step, &verdict.pins);
            }
            phase.steps = steps.into();
        }
    }

    fn has_refusals(&self) -> bool {
        !self.refusals.is_empty()
    }
}

/// A node that leaves and joins again has only the labels of these steps, so they must name those of new pins too.
fn keep_labels_of_pins(Step { node, action }: &mut Step, pins: &[Pin]) {
    let (node, labels, place) = match action {
        Action::Swarm(SwarmAction::Label { node_id: None, labels, .. }) => (node, labels, Place::Here),
        Action::Swarm(SwarmAction::KeepLabels { name, labels }) if !labels.is_empty() => {
            (name, labels, Place::Lost)
        }
        _ => return,
    };
    let volumes = pins.iter().filter(|pin| pin.node == *node).flat_map(|pin| &pin.volumes);
    labels.extend(volumes.map(|volume| (label_key(volume), place.to_string())));
}
