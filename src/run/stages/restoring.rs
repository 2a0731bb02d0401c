//! The part of `skep up` that finishes a restore of the swarm. Until then, all members are paused.

use skep_base::words::list;
use skep_docker::MemberState;
use skep_plan::cluster::{Finding, restoring};
use skep_plan::plan::swarm::{outsiders, rescue};
use skep_plan::plan::{Plan, firewall};
use skep_volumes::{Repositories, old_labels};

use super::{Agenda, Outcome, services};
use crate::run::exit::Halt;
use crate::run::nodes::restored_swarm::is_due;
use crate::run::volume::catalog::{self, History};
use crate::run::workflow::Workflow;
use crate::run::{execute, settle};

/// Takes the labels of volumes from the members that do not have their data. Returns whether that is done.
pub(crate) async fn correct_labels(flow: &mut Workflow<'_>) -> bool {
    // Until the swarm has given a lost member up, its tasks seem to run.
    let knows_all = |flow: &Workflow<'_>| {
        flow.view().membership().records().all(|record| record.state != MemberState::Unknown)
    };
    settle::look_until(flow, settle::for_lost_members(), knows_all).await;
    let Some(via) = flow.view().manager() else { return false };
    let catalog = catalog::read(flow.connections(), History::Whole).await;
    let names = flow.run.inventory.nodes.iter().map(|node| &node.name);
    let unread = Vec::from_iter(names.filter(|node| !catalog.states.contains_key(node)));
    let plan = match &catalog.repositories {
        // The catalog has no error for a swarm that was not read.
        _ if catalog.swarm.members.is_empty() => return false,
        Repositories::Failed(fault) if !unread.is_empty() => {
            let message =
                format!("{} may have newer data, but the backups cannot be read: {fault}", list(&unread));
            Plan::refused(vec![Finding::new(&[], message, "switch on these nodes or the target")])
        }
        _ => old_labels::plan(&catalog, &via),
    };
    if plan == Plan::default() {
        return true;
    }
    let is_done = execute::unasked(flow, plan).await;
    flow.look_again().await;
    is_done
}

/// Lets the members run tasks, and waits for the stacks.
pub(super) async fn release(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    if !is_due(flow.connections()) {
        return Outcome::Done;
    }
    flow.look_again().await;
    let plan = rescue::end_restore(&flow.view());
    if flow.run.stop.is_asked() || !execute::unasked(flow, plan).await {
        return Outcome::FAILED;
    }
    flow.look_again().await;
    if services::deploy(flow, agenda).await != Outcome::Done {
        return Outcome::FAILED;
    }
    let outcome = remove_dead_members(flow).await;
    warn_of_outsiders(flow);
    outcome
}

/// A machine that was removed while it was off is a member of the restored swarm again.
fn warn_of_outsiders(flow: &Workflow<'_>) {
    let view = flow.view();
    let membership = view.membership();
    if let Some(roster) = &membership.ours
        && let Some(warning) = outsiders::warning(view.inventory, membership, roster)
    {
        flow.run.warn(&warning.remedy(
            "to remove one that the backup has brought back, add it, and then run `skep node rm NODE`",
        ));
    }
}

async fn remove_dead_members(flow: &mut Workflow<'_>) -> Outcome {
    let dead = outsiders::after_restore(&flow.view());
    if dead.is_empty() {
        return Outcome::Done;
    }
    if !execute::whole(flow, dead).await {
        return Outcome::FAILED;
    }
    // The firewall closes to a member only after it has left.
    flow.look_again().await;
    let closing = Plan::new(vec![firewall::after_removal(&flow.view(), &[])]);
    Outcome::of(closing.is_empty() || execute::unasked(flow, closing).await)
}

/// Says so if the run ends with paused members.
pub(crate) fn report_unfinished(flow: &mut Workflow<'_>) {
    let Some(unfinished) = restoring::unfinished(&flow.view()) else { return };
    if !is_due(flow.connections()) {
        return flow.run.warn(&unfinished);
    }
    let help = "fix what is reported above, and run `skep up`. To start a stack as it is in the backup, take it out of \
                the inventory first";
    flow.run.print_error(&Finding::new(&[], unfinished.message, help));
    flow.halt.get_or_insert(Halt::Failed);
}
