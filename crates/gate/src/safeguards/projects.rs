//! Safeguard: a plan of hosts names the Compose projects that it stops, and promises that they run again.

use skep_inventory::model::NodeName;
use skep_plan::cluster::DataRisk;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::task_effect::{Absence, Interruption, TaskEffect};
use skep_plan::plan::{Action, Step};
use skep_stack::compose::{self, Note};
use skep_stack::health::Condition;
use skep_stack::plan::advice;
use skep_stack::replaces;

use crate::deployment::{Deployment, Draft};
use crate::{Forecast, GateInput, Verdict};

/// What a plan does to a project. If several steps do something, the last of these counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    IsAwaited,
    GetsOtherData,
    Restarts,
    SwitchedOff,
    LeftAlone,
}

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for (node, host) in input.hosts {
        for note in Note::on_host(host) {
            let Some(fate) = forecast.steps.iter().filter_map(|step| fate(step, node, &note, input)).max()
            else {
                continue;
            };
            let mut running = note.judge(node, &host.facts.surroundings.projects.containers);
            running.retain(|one| matches!(one.health.condition, Condition::Running | Condition::Starting));
            let keys = Vec::from_iter(running.iter().map(|one| one.key.clone()));
            let (what, downtime) = match fate {
                Fate::IsAwaited => {
                    verdict.projects.push((node.clone(), note));
                    continue;
                }
                Fate::GetsOtherData => (format!("stops on {node}"), "while its data change"),
                Fate::Restarts => (format!("stops with the engine of {node}"), "until that is back"),
                Fate::SwitchedOff => (format!("stops with {node}"), "until that is on again"),
                Fate::LeftAlone => {
                    (format!("stays on {node}, without skep and without overlay networks"), "none")
                }
            };
            verdict.table.extend(running.into_iter().map(|one| Interruption {
                service: one.health.service,
                what: what.clone(),
                downtime: downtime.to_owned(),
            }));
            if fate == Fate::Restarts {
                verdict.projects.push((node.clone(), note.only(&keys)));
            }
        }
    }
}

fn fate(step: &Step, node: &NodeName, note: &Note, input: &GateInput<'_>) -> Option<Fate> {
    let is_its =
        |id: &str| input.swarm.members.iter().any(|member| member.id() == id && member.name() == node.0);
    match (&step.action, step.action.on_tasks()) {
        (Action::Swarm(SwarmAction::ResumeTasks { .. }), _) => Some(Fate::IsAwaited),
        (_, TaskEffect::Drains(id, Absence::ForGood)) if is_its(id) => Some(Fate::LeftAlone),
        (_, TaskEffect::DrainsAll(Absence::ForGood)) => Some(Fate::LeftAlone),
        _ if step.node != *node => None,
        (Action::Backup(BackupAction::StopProject { project }), _) if *project == note.name => {
            Some(Fate::GetsOtherData)
        }
        (_, TaskEffect::StopsEngine(Absence::Step)) => Some(Fate::Restarts),
        (_, TaskEffect::StopsEngine(_)) => Some(Fate::SwitchedOff),
        _ => None,
    }
}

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
