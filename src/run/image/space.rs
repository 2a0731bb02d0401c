//! The images on the nodes with what needs them, and the removal of the others.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_agent::host::Fault;
use skep_docker::StoredImage;
use skep_docker::SwarmSnapshot;
use skep_engine::{Api, Error};
use skep_exec::apply::project::Compose;
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_stack::compose::{Document, Note};
use skep_stack::image_store::Stored;
use skep_stack::project::images;

use super::{ask_engines, free, stored};
use crate::run::nodes::connections::Connections;

/// An image on a node.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Listed {
    #[serde(flatten)]
    pub(crate) image: Stored,
    /// Empty if it may be removed.
    pub(crate) needed_by: Vec<String>,
}

/// The images of a node.
pub(crate) struct NodeImages {
    pub(crate) images: Vec<Listed>,
    /// Free bytes on the engine's disk.
    pub(crate) free: Option<u64>,
}

impl NodeImages {
    pub(crate) fn unused(&self) -> impl Iterator<Item = &Stored> {
        self.images.iter().filter(|listed| listed.needed_by.is_empty()).map(|listed| &listed.image)
    }

    /// An image that a container has had before skep took it over may have no name that a registry knows.
    fn keep_for_rollbacks(&mut self, previous: &[Document]) {
        for Listed { image, needed_by } in self.images.iter_mut().filter(|listed| listed.needed_by.is_empty())
        {
            let own = std::slice::from_ref(&*image);
            let services = previous.iter().flat_map(Document::services);
            let users = services.filter(|service| images::remembered(*service, own).is_some());
            needed_by.extend(users.map(|service| format!("a rollback of {}", service.name())));
        }
    }
}

pub(crate) async fn list(
    connections: Connections<'_>,
    swarm: &SwarmSnapshot,
) -> BTreeMap<NodeName, Result<NodeImages, Fault>> {
    let ask = async |session: &HostSession, api: &Api| {
        let containers = api.all_containers().await?;
        let listed = |image: Stored| Listed { needed_by: image.needed_by(swarm, &containers), image };
        Ok(NodeImages {
            images: stored(api).await?.into_iter().map(listed).collect(),
            free: free(session, api).await,
        })
    };
    let mut nodes = ask_engines(connections, |node| connections.run.choices.includes(node), ask).await;
    let has_projects =
        |node: &NodeName| nodes.get(node).is_some_and(Result::is_ok) && !projects_on(swarm, node).is_empty();
    let read = async |session: &HostSession| previous_versions(session, swarm).await;
    for (node, versions) in connections.on_nodes(has_projects, read).await {
        match (versions, nodes.get_mut(&node)) {
            (Ok(versions), Some(Ok(has))) => has.keep_for_rollbacks(&versions),
            (Err(fault), Some(answer)) => *answer = Err(fault),
            _ => {}
        }
    }
    nodes
}

fn projects_on(swarm: &SwarmSnapshot, node: &NodeName) -> Vec<Note> {
    swarm.members.iter().filter(|member| member.name() == node.0).flat_map(Note::on_member).collect()
}

/// The versions to which a rollback takes the projects of a node.
async fn previous_versions(session: &HostSession, swarm: &SwarmSnapshot) -> Result<Vec<Document>, Fault> {
    let mut versions = Vec::new();
    for Note { name, .. } in projects_on(swarm, session.node()) {
        versions.extend(Box::pin(Compose::new(session, &name).read(&[])).await?.previous);
    }
    Ok(versions)
}

/// What a removal has done on a node.
pub(crate) struct Removal {
    pub(crate) removed: usize,
    /// Why other images stay.
    pub(crate) refusals: Vec<String>,
    pub(crate) free: Option<u64>,
}

/// Removes the unused images. Never by force, so an engine keeps an image that has got a container meanwhile.
pub(crate) async fn prune(
    connections: Connections<'_>,
    nodes: &BTreeMap<NodeName, NodeImages>,
) -> BTreeMap<NodeName, Result<Removal, Fault>> {
    let remove_all = async |session: &HostSession, api: &Api| {
        let (mut removed, mut refusals) = (0, Vec::new());
        for image in nodes[session.node()].unused() {
            match remove(api, image).await {
                Ok(()) => removed += 1,
                Err(Error::Refused { message, .. }) => {
                    refusals.push(format!("{} stays: {message}", image.title()))
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Removal { removed, refusals, free: free(session, api).await })
    };
    ask_engines(
        connections,
        |node| nodes.get(node).is_some_and(|node| node.unused().next().is_some()),
        remove_all,
    )
    .await
}

/// An engine removes an image with several names only name by name. A name may have moved to a new image meanwhile.
async fn remove(api: &Api, image: &Stored) -> Result<(), Error> {
    let now = api.get("read an image", &format!("/images/{}/json", image.id)).await?;
    for name in Stored::from(&StoredImage::from(&now)).names.iter().chain([&image.id]) {
        api.remove_image(name).await?;
    }
    Ok(())
}
