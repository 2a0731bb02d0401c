//! `skep undo`: puts back what a past run changed.

use skep_engine::Engine;
use skep_event::Event;
use skep_exec::apply::{Record, find, former_names, list, state_dir};
use skep_inventory::model::Inventory;
use skep_plan::cluster::{Finding, Holdings};
use skep_plan::plan::undo::{self, PastRun};
use skep_view::report::Cue;

use crate::run::exit::Halt;
use crate::run::failure::Failure;
use crate::run::inputs::load;
use crate::run::options::Common;
use crate::run::settle::{self, Differences};
use crate::run::stack::served;
use crate::run::sync::restarts;
use crate::run::workflow::Workflow;
use crate::run::{Run, execute, gate};

pub(crate) async fn undo(common: &Common, sought_run: &str, plan_only: bool) -> Result<u8, Failure> {
    let record = sought(common, sought_run)?;
    let inventory = load(common)?;
    check(&record, &inventory)?;
    if record.events.iter().any(|event| matches!(event, Event::ImageDone { .. })) {
        common
            .printer()
            .note("the images that this run has brought to nodes stay; `skep image ls` lists them");
    }
    if has_changed_services(&record) {
        common
            .printer()
            .note("the changes of services in this run stay; `skep stack rollback` undoes a deployment");
    }
    let common = &common.with_one_plan();
    let past_run = record.past_run();
    let run = Run::undoing(common, &inventory, &past_run, !plan_only)?;
    let mut flow = Workflow::open(run, !plan_only).await?;
    if flow.halt.is_none() {
        carry_out(&mut flow, &past_run, plan_only).await?;
    }
    Ok(flow.end_for_all().await)
}

/// Plans, asks, puts back and verifies. With `plan_only`, only shows the plan.
async fn carry_out(flow: &mut Workflow<'_>, past_run: &PastRun, plan_only: bool) -> Result<(), Failure> {
    let held =
        if past_run.made_a_swarm() { flow.connections().ask_manager(Engine::holdings).await? } else { None };
    let decision =
        gate::for_hosts(flow.connections(), undo::make(past_run, &flow.view(), held.unwrap_or_default()))
            .await;
    let restarts = Box::pin(restarts::foreseen_restarts(flow, decision.plan())).await;
    if plan_only {
        flow.show(decision.plan());
        if let Some(restarts) = restarts {
            flow.run.common.cue(Cue::Foresee(restarts));
        }
        flow.run.common.cue(Cue::Present);
        if !flow.fleet.unreachable.is_empty() {
            flow.halt.get_or_insert(Halt::Unreachable);
        }
        return Ok(());
    }
    if let Some(dialogue) = flow.run.common.open_dialogue() {
        dialogue.foresee(Vec::from_iter(restarts));
    }
    if let Some(plan) = flow.agree("Put this back?", decision) {
        execute::steps(flow, &plan).await;
        settle::verify(flow, |flow| left(flow, past_run)).await;
        if !plan.is_empty() {
            served::note_hosts(flow.connections()).await;
        }
        Box::pin(restarts::restart_stale(flow, flow.halt)).await;
    }
    Ok(())
}

/// Reads the journal of a run.
pub(crate) fn read(id: &str) -> Result<Record, Failure> {
    let state = state_dir();
    Record::read(&state, id).map_err(|error| {
        Failure::failed(format!("the journal of {id} cannot be read: {error}"))
            .help(format!("check who may read {}", state.join("runs").display()))
    })
}

/// Finds the run to undo. `last` skips runs that changed nothing on the hosts.
fn sought(common: &Common, name: &str) -> Result<Record, Failure> {
    let state = state_dir();
    if name != "last" {
        return read(&find(&state, name)?);
    }
    for id in list(&state)? {
        let record = read(&id)?;
        if record.changes() > 0 {
            return Ok(record);
        }
        if has_changed_services(&record) {
            common.printer().note(&format!(
                "`last` skips the run {id}, which is only about stacks; `skep stack rollback` undoes a deployment"
            ));
        }
    }
    Err(Failure::usage("no past run has changed anything").help("`skep runs` lists the past runs"))
}

/// Fails if the run is not over, or if it belongs to another inventory.
fn check(record: &Record, inventory: &Inventory) -> Result<(), Failure> {
    let id = &record.id;
    if record.alive {
        let message = format!("the run {id} is still going on, so it cannot be undone yet");
        return Err(Failure::refused(message).help("wait until it has ended, or stop it with Ctrl-C"));
    }
    let Some(Event::Started { cluster, inventory: path, .. }) = record.started() else {
        let message = format!("the journal of {id} lacks its beginning, so the run cannot be undone");
        return Err(Failure::usage(message).help(format!("`skep runs show {id}` shows what is in it")));
    };
    if cluster.is_empty() || former_names(&state_dir(), &inventory.name).contains(cluster) {
        return Ok(());
    }
    let message = format!("the run {id} belongs to the inventory {cluster}, but this is {}", inventory.name);
    Err(Failure::usage(message).help(format!("run `skep -i {} undo {id}`", path.display())))
}

/// What skep still has to put back. Leaves out nodes that failed, because skep has already reported them.
fn left(flow: &Workflow<'_>, past_run: &PastRun) -> Differences {
    // skep checked before what the swarm held. That is gone with the swarm.
    let plan = undo::make(past_run, &flow.view(), Holdings::default());
    let undone = plan.steps().filter(|(_, step)| !flow.has_failed(&step.node)).map(|(phase, step)| {
        let message =
            format!("{} is not yet as before, in {phase}: {}", step.node, step.action.describe().title);
        Finding::of(&step.node, message, "run the undo again to continue")
    });
    Differences {
        passing: undone.collect(),
        lasting: [plan.problems, plan.refusals].concat(),
        aside: Vec::new(),
    }
}

fn has_changed_services(record: &Record) -> bool {
    record.events.iter().any(|event| matches!(event, Event::StackPlanned { plan } if !plan.is_empty()))
}
