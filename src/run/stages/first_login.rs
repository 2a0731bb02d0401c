//! The first stage: first logins to freshly flashed hosts. skep can plan the rest only after them.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Instant;

use skep_base::duration::millis;
use skep_base::words::list;
use skep_event::Event;
use skep_exec::apply::{Account, Accounts, any_failed};
use skep_exec::fleet;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::plan::{self, Action, PhaseName, Plan, Step};
use skep_view::report::Cue;

use super::{Agenda, Outcome, absences};
use crate::run::exit::Halt;
use crate::run::workflow::Workflow;
use crate::run::{Fleet, Run, gate};

/// Shows which hosts need a first login, asks for confirmation, and does the first logins. If one fails, skep reports
/// the host and leaves it out of the rest of the run.
pub(super) async fn apply(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    let decision = gate::for_hosts(flow.connections(), plan::first_logins(&flow.view())).await;
    if decision.plan().is_empty() {
        return Outcome::Done;
    }
    flow.show(decision.plan());
    flow.run.common.cue(Cue::Present);
    let Some(plan) = decision.allowed() else { return Outcome::Halted(Halt::Refused) };
    let is_agreed = plan.steps().all(|(_, step)| agenda.agreed_logins.contains(&step.node));
    if flow.run.stop.is_asked() || !(is_agreed || flow.ask("Do the first logins?")) {
        return Outcome::Halted(Halt::Declined);
    }
    if !absences::write_edit(flow, agenda).await {
        return Outcome::FAILED;
    }
    let Ok(result) = flow.run.stop.scope(carry_out(&flow.run, &plan, &mut flow.fleet)).await else {
        let nodes = Vec::from_iter(plan.steps().map(|(_, step)| step.node.clone()));
        let stopped = |node: &NodeName| (node.clone(), Account { stopped: true, ..Account::default() });
        flow.accounts = nodes.iter().map(stopped).collect();
        let message =
            format!("the first login was stopped, so {} may still be open to anybody", list(&nodes));
        flow.run.warn(&Finding::new(&nodes, message, "run the same command again"));
        return Outcome::Halted(Halt::Declined);
    };
    match result {
        Ok(accounts) if accounts.is_empty() => {}
        Ok(accounts) => {
            flow.accounts = accounts;
            // First logins take minutes. The other hosts may have changed in that time.
            flow.look_again().await;
        }
        Err(error) => {
            (flow.run.sink)(Event::Retrying { node: "agents".into(), cause: error.to_string() });
            return Outcome::Halted(Halt::Usage);
        }
    }
    // skep has waited and tried again already, so the same command would fail in the same way.
    if any_failed(&flow.accounts) {
        flow.run.common.cue(Cue::Next(vec![flow.run.again_after_fix()]));
    }
    // Without a host, a second plan could only repeat the errors.
    if flow.fleet.hosts.is_empty() { Outcome::Open } else { Outcome::Done }
}

async fn carry_out(run: &Run<'_>, plan: &Plan, fleet: &mut Fleet) -> io::Result<Accounts> {
    let (phase, mut places, mut options) = (PhaseName::FirstLogin, BTreeMap::new(), run.fleet_options());
    (run.sink)(Event::PhaseStarted { phase });
    for (step, (_, Step { node, action })) in plan.steps().enumerate() {
        (run.sink)(Event::StepStarted { node: node.clone(), phase, step, title: action.describe().title });
        // A host that accepts a key already has an agent. Its session ends before the first login.
        fleet.disconnect(node).await;
        fleet.hosts.remove(node);
        fleet.fresh.remove(node);
        places.insert(node, step);
        options.first_logins.insert(node.clone(), matches!(action, Action::FirstLogin(first) if first.begun));
    }
    let (nodes, begun) = (run.nodes(|name| places.contains_key(name)), Instant::now());
    let see = |node, session| run.see(node, session, true);
    let mut accounts = Accounts::new();
    for (node, seen, at) in fleet::connect_all(&nodes, &options, Arc::clone(&run.sink), see).await? {
        let (step, time) = (places[&node], at.saturating_duration_since(begun));
        let fault = match seen {
            Ok((session, host)) => {
                let owed = session.password_fault().cloned();
                fleet.add(&node, session, host);
                fleet.owed.extend(owed.clone().map(|fault| (node.clone(), fault)));
                owed
            }
            Err(missed) => {
                fleet.miss(&node, missed.obstacle());
                Some(missed.fault(&node))
            }
        };
        // A host whose password stays takes part in the rest of the run.
        if !fleet.owed.contains_key(&node) {
            let changed = usize::from(fault.is_none());
            accounts.insert(node.clone(), Account { changed, time, fault: fault.clone(), stopped: false });
        }
        (run.sink)(match fault {
            None => Event::StepDone { node, phase, step, ms: millis(time), receipt: None, swarm: None },
            Some(fault) => Event::StepFailed { node, phase, step, fault },
        });
    }
    (run.sink)(Event::PhaseDone { phase, ms: millis(begun.elapsed()) });
    Ok(accounts)
}
