//! The stages for nodes that `skep node lost` has taken out of the inventory. They do nothing in other runs.

use std::collections::{BTreeMap, BTreeSet};

use skep_base::words::list;
use skep_docker::Availability;
use skep_event::part::{Intention, Part};
use skep_plan::absent::Loss;
use skep_plan::loss::swarm;
use skep_plan::plan::backup::{self, BackupAction};
use skep_plan::plan::{Action, PhaseName, Plan, Step};
use skep_stack::compose::Note;
use skep_volumes::lost_data::{LostData, Needs};
use skep_volumes::passed_over;
use skep_volumes::restore::{self, Restore};

use super::{Agenda, Outcome, what_ran};
use crate::run::nodes::{old_machines, restored_swarm};
use crate::run::planned::Planned;
use crate::run::stack::compose::saved;
use crate::run::volume::backups::Backups;
use crate::run::volume::selection::{Selection, choose};
use crate::run::volume::{self, catalog};
use crate::run::workflow::{DO_THIS, Workflow};
use crate::run::{execute, settle};

/// Takes the records of the lost nodes out of the swarm.
pub(super) async fn forget(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    let lost = &agenda.loss.nodes;
    let wait = settle::for_lost_members();
    settle::look_until(flow, wait, |flow| swarm::still_counted(&flow.view(), lost).is_empty()).await;
    let plan = swarm::forget(&flow.view(), lost);
    if plan.is_empty() {
        return Outcome::Done;
    }
    let is_done = execute::whole(flow, plan).await;
    flow.look_again().await;
    Outcome::of(is_done)
}

/// The line for the question of a run that carries on after a kill.
pub(super) fn plan_restores(agenda: &Agenda) -> Vec<Planned> {
    let lost = &agenda.loss.nodes;
    let title = format!(
        "restore what is still missing of {}; a service whose data have no copy stays down",
        list(lost)
    );
    let line = Part::Intended(Intention::new("data", Vec::new(), title));
    Vec::from_iter((!lost.is_empty()).then_some(Planned::Foreseen(line)))
}

/// Restores the volumes of the lost nodes where these are needed. One that fails does not stop the others.
pub(super) async fn restore_data(flow: &mut Workflow<'_>, agenda: &mut Agenda) -> Outcome {
    let Loss { nodes: lost, successors, machines, .. } = &agenda.loss.clone();
    if lost.is_empty() {
        return Outcome::Done;
    }
    old_machines::remember(flow.connections(), machines).await;
    let (catalog, target) = &catalog::with_backups_of(flow.connections(), lost).await;
    let with_backups = Vec::from_iter(lost.iter().filter(|node| catalog.states.contains_key(node)));
    let is_arriving = |name: &str| what_ran::is_arriving(flow.connections(), &agenda.loss, name);
    match saved::read(flow.connections(), &with_backups, *target, &agenda.stacks, is_arriving).await {
        Ok(versions) => agenda.saved_projects = versions,
        Err(failure) => {
            flow.run.print_failure(&failure);
            agenda.stacks.retain(|name| flow.run.inventory.compose_on(name).is_none());
            return Outcome::FAILED;
        }
    }
    what_ran::leave_out_edits(flow.connections(), agenda);
    let mut members = catalog.swarm.members.clone();
    if restored_swarm::is_due(flow.connections()) {
        members
            .iter_mut()
            .filter(|member| member.is_paused())
            .for_each(|member| member.set_availability(Availability::Active));
    }
    let lost_data = LostData {
        catalog,
        needs: &agenda.stacks.needs(flow.run.inventory, &agenda.saved_projects),
        has_unread_services: false,
        members,
        lost,
        successors,
    };
    agenda.passed_over = passed_over::findings(catalog, lost);
    agenda.stacks.stop(&lost_data.held_back());
    flow.run.policy.restored_projects = arriving_projects(flow, &lost_data, &agenda.loss);
    agenda.holds_back = !lost_data.held_back().is_empty()
        || flow.run.policy.restored_projects.values().any(|keys| !keys.is_empty());

    let wanted = &Restore::default();
    let mut backups = Backups::new(flow.connections(), catalog, *target);
    let (chosen, warnings) = choose(&mut backups, lost_data.routes(), wanted, &Selection::default()).await;
    let (mut plan, parts) = restore::plans(catalog, wanted, chosen);
    plan.warn(warnings);
    let mut went_well = plan.problems.is_empty();
    flow.show(&plan);
    if !flow.may_go_on(DO_THIS, plan.is_empty()) {
        return Outcome::FAILED;
    }
    for part in parts {
        let steps = part
            .steps()
            .map(|(_, step)| step.clone())
            .filter(|step| !is_left_to_deployment(step, lost_data.needs));
        let (first_backups, steps): (Vec<_>, Vec<_>) = steps.partition(volume::is_first_backup);
        let (awaited, restore): (Vec<_>, _) = steps.into_iter().partition(|step| awaited_by(step).is_some());
        if execute::part(flow, Plan::of(PhaseName::Backup, restore)).await {
            agenda.awaited_services.extend(awaited);
            agenda.first_backups.extend(first_backups);
        } else {
            went_well = false;
        }
    }
    // A machine that boots again must add no backups.
    let open = Vec::from_iter(with_backups.into_iter().cloned());
    if !flow.accounts.is_empty() {
        let closing = backup::removal(&flow.view(), &open);
        went_well &= execute::part(flow, closing).await;
        flow.look_again().await;
    }
    Outcome::of(went_well)
}

/// The projects that their nodes do not have yet, each with its services that must not start.
fn arriving_projects(
    flow: &Workflow<'_>,
    lost_data: &LostData<'_>,
    loss: &Loss,
) -> BTreeMap<String, BTreeSet<String>> {
    let mut arriving = BTreeMap::new();
    for project in &lost_data.needs.projects {
        let Some(host) = flow.fleet.hosts.get(&project.node) else { continue };
        if Note::on_host(host).iter().all(|note| note.name != project.name) {
            let stopped = if lost_data.stays_stopped(project) {
                Some(&project.keys)
            } else {
                loss.stopped.get(&project.name)
            };
            arriving.insert(project.name.clone(), stopped.cloned().unwrap_or_default());
        }
    }
    arriving
}

/// The deployment of a service waits for it too.
fn is_left_to_deployment(step: &Step, needs: &Needs) -> bool {
    let is_deployed = |name: &String| needs.services.iter().any(|spec| spec.name() == name);
    awaited_by(step).is_some_and(|services| services.iter().all(is_deployed))
}

fn awaited_by(step: &Step) -> Option<&[String]> {
    let Action::Backup(BackupAction::AwaitServices { services }) = &step.action else { return None };
    Some(services)
}
