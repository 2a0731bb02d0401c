//! The plans of `skep stack stop` and `start`.

use skep_docker::{Service, SwarmSnapshot};
use skep_stack::compare::Change;
use skep_stack::health::{Assessment, Condition};
use skep_stack::on_purpose::STATE;
use skep_stack::plan::ServicePlan;

use crate::StackChange;

/// What the owner wants of some services.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    /// They get no task, whatever is deployed.
    Stop,
    /// They run again.
    Start,
}

impl Wish {
    /// The plan for services of the swarm.
    pub fn plan(self, services: &[&Service], swarm: &SwarmSnapshot) -> StackChange {
        let mut next = Vec::new();
        for &service in services {
            let spec = service.spec();
            match self {
                Self::Stop if !spec.is_stopped() && !has_done_its_work(service, swarm) => {
                    next.push((service, spec.stopped()))
                }
                Self::Start if spec.is_stopped() => next.push((service, spec.started())),
                Self::Stop | Self::Start => {}
            }
        }
        let mut change = StackChange::replace(next, swarm);
        change.planned.shown.services.iter_mut().for_each(|line| self.describe(line));
        change
    }

    pub(crate) fn describe(self, line: &mut ServicePlan) {
        let (before, after) =
            if self == Self::Stop { ("running", "stopped") } else { ("stopped", "running") };
        line.changes = vec![Change {
            key: STATE.to_owned(),
            before: Some(before.to_owned()),
            after: Some(after.to_owned()),
        }];
        line.restarts = false;
    }
}

/// A later start would do that work again.
fn has_done_its_work(service: &Service, swarm: &SwarmSnapshot) -> bool {
    let health = Assessment::of(service, swarm).health;
    health.condition == Condition::Finished && !health.rests()
}
