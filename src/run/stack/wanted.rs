//! The stacks in the inventory. skep reads their files before it connects to a host, and deploys them when the swarm is
//! complete.

use std::collections::BTreeSet;

use skep_docker::{Spec, SwarmSnapshot};
use skep_event::Command;
use skep_event::part::{Intention, Part};
use skep_exec::apply::ledger;
use skep_exec::apply::stack::{Manager, Resolve};
use skep_inventory::Inventory;
use skep_inventory::model;
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{Choices, Host};
use skep_stack::convert::Stack;
use skep_stack::jobs;
use skep_stack::ledger::Ledger;
use skep_stack::load::Project;
use skep_stack::on_purpose;
use skep_stack::plan::{Options, StackPlan};
use skep_stack::slow_stop::risky_grace;
use skep_volumes::estate::{Needs, ProjectNeeds};

use crate::run::driver::Planned;
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::stack::compose::deploy::Planner;
use crate::run::stack::deploy::{DeployMode, Prepared, carry_out};
use crate::run::stack::options::Sources;
use crate::run::stack::{START_LIMIT, project, served};
use crate::run::workflow::{DO_THIS, Workflow};

/// The stacks of an inventory with what their files say.
#[derive(Default)]
pub(crate) struct Stacks(Vec<(Project, Stack)>);

/// Reads the files of all stacks, and prints what is wrong with them. With `--limit`, there are no stacks, because they
/// belong to the whole swarm.
pub(crate) fn read(common: &Common, inventory: &Inventory) -> Result<Stacks, Failure> {
    if !common.limit.is_empty() && inventory.stacks.iter().any(|stack| stack.compose_on.is_some()) {
        common.printer().note("note: with `--limit`, skep neither deploys nor checks Compose projects");
    }
    let stacks = if common.limit.is_empty() { &inventory.stacks[..] } else { &[] };
    let read = stacks
        .iter()
        .map(|stack| project::read(common, Some(inventory), Some(&stack.name), &Sources::default()));
    Ok(Stacks(read.collect::<Result<_, _>>()?))
}

impl Stacks {
    /// The stacks that are `wanted`, and what is wrong with those that cannot be read.
    pub(in crate::run) fn readable(
        common: &Common,
        inventory: &Inventory,
        wanted: impl Fn(&model::Stack) -> bool,
    ) -> (Self, Vec<Failure>) {
        let mut stacks = Vec::new();
        let mut failures = Vec::new();
        for stack in inventory.stacks.iter().filter(|stack| wanted(stack)) {
            match project::read(common, Some(inventory), Some(&stack.name), &Sources::default()) {
                Ok(read) => stacks.push(read),
                Err(failure) => failures.push(failure),
            }
        }
        (Self(stacks), failures)
    }

    pub(in crate::run) async fn plan(&self, connections: Connections<'_>) -> Vec<Planned> {
        self.plan_from(connections, 0).await
    }

    /// The plans of the stacks from this index on.
    async fn plan_from(&self, connections: Connections<'_>, first: usize) -> Vec<Planned> {
        let manager = self.manager(connections);
        let mut planned = Vec::new();
        for read in &self.0[first..] {
            planned.push(Box::pin(plan_one(connections, manager.as_ref(), read)).await);
        }
        planned
    }

    /// Deploys all stacks, one after another, except those that need one that has failed. Returns whether all run. `later`
    /// plans what follows them, for the question.
    pub(in crate::run) async fn deploy(
        &self,
        flow: &Workflow<'_>,
        later: &impl AsyncFn() -> Vec<Part>,
    ) -> bool {
        let Some(manager) = self.manager(flow.connections()) else { return true };
        if flow.run.choices.limit.is_none() {
            self.note_untracked(flow, &manager).await;
        }
        let mut failed = Vec::new();
        for (index, (project, _)) in self.0.iter().enumerate() {
            if flow.run.stop.is_asked() || flow.run.common.is_declined() {
                return false;
            }
            let name = &project.name;
            let mut needs = flow.run.inventory.stack(name).into_iter().flat_map(|named| &named.needs);
            let went_well = match needs.find(|needed| failed.contains(needed)) {
                Some(needed) => Err(Failure::failed(format!(
                    "{name} is not deployed, because {needed} failed or was declined"
                ))),
                None => self.deploy_one(flow, &manager, index, later).await,
            };
            if !went_well.inspect_err(|failure| failure.print(&flow.run.common.printer())).unwrap_or_default()
            {
                failed.push(name);
            }
        }
        failed.is_empty()
    }

    async fn note_untracked(&self, flow: &Workflow<'_>, manager: &Manager) {
        let untracked: Option<Vec<_>> =
            self.0.iter().map(|read| served::untracked(&flow.run, read)).collect();
        let Some(untracked) = untracked.map(|all| BTreeSet::from_iter(all.into_iter().flatten())) else {
            return;
        };
        let note = |ledger: &mut Ledger| {
            ledger.untracked.clone_from(&untracked);
            ledger.undone = false;
        };
        // If the swarm does not take this, it takes no stack either.
        let _ = ledger::change(manager.api(), note).await;
    }

    async fn deploy_one(
        &self,
        flow: &Workflow<'_>,
        manager: &Manager,
        index: usize,
        later: &impl AsyncFn() -> Vec<Part>,
    ) -> Result<bool, Failure> {
        if let Some(note) = note_if_away(flow.connections(), &self.0[index]) {
            flow.run.note(&note);
            return Ok(true);
        }
        let prepared = prepare(flow.connections(), manager, &self.0[index]).await?;
        let shown = &prepared.shown;
        let takes_time = !shown.is_empty() || !shown.unsettled.is_empty();
        if let Some(dialogue) = flow.run.common.open_dialogue()
            && takes_time
            && shown.problems.is_empty()
        {
            let rest = self.plan_from(flow.connections(), index + 1).await;
            let mut parts = Vec::from_iter(rest.into_iter().filter_map(Planned::into_later_part));
            parts.extend(Box::pin(later()).await);
            if !shown.is_empty() {
                dialogue.foresee(parts);
            } else if parts.iter().any(Part::has_steps) {
                // The user should not wait for a crashing service before the question.
                dialogue.foresee(parts);
                if !flow.confirm(DO_THIS) {
                    return Ok(false);
                }
            }
        }
        carry_out(flow, manager, &prepared, DeployMode { sends_logins: true, limit: START_LIMIT }).await
    }

    /// What they need of the data of a lost node.
    pub(in crate::run) fn needs(&self, inventory: &Inventory) -> Needs {
        let mut needs = Needs::default();
        for (project, stack) in &self.0 {
            match inventory.compose_on(&project.name) {
                Some(node) => needs.projects.push(ProjectNeeds::of(project, node, inventory)),
                None => needs.services.extend(stack.services.iter().map(|service| service.spec().clone())),
            }
        }
        needs
    }

    /// Lets this run deploy these services without tasks, as after `skep stack stop`.
    pub(in crate::run) fn stop(&mut self, names: &BTreeSet<String>) {
        let services = self.0.iter_mut().flat_map(|(_, stack)| &mut stack.services);
        for service in services.filter(|service| names.contains(&service.name)) {
            service.spec = service.spec().stopped().json().clone();
        }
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

async fn plan_one(
    connections: Connections<'_>,
    manager: Option<&Manager>,
    read: &(Project, Stack),
) -> Planned {
    let Some(manager) = manager else {
        let plan = Box::pin(without_swarm(connections, read)).await;
        return Planned::Foreseen(plan.map_or_else(|| intended(connections, read), Part::from));
    };
    if let Some(note) = note_if_away(connections, read) {
        return Planned::Note(note);
    }
    // A machine that replaces another one has no data yet, which its plan would report as an error.
    if lacks_engine(connections, read) || connections.run.command == Command::NodeReplace {
        return Planned::Foreseen(intended(connections, read));
    }
    match Box::pin(prepare(connections, manager, read)).await {
        Ok(prepared) => Planned::Stack(prepared.shown.into()),
        Err(failure) => Planned::Unread(failure, intended(connections, read)),
    }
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
    // A rescue is not the moment for updates.
    let is_rescue = connections.run.replaces_lost_nodes() || connections.run.command == Command::NodeReplace;
    let resolve = if is_project || is_rescue { Resolve::Changed } else { Resolve::Always };
    Prepared::make(connections, manager, &observed, read, resolve, &options, None).await
}

/// The note for a project whose node is off on purpose.
fn note_if_away(connections: Connections<'_>, (project, _): &(Project, Stack)) -> Option<String> {
    let node =
        connections.run.inventory.compose_on(&project.name).filter(|node| connections.run.is_away(node))?;
    Some(format!("{} {}", project.name, on_purpose::waits_for(&node.0)))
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
    if lacks_engine(connections, read) {
        return None;
    }
    let planned = planner.plan(Resolve::Never, &Options { prune: true, ..Options::default() }).await;
    let what = format!("the project {}", read.0.name);
    connections.run.unread.note(&what, planned.map_err(|failure| failure.text())).map(|(shown, _)| shown)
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
