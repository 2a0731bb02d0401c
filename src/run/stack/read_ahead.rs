//! Reads all that the plans of the stacks need at once, so that an idle run takes as many round trips for 200 stacks as for one.

use std::collections::BTreeMap;
use std::rc::Rc;

use skep_docker::SwarmSnapshot;
use skep_exec::apply::stack::{Manager, Resolve};
use skep_exec::download::Registries;
use skep_exec::together::{having_compared_secrets, having_read_swarm};
use skep_stack::convert::Stack;
use skep_stack::load::Project;
use skep_stack::login::Logins;

use super::compose::deploy::{self, Draft};
use crate::run::failure::Failure;
use crate::run::image::resolve::{self, Found, Question};
use crate::run::nodes::connections::Connections;
use crate::run::stages::serve_setup::OnHosts;

/// Answers that wait for their plans. A plan takes its own out, or asks itself if there is none. All are dropped before a
/// stack changes.
#[derive(Default)]
pub(crate) struct ReadAhead {
    pub(in crate::run) registries: Option<Registries>,
    /// By the name of the stack.
    pub(super) images: BTreeMap<String, (Rc<Logins>, Found)>,
    pub(super) projects: BTreeMap<String, Draft>,
    /// For the stage about the stacks that are not in the inventory.
    pub(in crate::run) swarm: Option<SwarmSnapshot>,
    pub(in crate::run) serve: Option<OnHosts>,
}

/// Returns the swarm, and a manager that has compared the secrets.
pub(super) async fn read(
    connections: Connections<'_>,
    manager: &Manager,
    stacks: &[&(Project, Stack)],
    when: Resolve,
) -> Result<(SwarmSnapshot, Manager), Failure> {
    let ahead = &connections.access.ahead;
    ahead.take();
    let (of_swarm, projects, serve) = tokio::join!(
        Box::pin(of_swarm(connections, manager, stacks, when)),
        Box::pin(deploy::read_all(connections, stacks)),
        Box::pin(OnHosts::read(connections, connections.run.inventory)),
    );
    ahead.borrow_mut().projects = projects;
    ahead.borrow_mut().serve = serve;
    of_swarm
}

async fn of_swarm(
    connections: Connections<'_>,
    manager: &Manager,
    stacks: &[&(Project, Stack)],
    when: Resolve,
) -> Result<(SwarmSnapshot, Manager), Failure> {
    let snapshot = async { having_read_swarm(manager).await.snapshot().await };
    let (swarm, registries) = tokio::join!(snapshot, resolve::registries(connections, manager));
    let swarm = swarm?;
    connections.access.ahead.borrow_mut().registries = Some(registries);

    let mut stacks = stacks.to_vec();
    stacks.retain(|(_, stack)| connections.run.inventory.compose_on(&stack.name).is_none());
    let logins = shared_logins(&stacks);
    let questions = Vec::from_iter(stacks.iter().zip(&logins).map(|((_, stack), logins)| Question {
        stack,
        of_project: &[],
        when,
        logins,
    }));
    let (found, comparing) = tokio::join!(
        resolve::look_up(connections, manager, &swarm, &questions),
        having_compared_secrets(manager, &stacks, &swarm)
    );
    let names = stacks.iter().map(|(_, stack)| stack.name.clone());
    let mut ahead = connections.access.ahead.borrow_mut();
    ahead.images = names.zip(logins.into_iter().zip(found)).collect();
    ahead.swarm = Some(swarm.clone());
    Ok((swarm, comparing))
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
