//! `skep upgrade`: upgrades the packages of all nodes.

use std::collections::BTreeMap;

use skep_agent::resource::{Progress, Receipt};
use skep_engine::Engine;
use skep_event::{Command, Event};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::plan::Plan;
use skep_plan::plan::undo::{PastAction, PastStep};
use skep_plan::plan::upgrade::offers::{Offers, script};
use skep_plan::plan::upgrade::{Scope, UpgradeFacts, upgrade};
use skep_plan::rules::distribution::engines;

use crate::run::commands::undo;
use crate::run::execute;
use crate::run::failure::Failure;
use crate::run::gate;
use crate::run::inputs::load;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::workflow::{DO_THIS, Workflow};

/// Upgrades packages, or only shows the plan.
pub(crate) async fn run(common: &Common, scope: Scope, plan_only: bool) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let command = if plan_only { Command::UpgradePlan } else { Command::Upgrade };
    let mut flow = Workflow::begin(common, &inventory, command, &[]).await?;
    let plan = plan(flow.connections(), scope).await;
    if plan_only {
        let decision = gate::for_hosts(flow.connections(), plan).await;
        flow.show(decision.plan());
        return Ok(flow.end_for_all().await);
    }
    let problems = plan.problems.clone();
    let is_done = execute::if_agreed(&mut flow, DO_THIS, |_| plan).await;
    flow.findings.extend(problems);
    let id = flow.run.id().to_owned();
    let code = flow.end_for_all().await;
    if !is_done && has_upgraded(&id) {
        common.printer().note(&format!(
            "`skep undo {id}` takes the finished upgrades back, if the sources still have the old versions"
        ));
    }
    Ok(code)
}

/// A step that has failed leaves nothing to undo.
fn has_upgraded(run: &str) -> bool {
    let is_upgrade = |step: &PastStep| matches!(step.what, PastAction::Change(Receipt::Packages(_)));
    undo::read(run).is_ok_and(|record| record.past_run().list.iter().any(is_upgrade))
}

async fn plan(connections: Connections<'_>, scope: Scope) -> Plan {
    let offers = offers(connections).await;
    let with =
        |encrypted| upgrade(&connections.view(), &UpgradeFacts { offers: offers.clone(), encrypted }, scope);
    let fault = match connections.ask_manager(Engine::encrypted_networks).await {
        Ok(encrypted) => return with(encrypted.unwrap_or_default()),
        Err(fault) => fault,
    };
    let plan = with(Vec::new());
    if plan == with(vec!["any".to_owned()]) {
        return plan;
    }
    let message =
        format!("the new engine is a risk for encrypted networks, and skep cannot list these: {fault}");
    Plan::refused(vec![Finding::new(&[], message, "run this again when `skep status` shows the services")])
}

/// Asks all hosts at once what apt offers.
async fn offers(connections: Connections<'_>) -> BTreeMap<NodeName, Offers> {
    let Connections { run, fleet, .. } = connections;
    for node in fleet.sessions.keys().filter(|name| run.choices.includes(name)).cloned() {
        (run.sink)(Event::StepProgress { node, progress: Progress::text("fetching package lists") });
    }
    let has_failed = |printed: &str| Offers::read(printed).trouble.is_some();
    let script = &script(engines());
    let ask = async |_: &_, session: &_| {
        let printed = run.downloads.apt_script(session, script, has_failed).await;
        printed.map_or_else(|fault| Offers::unknown(fault.to_string()), |printed| Offers::read(&printed))
    };
    fleet.on_sessions(|name| run.choices.includes(name), ask).await.into_iter().collect()
}
