//! The images of a project: which one runs, and which ones its node builds.

use skep_docker::text;

use crate::compose::document::{OWN, built_name};
use crate::compose::{Document, ProjectService};
use crate::image::{Image, without_digest};
use crate::image_store::Stored;

/// Whether a name stands for one image, and is not only a tag.
pub fn is_exact(name: &str) -> bool {
    Image::read(name).exact_digest().is_some()
}

/// Whether a service has `build`.
pub fn has_build(service: ProjectService<'_>) -> bool {
    !service.json["build"].is_null()
}

/// Whether no registry may be asked for its image.
pub fn is_only_local(service: ProjectService<'_>) -> bool {
    let is_unnamed = service.written_image() == built_name(service.document.name(), service.key);
    (has_build(service) && is_unnamed) || matches!(service.json["pull_policy"].as_str(), Some("build"))
}

/// Whether it is built in another way than before. An older skep has not noted that.
pub fn has_other_build(service: ProjectService<'_>, before: ProjectService<'_>) -> bool {
    has_build(service) && has_build(before) && service.json["build"] != before.json["build"]
}

/// Lets a service run this image. As in Compose, one from a registry is not built.
pub fn set(document: &mut Document, key: &str, image: &str) {
    let Some(service) = document.service(key) else { return };
    document.json[OWN]["images"][key] = service.written_image().into();
    document.json["services"][key]["image"] = image.into();
    if is_exact(image)
        && let Some(service) = document.json["services"][key].as_object_mut()
    {
        service.remove("build");
    }
}

/// Gives a service of the user's files the image that it runs, under the name that it had.
pub fn keep(document: &mut Document, running: ProjectService<'_>) {
    set(document, running.key, running.image());
    document.json[OWN]["images"][running.key] = running.written_image().into();
}

/// The image that a service has run, among those of its node.
pub fn remembered<'i>(service: ProjectService<'_>, images: &'i [Stored]) -> Option<&'i Stored> {
    let id = service.document.memory.image_ids.get(service.key)?;
    images.iter().find(|image| image.id == *id)
}

/// The name that stands for that image on any node. None if no registry has named its digest.
pub fn exact_name(service: ProjectService<'_>, images: &[Stored]) -> Option<String> {
    let running = remembered(service, images);
    if is_exact(service.image()) && running.is_none_or(|running| running.is(service.image())) {
        return Some(service.image().to_owned());
    }
    let written = Image::read(service.written_image());
    if has_build(service) {
        return None;
    }
    let names = running?.names.iter().map(|name| Image::read(name));
    let digest =
        names.filter(|name| name.repository() == written.repository()).find_map(|name| name.digest)?;
    Some(written.pinned(&digest))
}

/// Takes over the images that the user has pulled and started by hand.
pub fn follow_containers(last: &mut Document, images: &[Stored]) {
    for service in last.clone().services().filter(|service| is_exact(service.image())) {
        let name = exact_name(service, images);
        set(last, service.key, name.as_deref().unwrap_or(service.written_image()));
    }
}

/// Gives a service of a version that has run another image.
pub fn replace(document: &mut Document, key: &str, image: &str) {
    set(document, key, image);
    document.memory.image_ids.remove(key);
    let [old, new] = [text(&document.json[OWN]["images"][key]), &without_digest(image)]
        .map(|it| Image::read(it).familiar());
    if old != new {
        document.json[OWN]["images"][key] = without_digest(image).into();
    }
}

/// The same with an image that it has had. A tag alone stands for the one of the `previous` version.
pub fn go_back(document: &mut Document, key: &str, image: &str, previous: Option<&Document>) {
    replace(document, key, image);
    let before =
        previous.filter(|it| !is_exact(image) && it.service(key).is_some_and(|it| it.image() == image));
    document
        .memory
        .image_ids
        .extend(before.and_then(|it| Some((key.to_owned(), it.memory.image_ids.get(key)?.clone()))));
}
