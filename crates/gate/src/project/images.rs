//! Chooses the exact image of each service of a project. The last files name theirs too, so going back needs no tag.

use std::collections::BTreeSet;

use skep_base::fetch::engine_help;
use skep_docker::SwarmSnapshot;
use skep_plan::cluster::{Cause, Finding};
use skep_stack::compose::{Document, ProjectService};
use skep_stack::image::Image;
use skep_stack::image_needs::{Need, Needs};
use skep_stack::plan::{ImageSource, Images, Resolved};
use skep_stack::project::images;
use skep_stack::pushed;

use super::{OnNode, ProjectChange};

/// Whether a service gets another image although its file names the same tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NewerImages {
    /// As `docker compose up --pull always`.
    Take,
    /// As `docker compose up`.
    Leave,
}

/// The names about which a registry has to be asked.
pub fn images_to_look_up<'d>(
    wanted: &'d Document,
    on_node: &OnNode,
    newer: NewerImages,
) -> BTreeSet<&'d str> {
    let is_known = |service: ProjectService<'_>| {
        let has_tag = on_node.images.iter().any(|image| image.is(service.image()));
        last_image(service, on_node).is_some() || (has_tag && !on_node.is_new_home)
    };
    wanted
        .services()
        .filter(|service| !images::is_only_local(*service))
        .filter(|service| newer == NewerImages::Take || !is_known(*service))
        .map(ProjectService::image)
        .collect()
}

/// Gives each service its image. Returns a warning for each answer that is missing.
pub fn choose_images(
    wanted: &mut Document,
    on_node: &OnNode,
    answers: &Images,
    newer: NewerImages,
) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for service in wanted.clone().services() {
        let last = last_image(service, on_node);
        let present = last.unwrap_or(service.image());
        let image = match answers.get(service.image()) {
            Some(Ok(found)) if last.is_none() || newer == NewerImages::Take => {
                newest(service, present, found, on_node)
            }
            // Such an image is built on the node, and has no registry.
            Some(Err(_))
                if present.starts_with("localhost/") && on_node.images.iter().any(|it| it.is(present)) =>
            {
                present.to_owned()
            }
            Some(Err(why)) if !images::has_build(service) => {
                let statement = format!("cannot look up the image `{}`: {why}", service.image());
                warnings.push(
                    Finding::of_service(&service.name(), statement, engine_help(why))
                        .caused_by(Cause::Registry),
                );
                present.to_owned()
            }
            _ => present.to_owned(),
        };
        images::set(wanted, service.key, &image);
        if newer == NewerImages::Leave
            && let Some(id) = image_that_lost_its_tag(service, on_node)
        {
            wanted.memory.image_ids.insert(service.key.to_owned(), id.to_owned());
        }
    }
    warnings
}

/// The ID of the image that a service runs, if `docker pull` has given its tag to another one. A new container takes the tag
/// back, so an image without a registry does not count: the user could not get its successor again.
fn image_that_lost_its_tag<'n>(service: ProjectService<'_>, on_node: &'n OnNode) -> Option<&'n str> {
    let name = last_image(service, on_node).filter(|name| !images::is_exact(name))?;
    let last = on_node.last.as_ref()?.service(service.key)?;
    let running = images::remembered(last, &on_node.images)?;
    let has_registry = images::exact_name(last, &on_node.images).is_some();
    (has_registry && !running.is(name)).then_some(&running.id)
}

/// None unless the last files had the same name.
fn last_image<'n>(service: ProjectService<'_>, on_node: &'n OnNode) -> Option<&'n str> {
    if images::is_only_local(service) {
        return None;
    }
    let last = on_node.earlier()?.service(service.key)?;
    // The tag of another node says nothing here.
    let is_usable = on_node.former.is_none() || images::is_exact(last.image());
    (last.written_image() == service.image() && is_usable).then(|| last.image())
}

/// The same image keeps its `present` name.
fn newest(service: ProjectService<'_>, present: &str, found: &Resolved, on_node: &OnNode) -> String {
    let image = Image::read(service.image());
    let real = if image.digest.is_some() { image.familiar() } else { image.pinned(&found.digest) };
    let local = image.local(&found.digest).familiar();
    if on_node.images.iter().any(|stored| stored.is(present) && (stored.is(&real) || stored.is(&local))) {
        return present.to_owned();
    }
    if found.source == ImageSource::Local { local } else { real }
}

impl ProjectChange {
    /// The images that the node must have before a container stops.
    pub fn needs(&self, answers: &Images, swarm: &SwarmSnapshot) -> Needs {
        let Some(rollout) = self.rollout() else { return Needs::new() };
        let node = BTreeSet::from([self.node.clone()]);
        let need = |service: ProjectService<'_>| {
            let image = Image::read(service.image());
            let exact = image.exact_digest();
            let is_far = matches!(answers.get(service.written_image()), Some(Ok(found)) if found.source != ImageSource::Registry);
            let need = Need {
                only_from_skep: exact.is_some() && (image.digest.is_none() || is_far),
                is_pushed: pushed::find(swarm, service.written_image())
                    .is_some_and(|(_, one)| Some(one.digest) == exact),
                digest: exact.or(image.tag).unwrap_or_else(|| "latest".to_owned()),
                allowed: node.clone(),
                replacing: node.clone(),
                candidates: node.clone(),
                starts: true,
            };
            (service.image().to_owned(), need)
        };
        let made = rollout.made.iter().filter(|key| !rollout.wanted.memory.image_ids.contains_key(*key));
        let made = made.filter_map(|key| rollout.wanted.service(key));
        made.filter(|service| !images::has_build(*service)).map(need).collect()
    }
}
