//! Finds the tags that still stand for the image that runs.
//!
//! An engine always gets the manifest of a tag, which Docker Hub counts as a pull. This computer asks with HEAD, which is free.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use skep_agent::host::locked;
use skep_docker::{Service, SwarmSnapshot};
use skep_stack::convert::Stack;
use skep_stack::image::{Image, has_image};
use skep_stack::image_store::Stored;
use skep_stack::login::Logins;
use skep_stack::plan::{ImageSource, Images, Resolved};
use tokio::time::timeout;

use super::resolve::{Lookup, registries};

/// After this time the engine asks, because only the nodes may reach the registry.
const LIMIT: Duration = Duration::from_secs(4);

/// The answers for those of these names whose services have the newest image.
pub(super) async fn in_swarm(lookup: Lookup<'_>, stack: &Stack, names: &[&str], logins: &Logins) -> Images {
    let mut known =
        Vec::from_iter(names.iter().filter_map(|name| Some((*name, running(name, stack, lookup.swarm)?))));
    let newest = digests(lookup, known.iter().map(|(name, _)| *name).collect(), logins).await;
    known.retain(|(name, runs)| newest.get(name) == Some(&runs.digest));
    known.into_iter().map(|(name, runs)| (name.to_owned(), Ok(runs))).collect()
}

/// The answers for those of these names whose newest image the node of a project has.
pub(super) async fn on_node(
    lookup: Lookup<'_>,
    stored: &[Stored],
    names: Vec<&str>,
    logins: &Logins,
) -> Images {
    if stored.is_empty() {
        return Images::new();
    }
    let mut newest = digests(lookup, names, logins).await;
    newest.retain(|name, digest| stored.iter().any(|image| image.is(&Image::read(name).pinned(digest))));
    let answer = |digest| Ok(Resolved { digest, platforms: Vec::new(), source: ImageSource::Registry });
    newest.into_iter().map(|(name, digest)| (name.to_owned(), answer(digest))).collect()
}

/// Leaves out the names about which this computer gets no answer.
async fn digests<'n>(
    lookup: Lookup<'_>,
    mut names: Vec<&'n str>,
    logins: &Logins,
) -> BTreeMap<&'n str, String> {
    let Lookup { connections, manager, .. } = lookup;
    let silent = &connections.access.silent_registries;
    names.retain(|name| !locked(silent).contains(&Image::read(name).registry));
    if names.is_empty() {
        return BTreeMap::new();
    }
    let registries = registries(connections, manager).await;
    let ask = async |name| {
        let image = Image::read(name);
        let Ok(answer) = timeout(LIMIT, registries.locate(&image, logins)).await else {
            locked(silent).insert(image.registry.clone());
            return None;
        };
        let (_, digest) = answer.ok()?;
        Some((name, digest))
    };
    join_all(names.into_iter().map(ask)).await.into_iter().flatten().collect()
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
