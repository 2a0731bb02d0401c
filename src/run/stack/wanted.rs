//! The stacks in the inventory. skep reads their files before it connects to a host, and deploys them when the swarm is
//! complete.

use std::collections::BTreeSet;

use skep_docker::{Spec, SwarmSnapshot};
use skep_event::part::{Intention, Part};
use skep_exec::apply::ledger;
use skep_exec::apply::stack::{Manager, Resolve};
use skep_inventory::Inventory;
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{Choices, Host};
use skep_stack::convert::Stack;
use skep_stack::jobs;
use skep_stack::ledger::Ledger;
use skep_stack::load::Project;
use skep_stack::plan::{Options, StackPlan};
use skep_stack::slow_stop::risky_grace;
use skep_view::report::Cue;

use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::outlook::{self, Stage};
use crate::run::stack::compose::deploy::Planner;
use crate::run::stack::deploy::{DeployMode, Prepared, carry_out};
use crate::run::stack::options::Sources;
use crate::run::stack::{START_LIMIT, project, served};
use crate::run::workflow::Workflow;

/// The stacks of an inventory with what their files say.
pub(crate) struct Stacks(Vec<(Project, Stack)>);

/// Reads the files of all stacks, and prints what is wrong with them. With `--limit`, there are no stacks, because they
/// belong to the whole swarm.
pub(crate) fn read(common: &Common, inventory: &Inventory) -> Result<Stacks, Failure> {
    let stacks = if common.limit.is_empty() { &inventory.stacks[..] } else { &[] };
    let read = stacks
        .iter()
        .map(|stack| project::read(common, Some(inventory), Some(&stack.name), &Sources::default()));
    Ok(Stacks(read.collect::<Result<_, _>>()?))
}

impl Stacks {
    /// Shows what would change in the stacks. Returns whether anything would change in a swarm that exists.
    pub(crate) async fn plan(&self, connections: Connections<'_>) -> Result<bool, Failure> {
        let Some(manager) = self.manager(connections) else {
            for part in self.foresee(connections, 0).await {
                connections.run.common.cue(Cue::Foresee(part));
            }
            return Ok(false);
        };
        let mut pending = false;
        for read in &self.0 {
            if lacks_engine(connections, read) {
                connections.run.common.cue(Cue::Foresee(intended(connections, read)));
                continue;
            }
            let prepared = prepare(connections, &manager, read).await?;
            pending |= !prepared.shown.is_empty();
            connections.run.show_stack(&prepared.shown);
        }
        Ok(pending)
    }

    /// The plans of the stacks from this index on, as far as they are known before the earlier parts are done.
    pub(in crate::run) async fn foresee(&self, connections: Connections<'_>, first: usize) -> Vec<Part> {
        let manager = self.manager(connections);
        let mut parts = Vec::new();
        for read in &self.0[first..] {
            let prepared = match &manager {
                Some(manager) => {
                    Box::pin(prepare(connections, manager, read)).await.ok().map(|prepared| prepared.shown)
                }
                None => Box::pin(without_swarm(connections, read)).await,
            };
            parts.push(prepared.map_or_else(|| intended(connections, read), Part::from));
        }
        parts
    }

    /// Deploys all stacks, one after another, except those that need one that has failed. Returns
    /// whether all run.
    pub(crate) async fn deploy(&self, flow: &Workflow<'_>) -> bool {
        let Some(manager) = self.manager(flow.connections()) else { return true };
        let untracked: Option<Vec<_>> =
            self.0.iter().map(|read| served::untracked(&flow.run, read)).collect();
        if let Some(untracked) = untracked.map(|all| BTreeSet::from_iter(all.into_iter().flatten())) {
            let note = |ledger: &mut Ledger| {
                ledger.untracked.clone_from(&untracked);
                ledger.undone = false;
            };
            // If the swarm does not take this, it takes no stack either.
            let _ = ledger::change(manager.api(), note).await;
        }
        let mut failed = Vec::new();
        for (index, named) in flow.run.inventory.stacks.iter().enumerate() {
            let went_well = match named.needs.iter().find(|needed| failed.contains(needed)) {
                _ if flow.run.stop.is_asked() || flow.run.common.is_declined() => return false,
                Some(needed) => Err(Failure::failed(format!(
                    "{} is not deployed, because {needed} failed or was declined",
                    named.name
                ))),
                None => self.deploy_one(flow, &manager, index).await,
            };
            if !went_well.inspect_err(|failure| failure.print(&flow.run.common.printer())).unwrap_or_default()
            {
                failed.push(&named.name);
            }
        }
        failed.is_empty()
    }

    async fn deploy_one(
        &self,
        flow: &Workflow<'_>,
        manager: &Manager,
        index: usize,
    ) -> Result<bool, Failure> {
        let prepared = prepare(flow.connections(), manager, &self.0[index]).await?;
        if !prepared.shown.is_empty() && prepared.shown.problems.is_empty() {
            outlook::foresee(flow.connections(), self, Stage::Stack(index)).await;
        }
        carry_out(flow, manager, &prepared, DeployMode { sends_logins: true, limit: START_LIMIT }).await
    }

    /// Fails if `skep serve` would refuse each commit with these stacks.
    pub(crate) fn check_for_serve(&self, inventory: &Inventory) -> Result<(), Failure> {
        match &inventory.serve {
            Some(serve) if serve.policy.repository.is_some() && !serve.policy.commands => {
                self.0.iter().try_for_each(|(_, stack)| served::refuse_commands(stack))
            }
            _ => Ok(()),
        }
    }

    /// The images of all services, as the files name them.
    pub(crate) fn images(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flat_map(|(_, stack)| &stack.services).map(|service| service.image.as_str())
    }

    /// The specifications of all services.
    pub(crate) fn specifications(&self) -> impl Iterator<Item = &Spec> {
        self.0.iter().flat_map(|(_, stack)| &stack.services).map(|service| service.spec())
    }

    /// Adds what the hosts need for these stacks, unless the caller knows that already or the run leaves the stacks unread.
    pub(crate) fn inform(&self, mut choices: Choices) -> Choices {
        if choices.limit.is_none() && !choices.hosts_only {
            choices.has_slow_writer.get_or_insert_with(|| has_slow_writer(&self.0));
        }
        choices
    }

    pub(crate) fn use_network(&self, name: &str) -> bool {
        self.0.iter().flat_map(|(_, stack)| &stack.networks).any(|network| network.name == name)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn manager(&self, connections: Connections<'_>) -> Option<Manager> {
        if self.is_empty() { None } else { manager::of(connections.run, connections.fleet) }
    }
}

/// Whether a service of these stacks may still write when the swarm starts its successor.
pub(crate) fn has_slow_writer(stacks: &[(Project, Stack)]) -> bool {
    let mut services = stacks.iter().flat_map(|(_, stack)| &stack.services);
    services.any(|service| risky_grace(service.spec()).is_some())
}

async fn prepare<'a>(
    connections: Connections<'_>,
    manager: &Manager,
    read: &'a (Project, Stack),
) -> Result<Prepared<'a>, Failure> {
    let options = Options { prune: true, ..Options::default() };
    let observed = manager.snapshot().await?;
    // As with `docker compose up`, a project keeps its images.
    let is_project = connections.run.inventory.compose_on(&read.0.name).is_some();
    let resolve = if is_project { Resolve::Changed } else { Resolve::Always };
    Prepared::make(connections, manager, &observed, read, resolve, &options, None).await
}

/// Whether this is a project whose node is off, or gets its engine in this plan.
fn lacks_engine(connections: Connections<'_>, (project, _): &(Project, Stack)) -> bool {
    let node = connections.run.inventory.compose_on(&project.name);
    node.is_some_and(|node| connections.fleet.hosts.get(node).and_then(Host::engine).is_none())
}

/// A project may run before the swarm exists.
async fn without_swarm(connections: Connections<'_>, read: &(Project, Stack)) -> Option<StackPlan> {
    let swarm = SwarmSnapshot::default();
    let planner = Planner::of(connections, connections.run.inventory, None, &swarm, read)?;
    let (shown, _) =
        planner.plan(Resolve::Never, &Options { prune: true, ..Options::default() }).await.ok()?;
    Some(shown)
}

/// What skep intends for a stack that it cannot compare with a swarm. In a new swarm, it creates all services.
fn intended(connections: Connections<'_>, (project, stack): &(Project, Stack)) -> Part {
    project::add_warnings_to_plan(connections.run.common, project);
    let view = connections.view();
    if view.membership().standings.values().all(|standing| *standing == NodeStanding::Outside) {
        let mut plan = StackPlan::in_new_swarm(stack);
        jobs::add_next_runs(
            &mut plan,
            stack.services.iter().map(|service| service.spec()),
            jiff::Timestamp::now(),
        );
        return plan.into();
    }
    Part::Intended(Intention::new(
        "stack",
        Vec::new(),
        format!("compare {} with its files, and deploy it", stack.name),
    ))
}
