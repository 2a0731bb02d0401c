//! Reads the containers of the nodes that are not tasks.

use std::collections::BTreeMap;

use serde_json::Value;
use skep_agent::host::Fault;
use skep_docker::{COMPOSE_PROJECT, SwarmSnapshot};
use skep_engine::{Api, Error};
use skep_exec::fleet::HostSession;
use skep_import::stack::project::{Engine, Project};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::placement::eligible;
use skep_stack::replaces;

use crate::run::image::ask_engines;
use crate::run::nodes::connections::Connections;
use crate::run::stack_files;

/// The containers whose changed files are read. That takes time.
#[derive(Clone, Copy)]
pub(crate) enum Changes<'a> {
    OfNone,
    /// Those of the project or the container with this name.
    Of(&'a str),
    OfAll,
}

/// The engines of these nodes, and why others did not answer.
pub(crate) async fn read(
    connections: Connections<'_>,
    which: impl Fn(&NodeName) -> bool,
    measured: Changes<'_>,
) -> (Vec<Engine>, Vec<(NodeName, Fault)>) {
    let ask = async |session: &HostSession, api: &Api| engine(session.node(), api, measured).await;
    let (mut engines, mut faults) = (Vec::new(), Vec::new());
    for (node, answer) in Box::pin(ask_engines(connections, which, ask)).await {
        match answer {
            Ok(engine) => engines.push(engine),
            Err(fault) => faults.push((node, fault)),
        }
    }
    (engines, faults)
}

async fn engine(node: &NodeName, api: &Api, measured: Changes<'_>) -> Result<Engine, Error> {
    let (mut containers, mut images, mut changes) = (Vec::new(), BTreeMap::new(), BTreeMap::new());
    for listed in api.all_containers().await?.iter().filter(|one| one.service().is_none()) {
        let path = format!("/containers/{}", listed.id());
        containers.extend(details(api, &format!("{path}/json")).await?);
        let is_measured = match measured {
            Changes::OfNone => false,
            Changes::Of(name) => name == listed.name() || listed.labels().get(COMPOSE_PROJECT) == Some(name),
            Changes::OfAll => true,
        };
        if is_measured {
            changes.insert(
                listed.name().to_owned(),
                details(api, &format!("{path}/changes")).await?.unwrap_or_default(),
            );
        }
        if !images.contains_key(listed.image_id()) {
            let image = details(api, &format!("/images/{}/json", listed.image_id())).await?;
            images.insert(listed.image_id().to_owned(), image.unwrap_or_default());
        }
    }
    Ok(Engine {
        node: node.clone(),
        info: api.info().await?,
        networks: api.list("list the networks", "/networks").await?,
        volumes: api.get("list the volumes", "/volumes").await?,
        containers,
        images,
        changes,
    })
}

/// None if it is gone by now.
async fn details(api: &Api, path: &str) -> Result<Option<Value>, Error> {
    match api.get("describe a container", path).await {
        Err(Error::Refused { status: 404, .. }) => Ok(None),
        other => other.map(Some),
    }
}

/// The stacks of the inventory and of the swarm that replace containers, by node and by container or project.
pub(crate) struct Replaced(BTreeMap<(NodeName, String), String>);

impl Replaced {
    pub(crate) fn read(inventory: &Inventory, swarm: &SwarmSnapshot) -> Self {
        let stacks =
            inventory.stacks.iter().filter_map(|it| stack_files::of_inventory(inventory, &it.name).ok());
        let written = Vec::from_iter(stacks.flat_map(|(_, stack)| stack.services));
        let mut found = BTreeMap::new();
        for spec in swarm.specs().chain(written.iter().map(|it| it.spec())) {
            let stack = spec.labels().stack().unwrap_or_default();
            for node in eligible(spec, &swarm.members) {
                found.extend(
                    replaces::of(spec).map(|it| ((node.name().into(), it.name.to_owned()), stack.to_owned())),
                );
            }
        }
        for (stack, node) in &inventory.projects {
            let own = written
                .iter()
                .map(|service| service.spec())
                .filter(|spec| spec.labels().stack() == Some(stack));
            let singles = own.filter_map(|spec| {
                spec.template().container_labels().get(replaces::LABEL)?.split('=').next()
            });
            found.extend(
                singles.chain([stack.as_str()]).map(|name| ((node.clone(), name.to_owned()), stack.clone())),
            );
        }
        Self(found)
    }

    pub(crate) fn stack_of(&self, project: &Project<'_>) -> Option<&String> {
        project
            .container_names()
            .chain([project.name])
            .find_map(|name| self.0.get(&(project.engine.node.clone(), name.to_owned())))
    }
}
