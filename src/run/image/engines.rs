//! Images while engines restart or join. An engine that changes its store does not see its old images.

use std::collections::BTreeSet;

use serde_json::Value;

use super::ensure::ensure;
use super::resolve::registries;
use super::{ask_engines, reach};
use crate::apply::stack::Manager;
use crate::cluster::Finding;
use crate::docker::{Network, Service};
use crate::download::Mode;
use crate::event::Command;
use crate::host::{Fault, locked};
use crate::inventory::model::NodeName;
use crate::plan::swarm::SwarmAction;
use crate::plan::{Plan, next_engine};
use crate::run::failure::Failure;
use crate::run::stack::manager;
use crate::run::workflow::Workflow;
use crate::stack::image::Image;
use crate::stack::image_needs::{Need, Needs, nodes_of};
use crate::stack::image_store::Store;
use crate::stack::login::Logins;
use crate::stack::networks;
use crate::stack::plan::Observed;
use crate::stack::tasks::name;
use crate::words::list;

/// The swarm as it was before a plan began to restart its engines.
pub(crate) struct Restarts {
    manager: Manager,
    swarm: Observed,
}

impl Restarts {
    /// None if the plan moves no task, or if the swarm cannot be read: a restart may be what it needs.
    async fn of(flow: &Workflow<'_>, plan: &Plan) -> Option<Self> {
        let resumes = |(_, action): (_, &SwarmAction)| matches!(action, SwarmAction::Undrain { .. });
        let moves_tasks = !stopping(plan).is_empty() || plan.swarm_actions().any(resumes);
        let is_upkeep = matches!(flow.run.command, Command::Up | Command::Upgrade | Command::Undo);
        if moves_tasks && is_upkeep { Self::read(flow).await } else { None }
    }

    async fn read(flow: &Workflow<'_>) -> Option<Self> {
        let manager = manager::of(&flow.run, &flow.observation)?;
        let swarm = manager.observe().await.ok()?;
        Some(Self { manager, swarm })
    }

    /// Makes sure that the tasks of the nodes that stop can start on the others.
    pub(crate) async fn prepare(flow: &Workflow<'_>, plan: &Plan) -> Result<Option<Self>, Failure> {
        let Some(restarts) = Self::of(flow, plan).await else { return Ok(None) };
        let stopping = stopping(plan);
        let needs = restarts.needs(|service, need| {
            if !nodes_of(service, &restarts.swarm).is_disjoint(&stopping) {
                need.candidates = need.clone().instead_of(Some(service), &restarts.swarm).candidates;
            }
        });
        ensure(flow, &restarts.manager, needs).await.map(|()| Some(restarts))
    }

    /// Gives a node that is back the images that it has lost, before it gets tasks.
    pub(crate) async fn refill(&self, flow: &Workflow<'_>, node: &NodeName) -> Result<(), Fault> {
        locked(&flow.reach).retain(|(own, _), _| own != node);
        let needs = self.needs(|service, need| {
            need.allowed.retain(|own| own == node);
            need.candidates = &need.allowed & &nodes_of(service, &self.swarm);
        });
        ensure(flow, &self.manager, needs).await.map_err(|failure| Fault::new(node, failure.text()))
    }

    fn needs(&self, adjust: impl Fn(&Value, &mut Need)) -> Needs {
        let mut needs = Needs::new();
        for service in &self.swarm.services {
            let spec = Service(service).spec().0;
            let mut need = Need::of(spec, &self.swarm);
            adjust(service, &mut need);
            need.add_to(&mut needs, spec);
        }
        needs
    }

    /// Whether a node with this store and without images can get the image of a service.
    async fn can_get(&self, flow: &Workflow<'_>, node: &NodeName, store: Store, service: &Value) -> bool {
        let (spec, logins) = (Service(service).spec(), Logins::of_environment());
        let (need, image) = (Need::of(spec.0, &self.swarm), Image::read(spec.image()));
        let login = logins.to(&image.registry);
        if !need.is_exact() {
            let ask =
                async |_: &_, api: &crate::engine::Api| api.image(&image.familiar(), login.as_ref()).await;
            return ask_engines(flow, |own| own == node, ask).await.values().all(Result::is_ok);
        }
        if !need.only_from_skep {
            let is_far = !reach::far(flow, &[node.clone()].into(), &image, login).await.is_empty();
            if !is_far || store == Store::Classic || flow.run.downloads.mode() == Mode::Direct {
                return !is_far;
            }
        }
        let exact = Image { digest: Some(need.digest.clone()), ..image };
        flow.run.downloads.platforms(&None, &need.digest).await.is_ok_and(|platforms| !platforms.is_empty())
            || !need.is_pushed && registries(flow, &self.manager).await.locate(&exact, &logins).await.is_ok()
    }
}

/// Gives the nodes that have joined the images that they cannot pull.
pub(crate) async fn supply_newcomers(flow: &Workflow<'_>) {
    if !flow.observation.joined.is_empty()
        && let Some(swarm) = Restarts::read(flow).await
    {
        let needs = swarm.needs(|_, need| need.allowed.retain(|node| flow.observation.joined.contains(node)));
        super::ensure::is_ensured(flow, &swarm.manager, needs).await;
    }
}

/// Adds a warning to a plan that changes the store of engines. Refuses it if a task could not start again.
pub(crate) async fn check_stores(flow: &Workflow<'_>, plan: &mut Plan) {
    let new_store = |(node, host): (&NodeName, _)| {
        let is_containerd = next_engine::changes_to_containerd(plan, node, host)?;
        Some((node.clone(), if is_containerd { Store::Containerd } else { Store::Classic }))
    };
    let changes: Vec<_> = flow.observation.hosts.iter().filter_map(new_store).collect();
    if changes.is_empty() {
        return;
    }
    let nodes: Vec<_> = changes.iter().map(|(node, _)| node.clone()).collect();
    let message =
        format!("the image store of {} changes, so the engine does not see its old images", list(&nodes));
    let help =
        "skep gives each node the images that it cannot pull; the old ones keep their room on the disk";
    plan.warn([Finding::new(&nodes, message, help)]);
    let Some(restarts) = Restarts::read(flow).await else { return };
    for (node, store) in &changes {
        for service in
            restarts.swarm.services.iter().filter(|it| nodes_of(it, &restarts.swarm).contains(node))
        {
            if !restarts.can_get(flow, node, *store, service).await {
                let image = Image::read(Service(service).spec().image()).short();
                let message = format!(
                    "{node} would lose the image {image} of {}, and cannot get it again",
                    name(service)
                );
                let help = "let the node reach the registry; or run `skep image push` for the image, and deploy its stack";
                plan.refusals.push(Finding::of(node, message, help));
            }
        }
    }
}

fn stopping(plan: &Plan) -> BTreeSet<NodeName> {
    plan.steps()
        .filter(|(_, step)| step.action.effect().stops_engine())
        .map(|(_, step)| step.node.clone())
        .collect()
}

/// Warns of the networks that the next engines cannot allocate.
pub(crate) async fn check_networks(flow: &Workflow<'_>, plan: &mut Plan) {
    if next_engine::breaks_ipv6_subnets(&flow.view(), plan)
        && let Some(restarts) = Restarts::read(flow).await
    {
        plan.warn(restarts.swarm.networks.iter().filter_map(|it| networks::ipv6_warning(Network(it))));
    }
}
