//! Safeguard: a stack never runs in the swarm and under Compose at once.

use skep_plan::cluster::DataRisk;
use skep_stack::compose;
use skep_stack::plan::advice;
use skep_stack::replaces;

use crate::Verdict;
use crate::deployment::{Deployment, Draft};

/// A stack that has lost its `compose_on` must take the place of its containers, and not run beside them.
pub(super) fn refuse_twin(draft: &Draft<'_>, verdict: &mut Verdict) {
    let Deployment { stack, swarm, .. } = draft.deployment;
    let Some(member) = compose::members(&stack.name, swarm).pop() else { return };
    if stack.services.iter().all(|service| replaces::of(service.spec()).next().is_none()) {
        let name = &stack.name;
        verdict.refusals.push(
            advice(
                format!("Compose still runs {name} on {}", member.name()),
                format!("`skep stack import {name}` adds the file that switches it into the swarm"),
            )
            .risking(DataRisk::TwoWriters),
        );
    }
}
