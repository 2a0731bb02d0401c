//! Answers the questions of the gate from the nodes. Every plan gets its decision here.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::server::task_files::TaskFiles;
use skep_docker::SwarmSnapshot;
use skep_exec::apply::stack::Manager;
use skep_exec::apply::stack::change::task_files;
use skep_exec::fleet::agent_commands::AgentCommands;
use skep_gate::{Decision, GateInput, ImageQuestion, Obstacles, Origin, Paths, Source, StackChange, Survey};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::plan::layout::Layout;
use skep_plan::plan::task_effect::TaskEffect;
use skep_plan::plan::{Plan, Step};
use skep_stack::listeners::Listener;
use skep_volumes::Catalog;
use skep_volumes::left_behind::Departure;

use crate::run::image::obtainable;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::restored_swarm;
use crate::run::stack::hosts;
use crate::run::volume::catalog::{self, History};

/// Lets the gate judge a plan of hosts. Sends no request if the plan leaves all tasks alone.
pub(crate) async fn for_hosts(connections: Connections<'_>, mut plan: Plan) -> Decision<Plan> {
    plan.refusals.extend(connections.run.unread.refusal(&plan));
    let manager = manager_for(connections, &plan);
    let mut swarm = SwarmSnapshot::default();
    if let Some(manager) = &manager {
        match Box::pin(manager.snapshot()).await {
            Ok(read) => swarm = read,
            // A task without its pin would leave its data behind.
            Err(error) if plan.steps().any(|(_, step)| drains(step)) => {
                let message = format!("skep cannot check what this does to services: {error}");
                plan.refusals.push(Finding::new(
                    &[],
                    message,
                    "run this again when `skep status` shows the services",
                ));
            }
            // A restart may be what the swarm needs.
            Err(error) => plan
                .warn([Finding::warning(format!("skep cannot check what this does to services: {error}"))]),
        }
    }
    if manager.is_some() && restored_swarm::is_due(connections) {
        restored_swarm::drop_tasks_of_backup(&mut swarm);
    }
    let source = Nodes { connections, manager: manager.as_ref() };
    Box::pin(skep_gate::decide(&plan, input(connections, &swarm), &source)).await
}

fn drains(step: &Step) -> bool {
    matches!(step.action.on_tasks(), TaskEffect::Drains(..) | TaskEffect::DrainsAll(_))
}

/// Lets the gate judge a plan of services.
pub(crate) async fn for_services(
    connections: Connections<'_>,
    manager: &Manager,
    swarm: &SwarmSnapshot,
    change: &StackChange,
    origin: Origin<'_>,
) -> Decision<StackChange> {
    let input = input(connections, swarm).with_origin(origin);
    Box::pin(skep_gate::decide(change, input, &Nodes { connections, manager: Some(manager) })).await
}

/// The manager to ask about a plan. None if the plan leaves all tasks alone.
pub(super) fn manager_for(connections: Connections<'_>, plan: &Plan) -> Option<Manager> {
    if skep_gate::concerns_tasks(plan) { connections.manager() } else { None }
}

fn input<'a>(connections: Connections<'a>, swarm: &'a SwarmSnapshot) -> GateInput<'a> {
    let inventory = connections.run.inventory;
    let mut input = GateInput::new(swarm, Layout::of(inventory), &connections.fleet.hosts);
    input.inventory = Some(inventory);
    input
}

/// The nodes of a run with an inventory.
struct Nodes<'a> {
    connections: Connections<'a>,
    /// None if the plan leaves all tasks alone.
    manager: Option<&'a Manager>,
}

impl Source for Nodes<'_> {
    async fn task_files(
        &self,
        services: &[&str],
        nodes: &BTreeSet<NodeName>,
    ) -> BTreeMap<NodeName, TaskFiles> {
        task_files(&self.connections, services, nodes).await
    }

    async fn survey(&self, paths: &Paths) -> BTreeMap<NodeName, Survey> {
        Box::pin(hosts::survey(self.connections, paths)).await
    }

    async fn catalog(&self, mut departures: BTreeMap<NodeName, Departure>) -> Option<Catalog> {
        let connections = self.connections;
        if restored_swarm::is_due(connections) {
            // The labels say where the volumes were at the time of the backup. They are corrected later in this run.
            departures.retain(|_, departure| *departure != Departure::Replacement);
        }
        if departures.is_empty() {
            return None;
        }
        let knows_its_backups =
            |node| connections.fleet.hosts.get(node).is_some_and(|host| host.facts.backup.is_some());
        let history = if departures.keys().all(knows_its_backups) {
            History::OfNodesThatAnswer
        } else {
            History::Whole
        };
        let mut catalog = Box::pin(catalog::read(connections, history)).await;
        // A drain or a shutdown loses no volume, and must not wait for a target that is off.
        let for_good = departures.iter().filter(|(_, departure)| departure.is_for_good());
        let for_good: Vec<_> = for_good.map(|(node, _)| node.clone()).collect();
        Box::pin(catalog::confirm_backups(connections, &mut catalog, &for_good, 0)).await;
        // The machine that answers under that name is the new one.
        catalog.volumes.retain(|node, _| departures.get(node) != Some(&Departure::Replacement));
        Some(catalog)
    }

    async fn project_ports(&self, nodes: &BTreeSet<NodeName>) -> BTreeMap<NodeName, Vec<Listener>> {
        Box::pin(hosts::project_ports(self.connections, nodes)).await
    }

    async fn unobtainable(&self, questions: &[ImageQuestion]) -> Obstacles {
        let Some(manager) = self.manager else { return Obstacles::new() };
        Box::pin(obtainable::obstacles(self.connections, manager, questions)).await
    }
}

/// The nodes as the limited login of `skep serve` reaches them. It can only update services, so no node leaves, and the
/// nodes pull the new images before a task stops.
pub(crate) struct LimitedNodes<'a>(pub(crate) &'a dyn AgentCommands);

impl Source for LimitedNodes<'_> {
    async fn task_files(
        &self,
        services: &[&str],
        nodes: &BTreeSet<NodeName>,
    ) -> BTreeMap<NodeName, TaskFiles> {
        task_files(self.0, services, nodes).await
    }

    async fn survey(&self, _: &Paths) -> BTreeMap<NodeName, Survey> {
        BTreeMap::new()
    }

    async fn catalog(&self, _: BTreeMap<NodeName, Departure>) -> Option<Catalog> {
        None
    }

    async fn project_ports(&self, _: &BTreeSet<NodeName>) -> BTreeMap<NodeName, Vec<Listener>> {
        BTreeMap::new()
    }

    async fn unobtainable(&self, _: &[ImageQuestion]) -> Obstacles {
        Obstacles::new()
    }
}
