//! Pins services to their data outside of a deployment.

use std::time::Duration;

use skep_agent::backup::Presence;
use skep_base::words::list;
use skep_docker::{Spec, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Host;
use skep_plan::cluster::local_files::{is_on_server, uses};
use skep_plan::cluster::volume_backups::after_restore;
use skep_plan::cluster::volume_labels::{Place, all_places};
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, PhaseName, Plan, Step};
use skep_stack::pins;
use skep_volumes::{new_pins, renames, restored};

use super::catalog::{self, History};
use crate::run::execute;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::early_answers::CLUSTER;
use crate::run::nodes::{manager, taken_out};
use crate::run::options::Caller;
use crate::run::policy::Deploys;
use crate::run::workflow::Workflow;

/// Pins services to the machines that have got their volumes back. Returns whether that is done.
pub(in crate::run) async fn follow_restored(flow: &mut Workflow<'_>) -> bool {
    let backups =
        flow.fleet.hosts.iter().filter_map(|(node, host)| Some((node, host.facts.backup.as_deref()?)));
    let entries = || backups.clone().flat_map(|(_, has)| has.state.volumes.values());
    let is_open = entries().any(|it| it.presence == Presence::Restored)
        || all_places(&flow.view()).any(|(.., place)| place == Place::Lost);
    // A restore has done what it could. What it has left makes the run fail, and each repetition of a replacement.
    let has_restored = !flow.accounts.is_empty() || flow.run.policy.has_new_machine;
    if flow.run.policy.follows_inventory && has_restored && !flow.run.choices.no_restore {
        let left: Vec<_> =
            backups.clone().flat_map(|(node, has)| after_restore(node, has, |_| true)).collect();
        left.into_iter().for_each(|finding| finding.merge_into(&mut flow.findings));
    }
    // A machine that had its backups before this run may have been removed or replaced since.
    let is_back = |node: &&NodeName| {
        flow.fleet.hosts.get(node).is_some_and(|Host { facts, .. }| {
            let began = Duration::from_millis(facts.clock.unix_ms.unsigned_abs())
                .saturating_sub(flow.run.begun.elapsed());
            facts.backup.as_ref().is_some_and(|has| has.state.ran < began.as_secs())
        })
    };
    let claim = |node: &NodeName| Step { node: node.clone(), action: Action::Backup(BackupAction::Claim) };
    let claims = Plan::of(PhaseName::Backup, flow.fleet.joined.iter().filter(is_back).map(claim).collect());
    if !claims.is_empty() {
        execute::unasked(flow, claims).await;
        flow.look_again().await;
    }
    let Some(via) = flow.view().manager().filter(|_| is_open) else { return true };
    let catalog = catalog::read(flow.connections(), History::Whole).await;
    // Only a swarm that was not read has no members.
    if catalog.swarm.members.is_empty() {
        return false;
    }
    let plan = restored::plan(&catalog, &via);
    if plan.is_empty() {
        return true;
    }
    // The plan of a volume command may have been about other volumes.
    if !flow.run.policy.follows_inventory {
        return execute::whole(flow, plan).await;
    }
    // The user has agreed to the restore. Without these steps, the services could start with empty volumes.
    execute::unasked(flow, plan).await
}

/// What `skep up` does about the stacks that run and are not in the inventory.
#[derive(Default)]
pub(in crate::run) struct OtherStacks {
    /// The line that names them.
    pub(in crate::run) note: Option<String>,
    /// The pins of their services. None if there is nothing to do or to ask.
    pub(in crate::run) pins: Option<Plan>,
}

impl OtherStacks {
    pub(in crate::run) async fn read(connections: Connections<'_>) -> Self {
        let Connections { run, fleet, .. } = connections;
        let inventory = run.inventory;
        let is_whole_run = run.common.caller == Caller::User
            && run.common.limit.is_empty()
            && run.policy.deploys == Deploys::Everything;
        // An empty swarm is not worth a round trip.
        let is_in_use = fleet.hosts.values().filter_map(Host::engine).any(|engine| engine.runs_containers);
        if !is_whole_run || (inventory.stacks.is_empty() && inventory.backup.is_none() && !is_in_use) {
            return Self::default();
        }
        let Some(manager) = manager::of(run, fleet) else { return Self::default() };
        let known = connections.access.early.take::<SwarmSnapshot>(CLUSTER);
        let swarm = if known.is_some() {
            known
        } else {
            run.unread.note("the stacks that are not in the inventory", manager.task_snapshot().await)
        };
        let Some(swarm) = swarm else { return Self::default() };
        let mut others = Vec::from_iter(renames::outside(&swarm, inventory).into_iter().map(String::from));
        others.retain(|name| inventory.stacks.iter().all(|stack| stack.was.as_ref() != Some(name)));
        Self { note: still_running(connections, &others), pins: pins_of(connections, &swarm, &others).await }
    }
}

fn still_running(connections: Connections<'_>, others: &[String]) -> Option<String> {
    if connections.run.inventory.stacks.is_empty() {
        return None;
    }
    let unnamed =
        Vec::from_iter(others.iter().filter(|stack| !taken_out::names_stack(&connections.view(), stack)));
    let first = unnamed.first()?;
    let names = list(&unnamed);
    Some(format!(
        "not in the inventory, but still running: {names}; `skep stack import {first}` adds a stack, and `skep stack rm {first}` removes it"
    ))
}

async fn pins_of(connections: Connections<'_>, swarm: &SwarmSnapshot, others: &[String]) -> Option<Plan> {
    let inventory = connections.run.inventory;
    let is_other =
        |spec: &&Spec| spec.labels().stack().is_some_and(|stack| others.iter().any(|own| own == stack));
    let specs: Vec<_> =
        swarm.specs().filter(is_other).filter(|spec| !spec.runs_at_each_update()).cloned().collect();
    let mut volumes = new_pins::wanted(&specs, swarm, inventory);
    let is_pinned =
        |volume: &String| specs.iter().any(|spec| uses(spec, volume) && pins::of(spec).contains(volume));
    volumes.retain(|volume| !is_pinned(volume) && !is_on_server(volume, &connections.fleet.hosts));
    if volumes.is_empty() {
        return None;
    }
    let via = connections.view().manager()?;
    let catalog = catalog::for_deployment(connections, swarm, &Vec::from_iter(volumes.clone()), &[]).await;
    Some(new_pins::of_running(&volumes, &catalog, &via)).filter(|plan| *plan != Plan::default())
}
