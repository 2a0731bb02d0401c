//! Restarts the tasks that were started with older files than their nodes have: after a restore, or if `restart` asks for that.
//!
//! A deployment does that too, but it knows only the files of this computer, and not every run has one.

mod projects;

use std::collections::BTreeSet;

use skep_agent::resource::{Change, tree};
use skep_docker::{Service, SwarmSnapshot};
use skep_event::part::Part;
use skep_exec::apply::stack::Manager;
use skep_gate::{Origin, StackChange};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::edit;
use skep_plan::plan::task_effect::TaskEffect;
use skep_plan::plan::{Action, Plan};
use skep_stack::placed::{OnNodes, readers_of, restarted, stale_tasks};

use crate::run::checks::joined;
use crate::run::exit::Halt;
use crate::run::options::Caller;
use crate::run::policy::Deploys;
use crate::run::stack::START_LIMIT;
use crate::run::workflow::Workflow;
use crate::run::{execute, gate};

/// Notes the tasks whose files a plan has just changed. Sends no request if it has changed none.
pub(crate) async fn note_stale(flow: &mut Workflow<'_>, plan: &Plan) {
    let changes = changes(flow, plan);
    // `skep serve` deploys the stacks of the same commit next, and must leave paused services alone.
    if changes.is_empty() || flow.run.common.caller != Caller::User {
        return;
    }
    flow.stale_containers.extend(projects::stale(flow.connections(), &changes).await);
    let Some((_, swarm)) = read_swarm(flow).await else { return };
    flow.stale_tasks.extend(changes.into_iter().flat_map(|(node, change)| stale_tasks(node, change, &swarm)));
}

/// Notes the tasks that still read the old copy of a folder which a plan has restored. `before` is the swarm before that plan.
pub(crate) fn note_restored(flow: &mut Workflow<'_>, plan: &Plan, before: &SwarmSnapshot) {
    for (_, step) in plan.steps() {
        if let TaskEffect::BringsData(folder) = step.action.on_tasks()
            && !flow.has_failed(&step.node)
        {
            flow.stale_tasks.extend(readers_of(&step.node, folder, before));
        }
    }
}

/// None if the run has no swarm, or cannot read it. The second is a difference.
async fn read_swarm(flow: &mut Workflow<'_>) -> Option<(Manager, SwarmSnapshot)> {
    let manager = flow.manager()?;
    match manager.snapshot().await {
        Ok(swarm) => Some((manager, swarm)),
        Err(error) => {
            let message = format!("skep cannot check that tasks have the changed files: {error}");
            let help = "`skep stack restart SERVICE` gives them to a service that binds them";
            flow.differences.push(Finding::new(&[], message, help).into());
            None
        }
    }
}

/// A node that joins has its files before its first task.
fn changes<'p>(flow: &Workflow<'_>, plan: &'p Plan) -> Vec<(&'p NodeName, &'p tree::Change)> {
    let newcomers = Vec::from_iter(joined::newcomers(plan));
    let mut changes = Vec::new();
    for (_, step) in plan.steps() {
        let Action::Change(Change::Tree(change)) = &step.action else { continue };
        let restarts =
            flow.run.inventory.files.iter().any(|placed| placed.restart && placed.to == change.path);
        if restarts && !newcomers.contains(&step.node) && !flow.has_failed(&step.node) {
            changes.push((&step.node, change));
        }
    }
    changes
}

/// Restarts the services that still have such a task. If that is not done, the run names them, because the next one may not know.
pub(crate) async fn restart_stale(flow: &mut Workflow<'_>, halt: Option<Halt>) {
    Box::pin(projects::restart(flow, halt)).await;
    let stale = std::mem::take(&mut flow.stale_tasks);
    if stale.is_empty() {
        return;
    }
    let Some((manager, swarm)) = read_swarm(flow).await else { return };
    let services = services_with(&stale, &swarm);
    if services.is_empty() {
        return;
    }
    // After a deployment that has failed or was declined, the new files may not fit the old service.
    if halt.is_none() {
        let change = plan_restarts(&swarm, &services, on_nodes(flow));
        let question = "Restart this with its changed files?";
        if execute::replace_services(flow, (&manager, &swarm), &change, question, START_LIMIT).await {
            return;
        }
    }
    flow.differences.extend(services.into_iter().map(|service| not_restarted(service.name()).into()));
}

/// The restarts that will follow a plan, so that its question can be about them too.
pub(crate) async fn foreseen_restarts(flow: &Workflow<'_>, plan: &Plan) -> Option<Part> {
    flow.run.common.open_dialogue()?;
    let changes = changes(flow, plan);
    if changes.is_empty() {
        return None;
    }
    let manager = flow.manager()?;
    let swarm = flow.run.unread.note("which services get new files", manager.snapshot().await)?;
    let stale = changes.into_iter().flat_map(|(node, change)| stale_tasks(node, change, &swarm)).collect();
    let services = services_with(&stale, &swarm);
    if services.is_empty() {
        return None;
    }
    // The nodes that follow a node command have yet to get their files.
    let files = if flow.run.file.before.is_some() {
        OnNodes::Current(&flow.run.inventory.files)
    } else {
        on_nodes(flow)
    };
    let change = plan_restarts(&swarm, &services, files);
    let decision = gate::for_services(flow.connections(), &manager, &swarm, &change, Origin::Swarm).await;
    Some(decision.plan().planned.shown.clone().into())
}

fn services_with<'s>(tasks: &BTreeSet<String>, swarm: &'s SwarmSnapshot) -> Vec<&'s Service> {
    let has_one = |service: &&Service| {
        swarm.tasks_of(service).any(|task| task.should_run() && tasks.contains(task.id()))
    };
    swarm.services.iter().filter(has_one).collect()
}

fn plan_restarts(swarm: &SwarmSnapshot, services: &[&Service], files: OnNodes<'_>) -> StackChange {
    let next = services.iter().map(|service| (*service, restarted(service.spec(), files)));
    StackChange::replace(next, swarm)
}

fn on_nodes<'f>(flow: &'f Workflow<'_>) -> OnNodes<'f> {
    let is_whole_edit = flow.run.file.before.is_some() && !edit::leaves_files(&flow.view());
    let is_for_all = flow.run.choices.limit.is_none() || is_whole_edit;
    let has_reached_all = is_for_all && flow.fleet.unreachable.is_empty() && flow.is_well();
    let has_read_files = flow.run.inventory.files.iter().all(|placed| !placed.files.is_empty());
    let policy = &flow.run.policy;
    if has_reached_all && has_read_files && !policy.places_earlier_files && policy.deploys != Deploys::NoEdit
    {
        return OnNodes::Current(&flow.run.inventory.files);
    }
    OnNodes::Other
}

fn not_restarted(name: &str) -> Finding {
    let help = format!("if these files are right, run `skep stack restart {name}`");
    Finding::of_service(name, "files that it binds have changed, and it does not run with the new ones", help)
}
