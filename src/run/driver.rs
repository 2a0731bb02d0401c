//! Plans or runs all [stages](super::stages), for `skep plan`, `skep up`, the node commands, the rescues and `skep serve`.

mod incomplete;
pub(crate) mod managers;

use std::collections::BTreeMap;

use std::sync::OnceLock;

use skep_event::Command;
use skep_inventory::model::Inventory;
use skep_plan::absent::Loss;
use skep_plan::cluster::{Choices, ClusterView, Finding};
use skep_plan::plan::Plan;
use skep_plan::plan::swarm::old_inventory;
use skep_view::report::Cue;

use crate::run::console::ssh_key;
use crate::run::exit::{self, Halt};
use crate::run::failure::Failure;
use crate::run::inputs::WholeInventory;
use crate::run::inventory_change::InventoryChange;
use crate::run::nodes::loss;
use crate::run::options::{Caller, Common};
use crate::run::policy::Policy;
use crate::run::stack::compose::saved::SavedVersions;
use crate::run::stages::{Agenda, Outcome, STAGES, fresh_boards, restoring, what_ran};
use crate::run::workflow::Workflow;
use crate::run::{Run, stack};

/// What a command wants of the cluster.
pub(crate) struct Request<'a> {
    pub(crate) inventory: &'a WholeInventory,
    pub(crate) choices: Choices,
    /// The change of the file that has led to this inventory. It is written when the user has agreed.
    pub(crate) edit: Option<&'a InventoryChange<'a>>,
    /// The inventory without that change. With it, nodes outside the limit get what follows from the change.
    pub(crate) before: Option<&'a Inventory>,
    pub(crate) loss: Loss,
    /// What the projects of a replaced machine have run.
    pub(crate) saved_projects: SavedVersions,
    /// Why some of them stay stopped.
    pub(crate) missed_data: BTreeMap<String, Finding>,
    /// None if it follows from the command.
    pub(crate) policy: Option<Policy>,
    /// Refuses the run before a first login, which comes before the plan of the hosts.
    pub(crate) refusals: fn(&ClusterView<'_>) -> Vec<Finding>,
}

/// How far a run goes.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Goal {
    /// It only shows the plan, and returns this code if that has changes.
    Plan {
        if_pending: u8,
    },
    Apply,
}

impl<'a> Request<'a> {
    /// The inventory as its file has it.
    pub(crate) fn of(inventory: &'a WholeInventory, choices: Choices) -> Self {
        Self {
            inventory,
            choices,
            edit: None,
            before: None,
            loss: Loss::default(),
            saved_projects: SavedVersions::new(),
            missed_data: BTreeMap::new(),
            policy: None,
            refusals: |_| Vec::new(),
        }
    }
}

/// Reads the user's files and the hosts, goes through the stages, and returns the exit code.
pub(crate) async fn run(common: &Common, request: Request<'_>, goal: Goal) -> Result<u8, Failure> {
    let Request { inventory, choices, edit, before, loss, saved_projects, missed_data, policy, refusals } =
        request;
    let common = &common.with_one_plan();
    let applies = goal == Goal::Apply;
    let is_whole = edit.is_none() && choices.limit.is_none();
    let command = match goal {
        Goal::Plan { .. } => Command::Plan,
        Goal::Apply if !loss.nodes.is_empty() => Command::NodeLost,
        Goal::Apply => edit.map_or(Command::Up, |edit| edit.command.clone()),
    };
    let policy = policy.unwrap_or_else(|| Policy::of(&command));
    let mut agenda =
        Agenda { loss, saved_projects, missed_data, ..Agenda::read(common, inventory, &policy)? };
    let choices = agenda.stacks.inform(choices);
    if let Some(code) = managers::refuse(common, inventory, &choices, command.clone(), applies)? {
        return Ok(code);
    }
    ssh_key::offer_if_missing(common, inventory).await;

    let with_first_logins = OnceLock::new();
    let mut run = Run::begin(common, inventory, choices, command, applies)?;
    run.file.edit = edit;
    run.file.before = before;
    run.words.clone_from(&agenda.loss.words);
    run.policy = policy;
    let mut flow = Workflow::open(run, applies).await?;
    let mut is_loss_open = !agenda.loss.nodes.is_empty();
    if is_whole && !is_loss_open {
        is_loss_open = await_loss(&flow)?;
    }
    what_ran::leave_out_edits(flow.connections(), &mut agenda);
    let mut refusals = if flow.halt.is_none() { refusals(&flow.view()) } else { Vec::new() };
    // The plan of the hosts has this refusal too, but other stages come before it. `skep serve` has no old checkout.
    if applies && flow.halt.is_none() && common.caller == Caller::User {
        refusals.extend(old_inventory::doubt(&flow.view()));
    }
    if !refusals.is_empty() {
        flow.show(&Plan::refused(refusals));
    }
    stack::served::refuse_old_checkout(&mut flow).await;
    agenda.agreed_logins = Box::pin(fresh_boards::offer(&mut flow, &with_first_logins)).await;

    if let Goal::Plan { if_pending } = goal {
        return Box::pin(show(flow, &agenda, if_pending)).await;
    }
    if flow.halt.is_none() {
        flow.halt = apply(&mut flow, &mut agenda).await;
    }
    if is_whole && is_loss_open && agenda.has_replaced_lost_nodes() && !flow.run.stop.is_asked() {
        loss::finish(flow.connections()).await;
    }
    if !flow.run.choices.hosts_only {
        restoring::report_unfinished(&mut flow);
        incomplete::explain(&flow, &agenda.stacks);
    }
    Ok(flow.end_for_all().await)
}

/// Fails during a loss, because the run could start services without their data. Returns whether there is one that the user
/// ends with `--no-restore`.
fn await_loss(flow: &Workflow<'_>) -> Result<bool, Failure> {
    let open = loss::unfinished(flow.run.common, &flow.view())?;
    if !flow.run.choices.no_restore {
        loss::refuse(&open)?;
    }
    Ok(open.finding().is_some())
}

/// Runs each stage that has what it needs. Returns why the first one has halted, if one has.
pub(super) async fn apply(flow: &mut Workflow<'_>, agenda: &mut Agenda) -> Option<Halt> {
    for (stage, needs) in STAGES {
        if !agenda.outcomes.meet(needs) {
            continue;
        }
        let is_called_off = flow.run.stop.is_asked() || flow.run.common.is_declined();
        // A stage without needs may have to report what the others have left.
        let outcome = if is_called_off && !needs.is_empty() {
            Outcome::Halted(Halt::Declined)
        } else {
            let stop = flow.run.stop.clone();
            stop.scope(stage.apply(flow, agenda)).await.unwrap_or(Outcome::Halted(Halt::Declined))
        };
        // A plan that is not executed halts only its own stage.
        agenda.outcomes.add(*stage, outcome.unless(flow.halt.take()));
    }
    agenda.outcomes.halt()
}

/// Runs the stages that follow the data, after a command with a plan of its own has changed some.
pub(super) async fn follow_data(flow: &mut Workflow<'_>) {
    let mut agenda = Agenda::default();
    for (stage, _) in STAGES.iter().filter(|(stage, _)| stage.follows_data()) {
        if flow.is_well() && stage.apply(flow, &mut agenda).await != Outcome::Done {
            flow.halt = Some(Halt::Failed);
        }
    }
}

async fn show(mut flow: Workflow<'_>, agenda: &Agenda, if_pending: u8) -> Result<u8, Failure> {
    let common = flow.run.common;
    let mut is_pending = false;
    for (stage, _) in STAGES {
        // The steps of earlier stages may end the errors of a stack.
        let is_ready = !is_pending;
        for planned in stage.plan(flow.connections(), agenda).await {
            is_pending |= planned.is_pending();
            if is_ready && planned.is_refused_stack() {
                flow.halt.get_or_insert(Halt::Refused);
            }
            planned.show(&mut flow).inspect_err(|_| common.cue(Cue::Present))?;
        }
    }
    common.cue(Cue::Present);
    if flow.run.misses_nodes(&flow.fleet) {
        flow.halt.get_or_insert(Halt::Unreachable);
    }
    Ok(flow.finish(if is_pending { if_pending } else { exit::OK }))
}
