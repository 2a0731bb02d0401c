//! Safeguard: a plan of hosts also names the workloads that have no task: projects, shares, and jobs between their runs.

use skep_agent::resource::Effect;
use skep_base::words::list;
use skep_docker::Service;
use skep_inventory::model::{NodeName, Share};
use skep_plan::cluster::Cause;
use skep_plan::cluster::placement::eligible;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::task_effect::{Absence, Interruption, TaskEffect};
use skep_plan::plan::{Action, Step};
use skep_stack::health::Condition;
use skep_stack::plan::advice;
use skep_stack::workloads::{self, Project, Workload};

use crate::{Forecast, GateInput, Verdict};

/// What a plan does to a project. If several steps do something, the last of these counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    IsAwaited,
    GetsOtherData,
    Rests,
    Restarts,
    SwitchedOff,
    LeftAlone,
}

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    if forecast.steps.is_empty() {
        return;
    }
    let all = workloads::on_hosts(input.swarm, input.hosts, input.inventory);
    for workload in &all {
        match workload {
            // The model of the scheduler follows its tasks.
            Workload::Service(_) => {}
            Workload::Job(job) => judge_job(job, input, forecast, verdict),
            Workload::Project(project) => judge_project(project, input, forecast, verdict),
            Workload::Share(share) => verdict.table.extend(of_share(share, &all, input, forecast)),
        }
    }
}

fn judge_job(job: &Service, input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    let places = Workload::Job(job).places(&input.swarm.members);
    // With a shutdown, everything rests.
    let others_run = forecast.members.iter().any(|member| member.takes_tasks());
    let loses_all = !places.is_empty() && Workload::Job(job).places(&forecast.members).is_empty();
    if !job.spec().is_scheduled() || !others_run || !loses_all {
        return;
    }
    let name = job.name();
    let what = format!("has no node without {}", list(&Vec::from_iter(places)));
    if eligible(job.spec(), &forecast.members).is_empty() {
        let help = "change its constraints; if it has data, move them to another node first";
        verdict.warnings.push(advice(format!("the job {name} {what}"), help).caused_by(Cause::Downtime));
    }
    let downtime = "until a node takes it".to_owned();
    match verdict.table.iter_mut().find(|row| row.service == name) {
        Some(of_its_run) => of_its_run.downtime = downtime,
        None => verdict.table.push(Interruption { service: name.to_owned(), what, downtime }),
    }
}

/// None unless its server reboots while something uses it.
fn of_share(
    share: &Share,
    all: &[Workload<'_>],
    input: &GateInput<'_>,
    forecast: &Forecast,
) -> Option<Interruption> {
    let node = &share.server;
    forecast.steps.iter().find(|step| step.node == *node && step.action.effect() == Effect::Reboots)?;
    let inventory = input.inventory?;
    let users =
        Vec::from_iter(all.iter().filter(|one| one.needs_share(share, inventory)).map(Workload::name));
    (!users.is_empty()).then(|| Interruption {
        service: Workload::Share(share).name(),
        what: format!("stops with {node}, which holds up {}", list(&users)),
        downtime: "until that is back".to_owned(),
    })
}

/// Also promises that it runs again. No step can be done on a node that was not read.
fn judge_project(project: &Project<'_>, input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    let Project { node, note, .. } = project;
    let Some(mut running) = project.health() else { return };
    let Some(fate) = forecast.steps.iter().filter_map(|step| fate(step, node, &note.name, input)).max()
    else {
        return;
    };
    running.retain(|one| matches!(one.health.condition, Condition::Running | Condition::Starting));
    let (what, downtime) = match fate {
        Fate::IsAwaited => return verdict.projects.push((node.clone(), note.clone())),
        Fate::GetsOtherData => (format!("stops on {node}"), "while its data change"),
        Fate::Rests => (format!("stops on {node}"), "until `skep node activate`"),
        Fate::Restarts => (format!("stops with the engine of {node}"), "until that is back"),
        Fate::SwitchedOff => (format!("stops with {node}"), "until that is on again"),
        Fate::LeftAlone => (format!("stays on {node}, without skep and without overlay networks"), "none"),
    };
    if fate == Fate::Restarts && !running.is_empty() {
        let keys = Vec::from_iter(running.iter().map(|one| one.key.clone()));
        verdict.projects.push((node.clone(), note.clone().only(&keys)));
    }
    verdict.table.extend(running.into_iter().map(|one| Interruption {
        service: one.health.service,
        what: what.clone(),
        downtime: downtime.to_owned(),
    }));
}

fn fate(step: &Step, node: &NodeName, name: &str, input: &GateInput<'_>) -> Option<Fate> {
    let is_its =
        |id: &str| input.swarm.members.iter().any(|member| member.id() == id && member.name() == node.0);
    match (&step.action, step.action.on_tasks()) {
        (Action::Swarm(SwarmAction::ResumeTasks { .. }), _) => Some(Fate::IsAwaited),
        (_, TaskEffect::Drains(id, Absence::ForGood)) if is_its(id) => Some(Fate::LeftAlone),
        (_, TaskEffect::DrainsAll(Absence::ForGood)) => Some(Fate::LeftAlone),
        (Action::Swarm(SwarmAction::Label { node_id: Some(id), labels, .. }), _) if is_its(id) => {
            labels.contains_key(skep_docker::AWAY).then_some(Fate::Rests)
        }
        _ if step.node != *node => None,
        (Action::Backup(BackupAction::StopProject { project }), _) if project == name => {
            Some(Fate::GetsOtherData)
        }
        (_, TaskEffect::StopsEngine(Absence::Step)) => Some(Fate::Restarts),
        (_, TaskEffect::StopsEngine(_)) => Some(Fate::SwitchedOff),
        _ => None,
    }
}
