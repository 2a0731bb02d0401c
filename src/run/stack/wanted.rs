//! The stacks in the inventory. skep reads their files before it connects to a host, and deploys them when the swarm is
//! complete.

use std::collections::BTreeSet;

use skep_docker::{Spec, SwarmSnapshot};
use skep_event::part::{Intention, Part};
use skep_exec::apply::ledger;
use skep_exec::apply::stack::{Manager, Resolve};
use skep_inventory::Inventory;
use skep_inventory::model;
use skep_plan::away;
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{Choices, Host};
use skep_stack::convert::Stack;
use skep_stack::jobs;
use skep_stack::ledger::Ledger;
use skep_stack::load::Project;
use skep_stack::on_purpose;
use skep_stack::pins::{NewLabel, Pin};
use skep_stack::plan::{Options, StackPlan};
use skep_stack::slow_stop::risky_grace;
use skep_volumes::lost_data::{Needs, ProjectNeeds};

use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::planned::Planned;
use crate::run::policy::Deploys;
use crate::run::stack::compose::deploy::Planner;
use crate::run::stack::compose::saved::SavedVersions;
use crate::run::stack::deploy::Prepared;
use crate::run::stack::options::Sources;
use crate::run::stack::taken_back;
use crate::run::stack::together::{Deployments, FirstPlan};
use crate::run::stack::{project, read_ahead, served};
use crate::run::workflow::Workflow;

/// The stacks of an inventory with what their files say.
#[derive(Default)]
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
        let Some(manager) = self.manager(connections) else {
            let mut planned = Vec::new();
            for read in &self.0 {
                let plan = Box::pin(without_swarm(connections, read)).await;
                planned.push(Planned::Foreseen(plan.map_or_else(|| intended(connections, read), Part::from)));
            }
            return planned;
        };
        // The plan of a stack would report its missing data as an error.
        let awaits_data = connections.run.policy.awaits_data;
        let can_compare = |read: &&_| {
            !lacks_engine(connections, read) && note_if_away(connections, read).is_none() && !awaits_data
        };
        let compared = Vec::from_iter(self.0.iter().filter(can_compare));
        let mut plans = match Box::pin(prepare_all(connections, &manager, &compared)).await {
            Ok((_, plans)) => plans.into_iter().peekable(),
            Err(failure) => vec![(compared[0], Err(failure))].into_iter().peekable(),
        };
        let planned = |read: &(Project, Stack)| match plans.next_if(|((_, own), _)| own.name == read.1.name) {
            Some((_, Ok(prepared))) => Planned::Stack(prepared.shown.into()),
            Some((_, Err(failure))) => Planned::Unread(failure, intended(connections, read)),
            None => note_if_away(connections, read)
                .map_or_else(|| Planned::Foreseen(intended(connections, read)), Planned::Note),
        };
        self.0.iter().map(planned).collect()
    }

    /// Deploys all stacks, except those that need one that has failed. Returns whether all run. `later` plans what follows
    /// them, for the question.
    pub(in crate::run) async fn deploy(
        &self,
        flow: &Workflow<'_>,
        later: &impl AsyncFn() -> Vec<Part>,
    ) -> bool {
        let connections = flow.connections();
        let Some(manager) = self.manager(connections) else { return true };
        let mut due = Vec::new();
        for read in &self.0 {
            match note_if_away(connections, read) {
                Some(note) => flow.run.note(&note),
                None => due.push(read),
            }
        }
        let (prepared, ()) = tokio::join!(
            Box::pin(prepare_all(connections, &manager, &due)),
            self.note_untracked(flow, &manager)
        );
        let Ok((swarm, plans)) = prepared.inspect_err(|failure| flow.run.print_failure(failure)) else {
            return false;
        };
        Deployments::new(flow, &manager, &swarm, plans).run(later).await
    }

    async fn note_untracked(&self, flow: &Workflow<'_>, manager: &Manager) {
        if flow.run.choices.limit.is_some() || flow.run.policy.deploys != Deploys::Everything {
            return;
        }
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

    pub(in crate::run) fn retain(&mut self, keeps: impl Fn(&str) -> bool) {
        self.0.retain(|(project, _)| keeps(&project.name));
    }

    pub(in crate::run) fn project(&self, name: &str) -> Option<&Project> {
        self.0.iter().map(|(project, _)| project).find(|project| project.name == name)
    }

    /// What they need of the data of a lost node. A `saved` version of a project counts in the place of its files.
    pub(in crate::run) fn needs(&self, inventory: &Inventory, saved: &SavedVersions) -> Needs {
        let mut needs = Needs::default();
        for (name, version) in saved {
            let of_node = |node| ProjectNeeds::of_version(&version.document, &version.local, node, inventory);
            needs.projects.extend(inventory.compose_on(name).map(of_node));
        }
        for (project, stack) in self.0.iter().filter(|(project, _)| !saved.contains_key(&project.name)) {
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

    /// Fails if a stack has a risk, and prints its lines.
    pub(crate) fn refuse_risks(&self, common: &Common) -> Result<(), Failure> {
        self.0.iter().try_for_each(|(project, _)| {
            project::told(project, &Vec::from_iter(&project.risks), &common.printer())
        })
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
        if self.is_empty() { None } else { connections.manager() }
    }
}

/// Whether a service of these stacks may still write when the swarm starts its successor.
pub(crate) fn has_slow_writer(stacks: &[(Project, Stack)]) -> bool {
    let mut services = stacks.iter().flat_map(|(_, stack)| &stack.services);
    services.any(|service| risky_grace(service.spec()).is_some())
}

/// Compares all these stacks with one snapshot. Sends no request if there are none.
async fn prepare_all<'a>(
    connections: Connections<'_>,
    manager: &Manager,
    stacks: &[&'a (Project, Stack)],
) -> Result<(SwarmSnapshot, Vec<FirstPlan<'a>>), Failure> {
    if stacks.is_empty() {
        return Ok(Default::default());
    }
    let (mut swarm, manager) = read_ahead::read(connections, manager, stacks).await?;
    taken_back::check_retries(connections, &swarm)?;
    let mut plans = Vec::new();
    for read in stacks {
        if connections.run.stop.is_asked() {
            return Err(Failure::failed("stopped before any stack was changed"));
        }
        let prepared = Box::pin(prepare(connections, &manager, &swarm, read)).await;
        if let Ok(Prepared { shown, .. }) = &prepared
            && shown.problems.is_empty()
        {
            // The next stack should choose another node for its new volumes.
            let own =
                shown.labels.iter().filter(|label| label.volume.starts_with(&format!("{}_", shown.stack)));
            Pin::label_members(&Vec::from_iter(own.map(NewLabel::pin)), &mut swarm.members);
        }
        plans.push((*read, prepared));
    }
    Ok((swarm, plans))
}

pub(super) async fn prepare<'a>(
    connections: Connections<'_>,
    manager: &Manager,
    swarm: &SwarmSnapshot,
    read: &'a (Project, Stack),
) -> Result<Prepared<'a>, Failure> {
    let options = Options { prune: true, ..Options::default() };
    let resolve = read_ahead::when_to_resolve(connections, swarm, &read.1);
    Prepared::make(connections, manager, swarm, read, resolve, &options, None).await
}

/// The note for a project whose node is off on purpose.
fn note_if_away(connections: Connections<'_>, (project, _): &(Project, Stack)) -> Option<String> {
    let away = away::all(&connections.view());
    let node = connections.run.inventory.compose_on(&project.name).filter(|node| away.contains(*node))?;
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
pub(super) fn intended(connections: Connections<'_>, (project, stack): &(Project, Stack)) -> Part {
    project::add_warnings_to_plan(connections.run.common, project);
    let view = connections.view();
    if view.membership().standings.values().all(|standing| *standing == NodeStanding::Outside) {
        let mut plan = StackPlan::in_new_swarm(stack);
        plan.problems.extend(stack.risks.iter().map(|risk| risk.finding.clone()));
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
