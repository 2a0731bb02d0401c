//! What the user has agreed to. A later part needs another question only if it stops or removes something that was not shown.

use std::collections::BTreeSet;

use skep_agent::resource::Effect;
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Cause, Finding};
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::{Action, Plan};
use skep_stack::plan::{ServiceAction, StackPlan};

use crate::part::Part;

/// The losses in the parts that the user has seen and agreed to.
#[derive(Debug, Default)]
pub struct Agreement {
    losses: BTreeSet<Loss>,
    is_to_restore: bool,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Loss {
    /// A step with this title interrupts its node, or removes something.
    Step(NodeName, String),
    /// The engine of a node restarts with the swarm of a backup.
    Revival,
    /// A step with this title changes a member or restarts its engine. No data go.
    Member(NodeName, String),
    /// Tasks of this service stop.
    Tasks(String),
    /// This service is removed.
    Service(String),
    /// This network, config, secret or image is removed, because no service needs it.
    Leftover(String),
    /// Tasks stay down for this reason.
    Downtime(String),
    /// Stopping tasks endangers data in this way.
    Data(String),
}

impl Agreement {
    /// Adds a part that the user has seen.
    pub fn add(&mut self, part: &Part) {
        self.losses.extend(losses(part));
    }

    /// Adds the restore of a swarm. No task runs before its end, so none can stop, and a question would keep all down.
    /// The members and services of the backup become what the inventory says.
    pub fn add_restore(&mut self) {
        self.is_to_restore = true;
    }

    /// Whether a part needs no further question.
    pub fn covers(&self, part: &Part) -> bool {
        let follows_from_restore =
            |loss: &Loss| self.is_to_restore && !matches!(loss, Loss::Step(..) | Loss::Data(_));
        losses(part).iter().all(|loss| self.losses.contains(loss) || follows_from_restore(loss))
    }
}

fn losses(part: &Part) -> Vec<Loss> {
    let (mut losses, interruptions, warnings) = match part {
        Part::Hosts(plan) => (of_hosts(plan), &plan.interruptions, &plan.warnings),
        Part::Stack(plan) => (of_stack(plan), &plan.interruptions, &plan.warnings),
        Part::Intended(_) => return Vec::new(),
    };
    losses.extend(interruptions.iter().map(|row| Loss::Tasks(row.service.clone())));
    if !interruptions.is_empty() {
        let is_loss = |warning: &&Finding| warning.cause.is_loss();
        losses.extend(warnings.iter().filter(is_loss).map(|warning| match warning.cause {
            Cause::Data(_) => Loss::Data(warning.message.clone()),
            _ => Loss::Downtime(warning.message.clone()),
        }));
    }
    losses
}

fn of_hosts(plan: &Plan) -> Vec<Loss> {
    let mut losses = Vec::new();
    for (_, step) in plan.steps() {
        if matches!(step.action.of_swarm(), Some(SwarmAction::Revive { .. })) {
            losses.push(Loss::Revival);
        } else if step.action.takes_something_away() {
            let kind = if is_about_member(&step.action) { Loss::Member } else { Loss::Step };
            losses.push(kind(step.node.clone(), step.action.describe().title));
        }
    }
    losses
}

fn is_about_member(action: &Action) -> bool {
    match action {
        Action::Swarm(
            SwarmAction::SetAside { .. } | SwarmAction::Dissolve { .. } | SwarmAction::End { .. },
        ) => false,
        Action::Swarm(_) | Action::Serve(_) => true,
        other => other.effect() == Effect::RestartsEngine,
    }
}

fn of_stack(plan: &StackPlan) -> Vec<Loss> {
    let mut losses = Vec::from_iter(plan.removals.iter().map(|removal| Loss::Leftover(removal.name.clone())));
    let left = plan.project.iter().flat_map(|project| &project.leaves);
    losses.extend(left.map(|node| Loss::Step(node.clone(), plan.stack.clone())));
    for service in &plan.services {
        if service.fate == ServiceAction::Removed {
            losses.push(Loss::Service(service.name.clone()));
        } else if service.restarts || service.fate == ServiceAction::Replaced {
            losses.push(Loss::Tasks(service.name.clone()));
        }
    }
    losses
}

#[cfg(test)]
mod tests {
    use skep_plan::cluster::DataRisk;
    use skep_plan::plan::task_effect::Interruption;
    use skep_plan::plan::{PhaseName, Step};
    use skep_stack::plan::ServicePlan;

    use super::*;

    fn stack(name: &str, fate: ServiceAction) -> StackPlan {
        let restarts = fate == ServiceAction::Updated;
        let service = ServicePlan { name: name.to_owned(), fate, restarts, changes: Vec::new() };
        StackPlan { services: vec![service], ..StackPlan::of("web") }
    }

    fn step(action: SwarmAction) -> Part {
        Plan::of(PhaseName::Swarm, vec![Step::swarm(&"n2".into(), action)]).into()
    }

    #[test]
    fn only_a_loss_that_was_not_shown_needs_a_question() {
        let mut agreement = Agreement::default();
        agreement.add(&stack("web_app", ServiceAction::Updated).into());
        for (name, fate, is_covered) in [
            ("web_app", ServiceAction::Updated, true),
            ("web_new", ServiceAction::Created, true),
            ("web_db", ServiceAction::Updated, false),
            ("web_app", ServiceAction::Removed, false),
        ] {
            assert_eq!(agreement.covers(&stack(name, fate).into()), is_covered, "{name} {fate:?}");
        }
        assert!(agreement.covers(&step(SwarmAction::Promote { node_id: "2".to_owned() })));
        let restart = step(SwarmAction::RestartEngine { node_id: "2".to_owned() });
        assert!(!agreement.covers(&restart));
        agreement.add(&restart);
        assert!(agreement.covers(&restart));
    }

    #[test]
    fn a_shown_restart_does_not_cover_the_loss_of_files() {
        let mut plan = stack("web_app", ServiceAction::Updated);
        let row =
            Interruption { service: "web_app".to_owned(), what: String::new(), downtime: String::new() };
        plan.interruptions.push(row);
        let mut agreement = Agreement::default();
        agreement.add(&plan.clone().into());
        plan.warnings
            .push(Finding::warning("this deletes a volume").caused_by(Cause::Data(DataRisk::Deleted)));
        assert!(!agreement.covers(&plan.into()));
    }

    #[test]
    fn a_restore_covers_what_only_its_backup_has_but_not_the_end_of_another_swarm() {
        let mut agreement = Agreement::default();
        agreement.add_restore();
        assert!(agreement.covers(&stack("web_app", ServiceAction::Replaced).into()));
        assert!(agreement.covers(&stack("web_app", ServiceAction::Removed).into()));
        assert!(agreement.covers(&step(SwarmAction::Demote { node_id: "2".to_owned() })));
        assert!(!agreement.covers(&step(SwarmAction::SetAside { root: "/var/lib/docker".into() })));
    }
}
