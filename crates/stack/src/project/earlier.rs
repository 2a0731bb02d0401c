//! What a version of a project takes from an earlier one.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::json;
use skep_agent::facts::projects::FOLDER;
use skep_agent::sync::write::Replaced;
use skep_docker::text;

use super::parts::{self, is_below};
use crate::compose::document::{OWN, entries};
use crate::compose::{Document, ProjectService};
use crate::source::clean;
use crate::sync::FilePlan;
use crate::sync::local::LocalFiles;
use crate::units::split_command;

/// Keeps what an older skep has made of the same files, so that no container restarts and no volume moves.
pub fn carry_on(wanted: &mut Document, last: &mut Document) {
    for before in last.services() {
        for key in ["command", "entrypoint"] {
            let written = wanted.service(before.key).and_then(|service| service.json[key].as_str());
            if written.and_then(split_command).is_some_and(|words| json!(words) == before.json[key]) {
                wanted.json["services"][before.key][key] = before.json[key].clone();
            }
        }
    }
    let store = Path::new(FOLDER).join(last.name());
    for (key, volume) in entries(&last.json["volumes"].clone()) {
        let path = clean(&store.join(text(&volume["driver_opts"]["device"])));
        let is_in_store =
            volume["driver"] == "local" && volume["driver_opts"]["o"] == "bind" && path.starts_with(FOLDER);
        if is_in_store && wanted.json["volumes"][key]["name"] == volume["name"] {
            last.json["volumes"][key]["driver_opts"]["device"] = json!(path);
            wanted.json["volumes"][key]["driver_opts"]["device"] = json!(path);
        }
    }
}

/// A version that the node has had, as the start of a new deployment.
pub fn again(version: &Document) -> Document {
    let mut wanted = version.clone();
    wanted.adopt(&[]);
    wanted
}

/// The current version, in which these services are as they were before, with their files. Without keys, all are.
pub fn taken_back(current: &Document, previous: &Document, keys: &[String]) -> Document {
    let mut wanted = again(if keys.is_empty() { previous } else { current });
    wanted.memory.compose_file.clone_from(&current.memory.compose_file);
    for service in keys.iter().filter_map(|key| previous.service(key)) {
        let key = service.key;
        wanted.json["services"][key] = service.json.clone();
        wanted.json[OWN]["images"][key] = service.written_image().into();
        for section in ["networks", "volumes", "configs", "secrets"] {
            for name in crate::config::names(&service.json[section]) {
                wanted.json[section][name] = previous.json[section][name].clone();
            }
        }
        let (own, old) = (&mut wanted.memory, &previous.memory);
        own.image_ids.remove(key);
        own.image_ids.extend(old.image_ids.get(key).map(|id| (key.to_owned(), id.clone())));
        own.rights.extend(old.rights.clone().into_iter().filter(|(id, _)| id.split(' ').next() == Some(key)));
        let roots =
            Vec::from_iter(parts::roots(service).into_iter().filter(|root| old.files.roots.contains(root)));
        own.files.files.retain(|path, _| !is_below(path, &roots));
        own.files
            .files
            .extend(old.files.files.clone().into_iter().filter(|(path, _)| is_below(path, &roots)));
        own.files.roots.extend(roots);
    }
    wanted
}

/// The `last` version, in which only these services are as the user's files say, with the user's files that they need.
pub fn with_only(
    wanted: &Document,
    local: &LocalFiles,
    last: Option<&Document>,
    keys: &[String],
) -> (Document, LocalFiles) {
    let mut document = match last {
        Some(last) => taken_back(last, wanted, keys),
        None => {
            let mut first = wanted.clone();
            first.retain_services(|key| keys.iter().any(|own| own == key));
            first
        }
    };
    document.files.clone_from(&wanted.files);
    document.memory.compose_file.clone_from(&wanted.memory.compose_file);
    let chosen = keys.iter().filter_map(|key| wanted.service(key));
    let roots = chosen.flat_map(parts::roots).filter(|root| local.record.roots.contains(root));
    (document, local.only(&roots.collect()))
}

/// The version for the next rollback, once `current` runs. It has the files that the node has really had, also its own edits.
pub fn previous(
    current: &Document,
    (files, replaced): (&FilePlan, &Replaced),
    last: Option<&Document>,
    before: Option<&Document>,
) -> Option<Document> {
    let mut version = last.filter(|last| runs_differently(last, current)).or(before)?.clone();
    let own = &mut version.memory.files.files;
    let unwritten = files.kept.union(&files.news).map(|path| (path, files.record.files.get(path)));
    let written = replaced.iter().map(|(path, had)| (path, had.as_ref()));
    for (path, had) in BTreeMap::from_iter(unwritten.chain(written)) {
        let Some(had) = had else {
            own.remove(path);
            continue;
        };
        // The rights are those that the user has asked for. Other ones would count as a change at the next deployment.
        let known = own.entry(path.clone()).or_insert_with(|| had.clone());
        known.sha256.clone_from(&had.sha256);
        known.bytes = had.bytes;
    }
    let Some((last, before)) = last.zip(before) else { return Some(version) };
    let keys = left_out_of_rollback(current, last, before);
    Some(if keys.is_empty() { version } else { taken_back(&version, before, &keys) })
}

/// If the change from `last` to `current` takes only some services back to `before`, returns the others that had changed
/// with them. These keep their way back.
fn left_out_of_rollback(current: &Document, last: &Document, before: &Document) -> Vec<String> {
    let changed = changed_services(last, current);
    let still_new = changed_services(before, current);
    if changed.is_empty() || changed.iter().any(|key| still_new.contains(key)) {
        return Vec::new();
    }
    still_new.into_iter().filter(|key| before.service(key).is_some()).collect()
}

/// The services of `new` whose containers differ from those of `old`.
fn changed_services(old: &Document, new: &Document) -> Vec<String> {
    let has_other_image = |key: &str| {
        let ids = old.memory.image_ids.get(key).zip(new.memory.image_ids.get(key));
        ids.is_some_and(|(one, other)| one != other)
    };
    let has_changed = |service: &ProjectService<'_>| {
        old.service(service.key).is_none_or(|its| its.sum() != service.sum()) || has_other_image(service.key)
    };
    new.services().filter(has_changed).map(|service| service.key.to_owned()).collect()
}

/// Whether the containers of two versions differ, so that a rollback from one to the other does something.
pub fn runs_differently(one: &Document, other: &Document) -> bool {
    !changed_services(one, other).is_empty() || !changed_services(other, one).is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(db: u8, web: u8) -> Document {
        let services = json!({"db": {"image": format!("db:{db}")}, "web": {"image": format!("web:{web}")}});
        Document::read(
            json!({"name": "wiki", "services": services, OWN: {"version": 1}}).to_string().as_bytes(),
        )
        .unwrap()
    }

    #[test]
    fn only_a_rollback_of_some_services_leaves_the_others_their_way_back() {
        let (before, last) = (version(1, 1), version(2, 2));
        assert_eq!(left_out_of_rollback(&version(1, 2), &last, &before), ["web"]);
        for current in [version(1, 1), version(2, 2), version(3, 2), version(1, 3)] {
            assert_eq!(left_out_of_rollback(&current, &last, &before), [""; 0]);
        }
    }
}
