//! Reads all that the plans of the stacks need at once, so that an idle run takes as many round trips for 200 stacks as for one.

use std::rc::Rc;

use skep_docker::SwarmSnapshot;
use skep_exec::apply::stack::{Manager, Resolve};
use skep_exec::together::having_compared_secrets;
use skep_stack::convert::Stack;
use skep_stack::load::Project;
use skep_stack::login::Logins;
use skep_stack::plan::Options;

use super::compose::deploy;
use super::taken_back;
use crate::run::failure::Failure;
use crate::run::image::resolve::{self, Question};
use crate::run::nodes::connections::Connections;
use crate::run::nodes::early_answers::CLUSTER;
use crate::run::nodes::serving::OnHosts;
use crate::run::sync;

/// Returns the swarm, and a manager that has compared the secrets.
pub(super) async fn read(
    connections: Connections<'_>,
    manager: &Manager,
    stacks: &[&(Project, Stack)],
) -> Result<(SwarmSnapshot, Manager), Failure> {
    let early = &connections.access.early;
    early.forget();
    let (of_swarm, projects, serve) = tokio::join!(
        Box::pin(of_swarm(connections, manager, stacks)),
        Box::pin(deploy::read_all(connections, stacks)),
        Box::pin(OnHosts::read(connections, connections.run.inventory)),
    );
    for (name, draft) in projects {
        early.put(&name, draft);
    }
    if let Some(on_hosts) = serve {
        early.put(CLUSTER, on_hosts);
    }
    of_swarm
}

async fn of_swarm(
    connections: Connections<'_>,
    manager: &Manager,
    stacks: &[&(Project, Stack)],
) -> Result<(SwarmSnapshot, Manager), Failure> {
    manager.api().pipeline_snapshots();
    let (swarm, registries) = tokio::join!(manager.snapshot(), resolve::registries(connections, manager));
    let swarm = swarm?;
    let early = &connections.access.early;
    early.put(CLUSTER, registries);

    let mut stacks = stacks.to_vec();
    stacks.retain(|(_, stack)| connections.run.inventory.compose_on(&stack.name).is_none());
    let logins = shared_logins(&stacks);
    let questions = Vec::from_iter(stacks.iter().zip(&logins).map(|((_, stack), logins)| Question {
        stack,
        of_project: &[],
        when: when_to_resolve(connections, &swarm, stack),
        logins,
    }));
    let options = &Options::default();
    let (found, comparing, files) = tokio::join!(
        resolve::look_up(connections, manager, &swarm, &questions),
        having_compared_secrets(manager, &stacks, &swarm),
        Box::pin(sync::deployment::read(connections, &stacks, options, &swarm))
    );
    for ((_, stack), files) in stacks.iter().zip(files) {
        early.put(&stack.name, files);
    }
    for ((_, stack), images) in stacks.iter().zip(logins.into_iter().zip(found)) {
        early.put(&stack.name, images);
    }
    // For the stage about the stacks that are not in the inventory.
    early.put(CLUSTER, swarm.clone());
    Ok((swarm, comparing))
}

/// A tag keeps the image that runs, unless the user asks for a newer one.
pub(super) fn when_to_resolve(connections: Connections<'_>, swarm: &SwarmSnapshot, stack: &Stack) -> Resolve {
    let updates = &connections.run.common.updates;
    let is_own = |name: &String| stack.services.iter().any(|service| service.name == *name);
    let is_retried =
        !updates.retry_image.is_empty() && taken_back::of(connections, swarm).retried.iter().any(is_own);
    if updates.pull || is_retried { Resolve::Always } else { Resolve::Changed }
}

/// The logins of each stack. Most have the same, and a credential helper should run once for those.
fn shared_logins(stacks: &[&(Project, Stack)]) -> Vec<Rc<Logins>> {
    let mut all: Vec<Rc<Logins>> = Vec::new();
    for (project, _) in stacks {
        let own = Logins::of_user(|name| project.variables.get(name).cloned());
        all.push(all.iter().find(|other| other.is_like(&own)).cloned().unwrap_or_else(|| own.into()));
    }
    all
}
