//! `skep undo`: puts back what a past run changed.

use std::collections::BTreeSet;

use crate::apply::{Accounts, Record, find, former_names, holdings, list, state_dir};
use crate::cluster::{Finding, Holdings};
use crate::event::Event;
use crate::inventory::model::{Inventory, NodeName};
use crate::plan::Plan;
use crate::plan::undo::{self, PastRun};
use crate::run::failure::Failure;
use crate::run::inputs::{choices, load};
use crate::run::options::Common;
use crate::run::up::{Differences, execute, finish, verify};
use crate::run::{Observation, Run, ask, exit};

pub(crate) async fn undo(common: &Common, sought_run: &str, plan_only: bool) -> Result<u8, Failure> {
    let record = sought(sought_run)?;
    let inventory = load(common)?;
    check(&record, &inventory)?;
    let past_run = record.past_run();
    let run = Run::undoing(common, &inventory, choices(common, &Default::default()), &past_run, !plan_only)?;
    let mut observation = run.observe(!plan_only).await?;
    let code = carry_out(&run, &past_run, &mut observation, plan_only).await;
    run.leave(&observation.sessions).await;
    code
}

/// Plans, asks, puts back and verifies. With `plan_only`, only shows the plan.
async fn carry_out(
    run: &Run<'_>,
    past_run: &PastRun,
    observation: &mut Observation,
    plan_only: bool,
) -> Result<u8, Failure> {
    let mut accounts = Accounts::new();
    if observation.busy {
        return Ok(finish(run, observation, &accounts, &[], Some(exit::REFUSED)));
    }
    let held = held(run, past_run, observation).await?;
    let plan = undo::make(past_run, &run.view(observation), held);
    (run.sink)(Event::Planned { plan: plan.clone() });
    if !plan.refusals.is_empty() {
        return Ok(finish(run, observation, &accounts, &[], Some(exit::REFUSED)));
    }
    if plan_only {
        let code = if observation.unreachable.is_empty() { exit::OK } else { exit::UNREACHABLE };
        return Ok(finish(run, observation, &accounts, &[], Some(code)));
    }
    if run.stop.is_asked() || (!plan.is_empty() && !ask::go_ahead(run, "Put this back?")) {
        return Ok(finish(run, observation, &accounts, &[], Some(exit::FAILED)));
    }
    accounts = execute(run, &plan, observation).await;
    let differences = |run: &Run<'_>, accounts: &Accounts, observation: &Observation| {
        // skep checked before what the swarm held. That is gone with the swarm.
        left(&undo::make(past_run, &run.view(observation), Holdings::default()), accounts)
    };
    let findings = verify(run, &accounts, observation, differences).await;
    Ok(finish(run, observation, &accounts, &findings, None))
}

/// Undoes on these nodes what all past runs for this inventory did there, the newest first. Returns how many runs that
/// were, and the exit code of the first undo that was not complete.
pub(crate) async fn purge(common: &Common, nodes: &[NodeName]) -> Result<(usize, u8), Failure> {
    let inventory = load(common)?;
    let common = &Common { limit: nodes.to_vec(), yes: true, ..common.clone() };
    let names = former_names(&state_dir(), &inventory.name);
    let mut undone = BTreeSet::new();
    let mut count = 0;
    for id in list(&state_dir())? {
        let record = read(&id)?;
        let Some(Event::Started { cluster, undoes, .. }) = record.started() else { continue };
        // An undo and the run that it undid leave nothing.
        undone.extend(undoes.clone());
        if !names.contains(cluster) || undoes.is_some() || undone.contains(&id) || record.alive {
            continue;
        }
        if !record.past_run().has_changed_host(nodes) {
            continue;
        }
        common.printer().note(&format!("undoing the run {id}"));
        let code = undo(common, &id, false).await?;
        if code != exit::OK {
            return Ok((count, code));
        }
        count += 1;
    }
    Ok((count, exit::OK))
}

/// Reads the journal of a run.
pub(crate) fn read(id: &str) -> Result<Record, Failure> {
    let state = state_dir();
    Record::read(&state, id).map_err(|error| {
        Failure::new(exit::FAILED, format!("the journal of {id} cannot be read: {error}"))
            .help(format!("check who may read {}", state.join("runs").display()))
    })
}

/// Finds the run to undo. `last` skips runs that changed nothing.
fn sought(name: &str) -> Result<Record, Failure> {
    let state = state_dir();
    if name != "last" {
        return read(&find(&state, name)?);
    }
    for id in list(&state)? {
        let record = read(&id)?;
        if record.changes() > 0 {
            return Ok(record);
        }
    }
    Err(Failure::new(exit::USAGE, "no past run has changed anything").help("`skep runs` lists the past runs"))
}

/// Fails if the run is not over, or if it belongs to another inventory.
fn check(record: &Record, inventory: &Inventory) -> Result<(), Failure> {
    let id = &record.id;
    if record.alive {
        let message = format!("the run {id} is still going on, so it cannot be undone yet");
        return Err(
            Failure::new(exit::REFUSED, message).help("wait until it has ended, or stop it with Ctrl-C")
        );
    }
    match record.started() {
        Some(Event::Started { cluster, inventory: path, .. })
            if !cluster.is_empty() && !former_names(&state_dir(), &inventory.name).contains(cluster) =>
        {
            let message =
                format!("the run {id} belongs to the inventory {cluster}, but this is {}", inventory.name);
            Err(Failure::new(exit::USAGE, message)
                .help(format!("run `skep -i {} undo {id}`", path.display())))
        }
        Some(_) => Ok(()),
        None => Err(Failure::new(
            exit::USAGE,
            format!("the journal of {id} lacks its beginning, so the run cannot be undone"),
        )
        .help(format!("`skep runs show {id}` shows what is in it"))),
    }
}

/// What the swarm holds, if the past run made the swarm. Otherwise empty.
async fn held(run: &Run<'_>, past_run: &PastRun, observation: &Observation) -> Result<Holdings, Failure> {
    let view = run.view(observation);
    let membership = view.membership();
    let Some(roster) = membership.ours.as_ref().filter(|_| past_run.made_a_swarm()) else {
        return Ok(Holdings::default());
    };
    holdings(&observation.sessions, &roster.via).await.map_err(|fault| {
        let failure = Failure::new(exit::FAILED, &fault);
        match &fault.help {
            Some(help) => failure.help(help),
            None => failure,
        }
    })
}

/// What skep still has to put back. Leaves out nodes that failed, because skep has already reported them.
fn left(plan: &Plan, accounts: &Accounts) -> Differences {
    let failed = |finding: &Finding| {
        !finding.nodes.is_empty()
            && finding
                .nodes
                .iter()
                .all(|node| accounts.get(node).is_some_and(|account| account.fault.is_some()))
    };
    let undone = plan.steps().map(|(phase, step)| {
        Finding::of(
            &step.node,
            format!("{} is not yet as before, in {phase}: {}", step.node, step.action.describe().title),
            "run the undo again to continue",
        )
    });
    let lasting = plan.problems.iter().chain(&plan.refusals).cloned();
    Differences { lasting: lasting.collect(), passing: undone.filter(|finding| !failed(finding)).collect() }
}
