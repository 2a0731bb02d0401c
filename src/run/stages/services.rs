//! The stages for services: the labels of their data, the stacks of the inventory, and the pins of all other stacks.

use skep_base::words::list;
use skep_event::part::Intention;
use skep_inventory::model::Inventory;
use skep_plan::plan::{PhaseName, Plan};

use super::{Agenda, Outcome, Stage, outlook, restoring};
use crate::run::execute;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::restored_swarm;
use crate::run::planned::Planned;
use crate::run::sync::restarts;
use crate::run::volume::pins::{self, OtherStacks};
use crate::run::volume::{self, standby};
use crate::run::workflow::Workflow;

pub(super) async fn follow_data(flow: &mut Workflow<'_>) -> Outcome {
    if restored_swarm::is_due(flow.connections()) {
        // Until `skep up` ends the restore of a swarm, its labels are those of the backup.
        if !flow.run.policy.follows_inventory {
            return Outcome::Done;
        }
        if !Box::pin(restoring::correct_labels(flow)).await {
            return Outcome::FAILED;
        }
    }
    Outcome::of(pins::follow_restored(flow).await)
}

/// Makes the first backups of data on their new nodes, once the services run.
pub(super) async fn back_up_arrivals(flow: &mut Workflow<'_>, agenda: &mut Agenda) -> Outcome {
    let plan = Plan::of(PhaseName::Backup, std::mem::take(&mut agenda.first_backups));
    if plan.is_empty() {
        return Outcome::Done;
    }
    let nodes = volume::arrivals([&plan]);
    let is_done = execute::part(flow, plan).await;
    volume::warn_of_failed_backups(flow, &nodes).await;
    Outcome::of(is_done)
}

pub(super) async fn prepare_standbys(flow: &Workflow<'_>) -> Outcome {
    if flow.is_well()
        && let Some(manager) = flow.manager()
    {
        standby::prepare(flow.connections(), &manager).await;
    }
    Outcome::Done
}

pub(super) async fn restart_stale(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    restarts::restart_stale(flow, agenda.outcomes.halt()).await;
    Outcome::Done
}

pub(super) fn intention(inventory: &Inventory) -> Option<Intention> {
    let stacks = Vec::from_iter(inventory.stacks.iter().map(|stack| stack.name.clone()));
    let line = Intention::new(
        "stacks",
        Vec::new(),
        format!("deploy {} from your files, and remove the services that those lack", list(&stacks)),
    );
    (!stacks.is_empty()).then_some(Intention { stacks, ..line })
}

pub(super) async fn deploy(flow: &Workflow<'_>, agenda: &Agenda) -> Outcome {
    let later = async || outlook::after(flow.connections(), agenda, Stage::Stacks).await;
    Outcome::of(agenda.stacks.deploy(flow, &later).await && agenda.unread_stacks.is_empty())
}

pub(super) async fn plan_others(connections: Connections<'_>) -> Vec<Planned> {
    let OtherStacks { note, pins } = OtherStacks::read(connections).await;
    let mut planned = Vec::from_iter(note.map(Planned::Note));
    if let Some(plan) = pins {
        planned.push(Planned::judged(connections, plan).await);
    }
    planned
}

pub(super) async fn pin_others(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    let OtherStacks { note, pins } = OtherStacks::read(flow.connections()).await;
    if let Some(note) = note {
        flow.run.note(&note);
    }
    let Some(plan) = pins else { return Outcome::Done };
    if !plan.is_empty() {
        outlook::foresee(flow.connections(), agenda, Stage::OtherStacks).await;
    }
    Outcome::of(execute::whole(flow, plan).await)
}
