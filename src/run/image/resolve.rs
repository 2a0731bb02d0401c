//! Finds out which image a name stands for: from `skep image push`, the bundle, a manager, or this computer.

use futures_util::future::join_all;

use super::{ask_engines, info};
use crate::apply::stack::{self, Manager, Resolve};
use crate::cluster::Finding;
use crate::docker::Service;
use crate::download::{Mode, Origin, Registries, versions};
use crate::registry::Repository;
use crate::run::workflow::Workflow;
use crate::stack::convert::Stack;
use crate::stack::image::Image;
use crate::stack::image_store::{Store, USE_CONTAINERD};
use crate::stack::login::Logins;
use crate::stack::plan::{ImageSource, Images, Observed, Resolved, advice};
use crate::stack::pushed;
use crate::words::list;

/// Resolves the images of a stack. The warning is for plans in which a service gets a local name.
pub(crate) async fn resolve(
    flow: &Workflow<'_>,
    manager: &Manager,
    (stack, observed): (&Stack, &Observed),
    when: Resolve,
    logins: &Logins,
) -> (Images, Option<Finding>) {
    let (mut images, mut others) = (Images::new(), Vec::new());
    for name in stack::to_resolve(stack, observed, when) {
        if let Some((_, pushed)) = pushed::find(observed, name) {
            let pushed =
                Resolved { digest: pushed.digest, platforms: pushed.platforms, source: ImageSource::Local };
            images.insert(name.to_owned(), Ok(pushed));
        } else if let Some(digest) = flow.run.downloads.bundled(&Image::read(name).familiar()) {
            images.insert(name.to_owned(), here(flow, &None, digest).await);
        } else {
            others.push(name);
        }
    }
    images.extend(stack::images(manager, &others, logins).await);
    for (name, found) in images.iter_mut().filter_map(|(name, found)| Some((name, found.as_mut().ok()?))) {
        let runs = observed.services.iter().any(|one| Service(one).spec().image().ends_with(&found.digest));
        if lacks_platforms(found) && found.source == ImageSource::Registry && !runs {
            let image = Image { digest: Some(found.digest.clone()), ..Image::read(name) };
            if let Ok((repository, _)) = registries(manager).await.locate(&image, logins).await {
                complete_platforms(found, &repository).await;
            }
        }
    }
    ask_from_here(flow, manager, &mut images, logins).await;
    let warning = fit_to_stores(flow, &mut images).await;
    (images, warning)
}

fn lacks_platforms(found: &Resolved) -> bool {
    found.platforms.iter().all(|platform| *platform == stack::platform(&serde_json::json!({"os": ""})))
}

/// Engines name no platform for a plain OCI manifest, as Podman and Buildah push it. Any node could get its tasks then.
pub(crate) async fn complete_platforms(found: &mut Resolved, repository: &Repository) {
    if lacks_platforms(found)
        && let Some(platform) = versions::only_platform(repository, &found.digest).await
    {
        found.platforms = vec![stack::platform(&platform)];
    }
}

async fn here(flow: &Workflow<'_>, origin: &Origin, digest: &str) -> Result<Resolved, String> {
    let platforms = flow.run.downloads.platforms(origin, digest).await.map_err(|miss| miss.to_string())?;
    let platforms = platforms.iter().map(stack::platform).collect();
    Ok(Resolved { digest: digest.to_owned(), platforms, source: ImageSource::Controller })
}

pub(super) async fn registries(manager: &Manager) -> Registries {
    Registries::of_engine(&info(manager.api()).await.unwrap_or_default())
}

/// Asks about the images that the manager cannot look up: the nodes may have no line.
async fn ask_from_here(flow: &Workflow<'_>, manager: &Manager, images: &mut Images, logins: &Logins) {
    let failed: Vec<_> = images.iter_mut().filter(|(_, found)| found.is_err()).collect();
    if failed.is_empty() || flow.run.downloads.mode() == Mode::Direct {
        return;
    }
    let registries = &registries(manager).await;
    let ask = async |(name, found): (&String, &mut Result<Resolved, String>)| {
        let asked = async {
            let (repository, digest) =
                registries.locate(&Image::read(name), logins).await.map_err(|error| error.facts)?;
            here(flow, &Some(repository), &digest).await
        };
        match (asked.await, found) {
            (Ok(resolved), found) => *found = Ok(resolved),
            (Err(why), Err(first)) if flow.run.downloads.mode() == Mode::Shared => {
                *first += &format!("; from this computer: {why}")
            }
            _ => {}
        }
    };
    join_all(failed.into_iter().map(ask)).await;
}

/// Gives local names to the images that nodes cannot look up, if a node has the classic store.
async fn fit_to_stores(flow: &Workflow<'_>, images: &mut Images) -> Option<Finding> {
    let far = images.values_mut().flatten().filter(|image| image.source == ImageSource::Controller);
    let far: Vec<_> = far.collect();
    if far.is_empty() {
        return None;
    }
    let stores = ask_engines(flow, |_| true, async |_, api| Ok(Store::of(&info(api).await?))).await;
    let classic: Vec<_> =
        stores.iter().filter(|(_, store)| **store == Ok(Store::Classic)).map(|(node, _)| node).collect();
    if classic.is_empty() {
        return None;
    }
    far.into_iter().for_each(|image| image.source = ImageSource::Local);
    let message = format!(
        "the classic image store of {} accepts a digest only from a registry, so services get images with the digest \
         in their tag; `skep outdated` and `skep serve` do not follow these",
        list(&classic)
    );
    Some(advice(message, format!("to keep the real names, {USE_CONTAINERD}")))
}
