//! The compose file in a project's folder. With it, `docker compose up` finds nothing to do.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use skep_docker::Container;

use super::images::{has_build, is_exact};
use crate::compose::document::{OWN, built_name, retain};
use crate::compose::{Document, ProjectService, VERSION_LABEL};
use crate::placed;

/// The file, and the tags that it relies on.
#[derive(Clone, Default)]
pub struct FolderFile {
    /// Its text, which has secrets.
    pub text: String,
    /// The image that each tag must stand for.
    pub tags: BTreeMap<String, String>,
}

impl FolderFile {
    /// That of a version whose services keep their containers, except for those that are `made`.
    pub fn of(document: &Document, containers: &[Container], made: &[String]) -> Self {
        let mut json = document.json.clone();
        let mut tags = BTreeMap::new();
        retain(&mut json, |key, _| key != OWN);
        for service in document.services() {
            let is_made = made.iter().any(|key| key == service.key);
            let kept = containers.iter().find(|one| service.has(one) && !is_made);
            let own = &mut json["services"][service.key];
            let pinned = kept.map(Container::image).filter(|name| is_exact(name));
            let has_tag = has_tag_alone(service);
            own["image"] = match pinned {
                None if has_tag || kept.is_some() => service.written_image(),
                _ => service.image(),
            }
            .into();
            let image = document.memory.image_ids.get(service.key).map_or(service.image(), String::as_str);
            if has_tag && image != service.written_image() && (is_made || pinned.is_some()) {
                tags.insert(service.written_image().to_owned(), image.to_owned());
            }
            if has_build(service) && own["image"] == built_name(document.name(), service.key) {
                retain(own, |key, _| key != "image");
            }
            if let Some(container) = kept {
                take_labels(own, container);
            }
        }
        Self { text: yaml(&json), tags }
    }
}

/// Whether the tag of a service can stand for its image.
fn has_tag_alone(service: ProjectService<'_>) -> bool {
    let mut alike =
        service.document.services().filter(|other| other.written_image() == service.written_image());
    !is_exact(service.written_image())
        && (!is_exact(service.image()) || alike.all(|other| other.image() == service.image()))
}

/// Compose compares labels too.
fn take_labels(service: &mut Value, container: &Container) {
    for label in [VERSION_LABEL, placed::LABEL] {
        match container.labels().get(label) {
            Some(value) => service["labels"][label] = value.into(),
            None => retain(&mut service["labels"], |key, _| key != label),
        }
    }
    retain(service, |key, value| key != "labels" || value.as_object().is_some_and(|all| !all.is_empty()));
}

/// With quotes around each text, because readers differ in what they take for a number or a date.
fn yaml(json: &Value) -> String {
    let options = serde_saphyr::ser_options! { quote_all: true, prefer_block_scalars: false };
    serde_saphyr::to_string_with_options(json, options).unwrap_or_else(|_| format!("{json:#}\n"))
}

/// A second compose file that mounts former anonymous volumes, by service and path.
pub fn with_anonymous(volumes: &BTreeMap<String, BTreeMap<String, String>>) -> String {
    let mut json = json!({});
    for (key, own) in volumes {
        let mount = |(target, name): (&String, &String)| json!({"type": "volume", "source": name, "target": target.replace('$', "$$")});
        json["services"][key]["volumes"] = own.iter().map(mount).collect();
        own.values().for_each(|name| json["volumes"][name] = json!({"external": true}));
    }
    json.to_string()
}
