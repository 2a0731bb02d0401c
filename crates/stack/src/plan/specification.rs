//! Completes the specification of a service with what the registry and the swarm have.

use serde_json::{Value, json};
use skep_base::fetch::engine_help;
use skep_docker::{ConfigKind, Spec, SwarmSnapshot};
use skep_plan::cluster::{Cause, Finding};

use super::{ImageSource, Images, Resolved, Versions};
use crate::convert::{Service, Stack};
use crate::image::{Image, has_image};

/// The running specification that has the image of a service: its own, or that of another service of its stack with the
/// same tag. So a new worker gets the version that its application runs.
pub fn running_with_image<'s>(
    service: &Service,
    stack: &Stack,
    swarm: &'s SwarmSnapshot,
) -> Option<&'s Spec> {
    let alike = stack.services.iter().filter(|other| other.image == service.image);
    let running = [service].into_iter().chain(alike).filter_map(|one| swarm.service(&one.name));
    running.map(skep_docker::Service::spec).find(|running| has_image(running, &service.image))
}

/// The specification to send, with the digest of the image and the current versions of configs and secrets.
pub(super) fn specification(
    service: &Service,
    running: Option<&skep_docker::Service>,
    with_image: Option<&Spec>,
    images: &Images,
    versions: &Versions,
    warnings: &mut Vec<Finding>,
) -> Spec {
    let mut spec = service.spec().clone();
    let running = running.map(skep_docker::Service::spec);
    for kind in ConfigKind::ALL {
        spec.rename_configs(kind, |name| Some(versions.get(&kind.key(name))?.name.clone()));
    }
    let (image, platforms) = image(service, with_image.or(running), images, warnings);
    spec.set_image(&image, platforms);
    // A forced update would run a job with a schedule.
    if let Some(running) = running
        && !spec.is_scheduled()
    {
        spec.keep_forced_updates(running);
    }
    spec
}

/// The image with its digest, and its platforms. If the registry does not answer, the running image stays.
fn image(
    service: &Service,
    running: Option<&Spec>,
    images: &Images,
    warnings: &mut Vec<Finding>,
) -> (String, Value) {
    let image = Image::read(&service.image);
    let runs = running.map(Spec::image).filter(|image| !image.is_empty());
    let runs_on = || running.map(|running| running.platforms().clone()).unwrap_or_default();
    let same_name = running.is_some_and(|running| has_image(running, &service.image));
    match images.get(&service.image) {
        Some(Ok(Resolved { digest, platforms, source })) => {
            let real = if image.digest.is_some() { image.familiar() } else { image.pinned(digest) };
            let local = image.local(digest).familiar();
            // The same image keeps its name if the nodes get an internet connection.
            let is_local = runs == Some(&local) || *source == ImageSource::Local;
            let pinned = if is_local { local } else { real };
            // If only the platforms differ, the service needs no update.
            let platforms = if runs == Some(&pinned) { runs_on() } else { json!(platforms) };
            (pinned, platforms)
        }
        // Such an image is built on the nodes, and has no registry.
        Some(Err(_)) if same_name && image.registry == "localhost" => {
            (runs.map_or_else(|| image.familiar(), str::to_owned), runs_on())
        }
        Some(Err(why)) => {
            let kept = runs.filter(|_| same_name);
            let effect = match kept {
                Some(_) => "the running image stays",
                None => "each node looks for the image itself, and nodes may find different versions",
            };
            let statement = format!("cannot look up the image `{}`, so {effect}: {why}", service.image);
            warnings.push(
                Finding::of_service(&service.name, statement, engine_help(why)).caused_by(Cause::Registry),
            );
            (kept.map_or_else(|| image.familiar(), str::to_owned), runs_on())
        }
        None => match runs.filter(|_| same_name) {
            Some(runs) => (runs.to_owned(), runs_on()),
            None => (image.familiar(), Value::Null),
        },
    }
}
