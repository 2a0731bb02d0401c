//! Reads which images the projects run.

use skep_docker::SwarmSnapshot;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::compose::{Document, Note};
use skep_stack::image_store::Stored;
use skep_stack::plan::advice;
use skep_stack::project::images;

use super::read;
use crate::run::nodes::connections::Connections;
use crate::run::stack::outdated::Running;

/// A project as it runs.
pub(crate) struct Deployed {
    pub(crate) node: NodeName,
    pub(crate) version: Document,
    images: Vec<Stored>,
}

/// The chosen ones among the projects that the swarm knows, and why others could not be read.
pub(crate) async fn deployed(
    connections: Connections<'_>,
    swarm: &SwarmSnapshot,
    is_chosen: impl Fn(&Note) -> bool,
) -> (Vec<Deployed>, Vec<Finding>) {
    let mut all = Vec::new();
    let mut unread = Vec::new();
    for member in &swarm.members {
        let node = NodeName::from(member.name());
        for Note { name, .. } in Note::on_member(member).into_iter().filter(&is_chosen) {
            match read(connections, &node, &name).await {
                Ok(has) => all.extend(has.last.map(|version| Deployed {
                    node: node.clone(),
                    version,
                    images: has.images,
                })),
                Err(failure) => {
                    let message = format!("cannot look for newer images of {name}: {}", failure.text());
                    unread.push(advice(message, "see `skep status`"));
                }
            }
        }
    }
    (all, unread)
}

impl Deployed {
    /// Its services that follow a tag, with their keys.
    pub(crate) fn running(&self) -> impl Iterator<Item = (&str, Running)> {
        let services = self.version.services();
        services.filter(|it| !images::is_exact(it.written_image()) && !images::has_build(*it)).map(
            |service| {
                let image = images::exact_name(service, &self.images);
                (service.key, Running::new(service.name(), image.as_deref().unwrap_or(service.image())))
            },
        )
    }
}
