//! Finds the tags that still stand for the image that runs.
//!
//! An engine always gets the manifest of a tag, which Docker Hub counts as a pull. This computer asks with HEAD, which is free.

use std::time::Duration;

use futures_util::future::join_all;
use skep_docker::{Service, SwarmSnapshot};
use skep_exec::apply::stack::Manager;
use skep_stack::convert::Stack;
use skep_stack::image::{Image, has_image};
use skep_stack::login::Logins;
use skep_stack::plan::{ImageSource, Images, Resolved};
use tokio::time::timeout;

use super::resolve::registries;
use crate::run::connections::Connections;

/// After this time the engine asks, because only the nodes may reach the registry.
const LIMIT: Duration = Duration::from_secs(4);

/// The answers for those of these names that have not changed.
pub(super) async fn find(
    connections: Connections<'_>,
    manager: &Manager,
    (stack, swarm): (&Stack, &SwarmSnapshot),
    names: &[&str],
    logins: &Logins,
) -> Images {
    let known = Vec::from_iter(names.iter().filter_map(|name| Some((*name, running(name, stack, swarm)?))));
    if known.is_empty() {
        return Images::new();
    }
    let registries = registries(connections, manager).await;
    let confirm = async |(name, runs): (&str, Resolved)| {
        let (_, newest) = timeout(LIMIT, registries.locate(&Image::read(name), logins)).await.ok()?.ok()?;
        (newest == runs.digest).then(|| (name.to_owned(), Ok(runs)))
    };
    join_all(known.into_iter().map(confirm)).await.into_iter().flatten().collect()
}

/// The image that all services with this name have. None if one is new, or if a node has failed to get it.
fn running(name: &str, stack: &Stack, swarm: &SwarmSnapshot) -> Option<Resolved> {
    let wanted = stack.services.iter().filter(|service| service.image == name);
    let services: Vec<_> = wanted.map(|service| swarm.service(&service.name)).collect::<Option<_>>()?;
    let first = services.first()?.spec();
    let is_settled = |service: &&Service| {
        let waits = swarm.tasks_of(service).any(|task| task.should_run() && !swarm.runs(task));
        let lacks_image = swarm.tasks_of(service).any(|task| task.lacks_image())
            && (waits || swarm.runs_on(service).is_empty());
        has_image(service.spec(), name) && service.spec().image() == first.image() && !lacks_image
    };
    if !services.iter().all(is_settled) {
        return None;
    }
    let platforms = first.platforms().as_array().cloned().unwrap_or_default();
    Some(Resolved {
        digest: Image::read(first.image()).exact_digest()?,
        platforms,
        source: ImageSource::Registry,
    })
}
