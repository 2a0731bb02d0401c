//! The Compose projects that skep has deployed on a host, and what their containers do now.

use std::fmt::Display;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_docker::{Activity, Container, ContainerFile};

use super::engine::ENGINE_ANSWER_LIMIT;
use super::project_state;
use super::read::names_in;
use crate::backup::frozen_ids;
use crate::host::{Fault, Host, http};

/// Each project has a folder here, which only root can open.
pub const FOLDER: &str = crate::sync::PROJECTS;

/// The file in that folder which says what should run. It has no secrets.
pub const NOTE: &str = "note.json";

/// The client looks for its plugins below these folders.
const PLUGINS: [&str; 4] = ["/usr/local/lib", "/usr/local/libexec", "/usr/lib", "/usr/libexec"];

/// What a host has of Compose.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Projects {
    /// Whether root has `docker compose`.
    pub has_compose: bool,
    /// The text of each project's [`NOTE`], or why it cannot be read. Empty for a project that skep has given up.
    pub notes: Vec<String>,
    /// The containers of all projects. Empty without notes, or if the engine does not answer.
    pub containers: Vec<ProjectContainer>,
}

/// A container of a project.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProjectContainer {
    /// Its ID.
    pub id: String,
    /// Its project.
    pub project: String,
    /// The key of its service.
    pub service: String,
    /// Its state, as `docker ps` prints it.
    pub status: String,
    /// Its image.
    pub image: String,
    /// Whether the container whose network it uses has started again since, and so has another network.
    pub is_cut_off: bool,
    /// Whether it is paused. In the facts of a host, the freeze of a backup does not count.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_paused: bool,
    /// How often the engine has started it again, if it has last done so in the past two minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recent_restarts: Option<u64>,
}

impl Projects {
    /// Without their containers.
    pub(crate) fn read(host: &Host) -> Self {
        let has_plugin = |folder| host.path(format!("{folder}/docker/cli-plugins/docker-compose")).exists();
        let mut found = Self { has_compose: PLUGINS.iter().any(has_plugin), ..Self::default() };
        for name in names_in(host, FOLDER) {
            let note = host.read_text(format!("{FOLDER}/{name}/{NOTE}"));
            found.notes.push(note.map_or_else(|fault| fault.to_string(), Option::unwrap_or_default));
        }
        found
    }

    /// The same with the containers that the engine lists.
    pub(crate) fn with_containers(&self, host: &Host) -> Result<Self, String> {
        let mut found = self.clone();
        if found.notes.is_empty() {
            return Ok(found);
        }
        let get = |path: &str| http::get(&host.path(http::SOCKET), path, ENGINE_ANSWER_LIMIT);
        let details = |id: &str| match get(&format!("/containers/{id}/json")) {
            Err(cause) if cause.contains("No such container") => Ok(Value::Null),
            answer => answer,
        };
        // A freeze may end or begin while the engine answers.
        let before = frozen_ids(host);
        let listed = get("/containers/json?all=true")?;
        let frozen = before.and_then(|before| Ok(before + &frozen_ids(host)?));
        for container in Container::all(&listed) {
            let Some(mut own) = ProjectContainer::of(&container) else { continue };
            if container.is_paused() {
                own.note_pause(frozen.as_deref());
            }
            if project_state::needs_details(&container) || Activity::is_recent(&own.status) {
                match (details(&own.id), container.network_owner().map(details).transpose()) {
                    (Ok(details), Ok(of_owner)) => project_state::complete(
                        &mut own,
                        ContainerFile(&details),
                        of_owner.as_ref().map(ContainerFile),
                    ),
                    // One container that hangs says nothing about the others.
                    (Err(cause), _) | (_, Err(cause)) => own.note_unknown(cause),
                }
            }
            found.containers.push(own);
        }
        Ok(found)
    }

    /// Whether the host has nothing of Compose.
    pub fn is_empty(&self) -> bool {
        !self.has_compose && self.notes.is_empty()
    }
}

impl ProjectContainer {
    /// None if the container is in no project.
    pub fn of(container: &Container) -> Option<Self> {
        let (project, service) = container.place_in_compose()?;
        Some(Self {
            id: container.id().to_owned(),
            project: project.to_owned(),
            service: service.to_owned(),
            status: container.status().to_owned(),
            image: container.image().to_owned(),
            is_cut_off: false,
            is_paused: false,
            recent_restarts: None,
        })
    }

    /// The engine says that it is paused. Backups have frozen the containers with these IDs.
    fn note_pause(&mut self, frozen: Result<&str, &Fault>) {
        match frozen {
            Ok(ids) => self.is_paused = !ids.contains(&self.id),
            Err(fault) => self.note_unknown(fault),
        }
    }

    fn note_unknown(&mut self, cause: impl Display) {
        self.status = format!("its state is not known: {cause}");
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::backup::places::JOBS;

    #[test]
    fn a_pause_is_the_users_only_if_no_backup_can_have_made_it() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let host = Host::at(root.path());
        let paused = |id: &str| {
            let mut container = ProjectContainer { id: id.to_owned(), ..ProjectContainer::default() };
            container.note_pause(frozen_ids(&host).as_deref());
            container
        };
        assert!(paused("c1").is_paused);

        fs::create_dir_all(host.path(JOBS)).expect("a folder");
        fs::write(host.path(JOBS).join("1.frozen"), "c1").expect("a list");
        assert!(!paused("c1").is_paused && paused("c2").is_paused);

        fs::create_dir(host.path(JOBS).join("2.frozen")).expect("something that cannot be read");
        let unknown = paused("c2");
        assert!(!unknown.is_paused && unknown.status.contains("2.frozen"), "{unknown:?}");
    }
}
