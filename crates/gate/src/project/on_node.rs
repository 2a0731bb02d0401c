//! What a node has of a project.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::facts::projects::ProjectContainer;
use skep_agent::host::failing::Failing;
use skep_agent::project::compose_file::ComposeFile;
use skep_agent::sync::folder::FolderState;
use skep_docker::{Container, Network};
use skep_stack::compose::{Document, Note, ProjectService};
use skep_stack::image_store::Stored;
use skep_stack::project::{images, parts};

use super::SET_ASIDE;

/// What a node has, as far as it concerns one project.
#[derive(Clone, Default)]
pub struct OnNode {
    /// The files of the last deployment that worked. Before the first one, those from which the user has started it.
    pub last: Option<Document>,
    /// The version before that one.
    pub previous: Option<Document>,
    /// The last version on the node that it leaves.
    pub former: Option<Document>,
    /// Whether it has last run on another node, so that the tags of this one may be older.
    pub is_new_home: bool,
    /// Whether a deployment has begun, and has not ended.
    pub is_unfinished: bool,
    /// What its folder has, or gets from the node that it leaves.
    pub folder: FolderState,
    /// What `docker compose` would read in its folder.
    pub compose_file: ComposeFile,
    /// None unless skep looks after the project there.
    pub note: Option<Note>,
    /// All its containers.
    pub containers: Vec<Container>,
    /// What those of the project do.
    pub states: Vec<ProjectContainer>,
    /// All its images.
    pub images: Vec<Stored>,
    /// All its networks.
    pub networks: Vec<Network>,
    /// The names of all its volumes, and the paths of the project that exist.
    pub storage: BTreeSet<String>,
    /// What is wrong with its system disk.
    pub failing: Option<Failing>,
}

impl OnNode {
    /// The last version, on whichever node.
    pub fn earlier(&self) -> Option<&Document> {
        self.former.as_ref().or(self.last.as_ref())
    }

    /// Lets the last version know what has become of its containers, also by hand.
    pub fn follow_containers(&mut self) {
        let Some(mut last) = self.last.take() else { return };
        // An older skep has not noted which services have finished.
        if last.home().is_none() {
            let ended = last.services().filter(|service| parts::must_end(*service));
            last.memory.finished = ended.map(|service| service.key.to_owned()).collect();
        }
        if !self.is_unfinished {
            last.remember(&self.containers);
        }
        last.memory.image_ids.retain(|_, id| self.images.iter().any(|image| image.id == *id));
        images::follow_containers(&mut last, &self.images);
        self.last = Some(last);
    }

    /// The containers of a project, by the keys of their services.
    pub fn of_project(&self, project: &str) -> BTreeMap<&str, Vec<&Container>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for container in &self.containers {
            if let Some((own, key)) = container.place_in_compose()
                && own == project
            {
                all.entry(key).or_default().push(container);
            }
        }
        all
    }

    pub(crate) fn of_service(&self, service: ProjectService<'_>) -> Vec<&Container> {
        self.containers.iter().filter(|container| service.has(container)).collect()
    }

    /// The single container whose place a service is about to take. A killed run may have set it aside.
    pub(crate) fn replaced_by(&self, service: ProjectService<'_>) -> Option<&Container> {
        let name = service.replaces()?.name;
        let is_it = |one: &&Container| {
            one.name() == name || (self.last.is_none() && one.name().strip_suffix(SET_ASIDE) == Some(name))
        };
        self.containers.iter().filter(|one| one.place_in_compose().is_none()).find(is_it)
    }
}
