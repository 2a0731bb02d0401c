//! What skep knows about a version of a project beyond its compose file. Services stand here by their keys.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skep_agent::project::Home;
use skep_agent::sync::record::Record;
use skep_docker::{Container, is_anonymous};

use super::secrets::Asked;
use crate::compose::Document;

/// It is empty in the version of an older skep.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Memory {
    /// The compose file in its folder.
    pub compose_file: Option<PathBuf>,
    /// The user's files.
    pub files: Record,
    /// A sum that changes whenever a service gets other files.
    pub revisions: BTreeMap<String, String>,
    /// The rights that each use of a config or secret has asked for.
    pub rights: BTreeMap<String, Asked>,
    /// The IDs of the images that have run.
    pub image_ids: BTreeMap<String, String>,
    /// The names of anonymous volumes, by their paths in the container.
    pub anonymous: BTreeMap<String, BTreeMap<String, String>>,
    /// The services that have done their work and ended.
    pub finished: BTreeSet<String>,
    /// Those that the owner has stopped.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub stopped: BTreeSet<String>,
}

impl Document {
    /// None in the version of an older skep.
    pub fn home(&self) -> Option<Home> {
        Some(Home { project: self.name().to_owned(), compose_file: self.memory.compose_file.clone()? })
    }

    /// Notes what only the containers know that are as this version says.
    pub fn remember(&mut self, containers: &[Container]) {
        let mut memory = std::mem::take(&mut self.memory);
        for service in self.services() {
            let own =
                Vec::from_iter(containers.iter().filter(|one| service.has(one) && service.describes(one)));
            let Some(first) = own.first() else { continue };
            let key = service.key.to_owned();
            memory.image_ids.insert(key.clone(), first.image_id().to_owned());
            // Replicas must not share a volume.
            let mut anonymous = if own.len() == 1 { anonymous_volumes(first) } else { BTreeMap::new() };
            anonymous.retain(|_, name| service.storage().all(|declared| declared.name != *name));
            memory.anonymous.insert(key.clone(), anonymous);
            if memory.stopped.contains(&key) {
                continue;
            }
            if service.may_end() && own.iter().all(|one| one.has_succeeded()) {
                memory.finished.insert(key);
            } else {
                memory.finished.remove(&key);
            }
        }
        self.memory = memory;
    }

    /// Whether another version differs only in what [`Self::remember`] notes.
    pub fn says_the_same(&self, other: &Self) -> bool {
        let [own, other] = [self, other].map(|one| {
            let Memory { compose_file, files, revisions, rights, .. } = &one.memory;
            (&one.json, compose_file, files, revisions, rights)
        });
        own == other
    }
}

fn anonymous_volumes(container: &Container) -> BTreeMap<String, String> {
    let named = container.mounts().filter_map(|mount| mount.destination().zip(mount.volume()));
    named
        .filter(|(_, name)| is_anonymous(name))
        .map(|(path, name)| (path.to_owned(), name.to_owned()))
        .collect()
}
