//! Plans the switch from containers to the services that replace them, and the way back. Both have the same files, so they
//! never run at the same time. The safeguards `switch_forth` and `switch_back` judge these plans.

use std::collections::{BTreeMap, BTreeSet};

use skep_docker::{Container, Network, Service, Spec, StoredImage, SwarmSnapshot, of_stack};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;
use skep_stack::compare::Change;
use skep_stack::convert::Stack;
use skep_stack::image::Image;
use skep_stack::plan::{Planned, ServiceChange, StackPlan, advice};
use skep_stack::{pins, replaces};

use crate::forecast::{Nodes, names, places};

/// The lists of one engine.
#[derive(Debug, Default)]
pub struct Contents {
    /// All its containers.
    pub containers: Vec<Container>,
    /// All its images.
    pub images: Vec<StoredImage>,
    /// All its networks.
    pub networks: Vec<Network>,
}

/// The engines that have answered.
pub type Engines = BTreeMap<NodeName, Contents>;

/// A container that a service replaces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OldContainer {
    /// Its node.
    pub node: NodeName,
    /// Its ID.
    pub id: String,
    /// Its name.
    pub name: String,
    /// The restart policy that it gets back. None if it stays stopped, because it did not run or its service is off.
    pub restart: Option<String>,
    /// It starts after the containers with a lower number, and stops before them.
    pub turn: usize,
}

/// The containers that stop before services start, or start after they have stopped.
#[derive(Debug, Clone, Default)]
pub struct Switch {
    /// Empty for most deployments.
    pub containers: Vec<OldContainer>,
    /// Whether they run again if the deployment fails. A stack that has services already is never removed for that.
    pub goes_back: bool,
}

/// The nodes that may have containers which these services replace.
pub fn nodes_to_ask<'s>(specs: impl Iterator<Item = &'s Spec>, swarm: &SwarmSnapshot) -> Nodes {
    let replacing = specs.filter(|spec| replaces::of(spec).next().is_some());
    replacing.flat_map(|spec| names(eligible(&pins::unpinned(spec), &swarm.members))).collect()
}

/// Everything that both directions look at.
#[derive(Clone, Copy)]
pub struct Input<'a> {
    /// What the files want.
    pub stack: &'a Stack,
    /// What the swarm has.
    pub swarm: &'a SwarmSnapshot,
    /// The answers to [`nodes_to_ask`].
    pub engines: &'a Engines,
}

/// A service of a deployment that names containers which it replaces.
pub(crate) enum Replacing<'a> {
    /// It is new, so the containers have to stop now.
    Now(&'a Spec),
    /// The switch is over, and this service of the swarm has replaced them. It may have another name.
    Done(&'a Spec, &'a Service),
}

/// Why an old container cannot be found for the way back.
pub(crate) enum NotFound {
    NoNodeFits,
    /// The service may have run on several nodes, so the container may have old files.
    SeveralNodes,
    EngineIsSilent(NodeName),
    Removed(NodeName),
}

impl<'a> Input<'a> {
    /// The containers that stop for a deployment. Names each in the line of its service.
    pub(crate) fn forth(self, planned: &mut Planned) -> Switch {
        let mut stopping = Vec::new();
        for replacing in self.replacing(&planned.work) {
            let Replacing::Now(spec) = replacing else { continue };
            let Some(node) = self.only_place(spec) else { continue };
            for (container, restart) in self.named(spec, &node) {
                note(&mut planned.shown, spec.name(), container, &node);
                stopping.push(self.old(spec, &node, container, restart));
            }
        }
        let is_first_deployment = of_stack(&self.swarm.services, &self.stack.name).next().is_none();
        Switch { containers: stopping, goes_back: is_first_deployment }
    }

    /// The containers that run again once the stack is removed.
    pub fn back(self) -> Vec<OldContainer> {
        let mut starting = Vec::new();
        for spec in self.specs() {
            for replaces::Replaced { name, restart } in replaces::of(spec) {
                if let Ok((node, container)) = self.find_old(spec, name) {
                    starting.push(self.old(spec, &node, container, restart));
                }
            }
        }
        starting
    }

    /// The services in the files, and those that only the swarm has.
    pub fn specs(self) -> impl Iterator<Item = &'a Spec> {
        let running = of_stack(&self.swarm.services, &self.stack.name).map(Service::spec);
        let others =
            running.filter(move |spec| self.stack.services.iter().all(|own| own.name != spec.name()));
        self.stack.services.iter().map(|service| service.spec()).chain(others)
    }

    /// The services that replace containers, without the new ones that the deployment leaves out.
    pub(crate) fn replacing<'w>(self, work: &'w [ServiceChange]) -> Vec<Replacing<'w>>
    where
        'a: 'w,
    {
        let mut all = Vec::new();
        for service in self.stack.services.iter().filter(|it| replaces::of(it.spec()).next().is_some()) {
            let planned = work.iter().find(|work| work.key == service.key).map(|work| &work.spec);
            let spec = planned.unwrap_or(service.spec());
            match replaces::in_the_swarm(spec, self.swarm).next() {
                Some(running) => all.push(Replacing::Done(spec, running)),
                None => all.extend(planned.map(Replacing::Now)),
            }
        }
        all
    }

    /// The node on which a new service is bound to start. None if it may run on several, or its node takes no tasks.
    pub(crate) fn only_place(self, spec: &Spec) -> Option<NodeName> {
        let mut allowed = self.allowed(spec);
        let can_start = spec.is_off() || places(spec, &self.swarm.members) == allowed;
        if allowed.len() == 1 && can_start { allowed.pop_first() } else { None }
    }

    pub(crate) fn allowed(self, spec: &Spec) -> Nodes {
        names(eligible(spec, &self.swarm.members))
    }

    /// The container with this name, if its node is the only one that may have the newest files.
    pub(crate) fn find_old(self, spec: &Spec, name: &str) -> Result<(NodeName, &'a Container), NotFound> {
        let running = self.swarm.service(spec.name());
        let mut nodes = running.map(|service| self.allowed(service.spec())).unwrap_or_default();
        if nodes.is_empty() {
            // After a rename of the node, only the files may have its new name.
            nodes = self.allowed(spec);
        }
        nodes.extend(running.into_iter().flat_map(|service| names(self.swarm.runs_on(service))));
        let node = nodes.pop_first().ok_or(NotFound::NoNodeFits)?;
        if !nodes.is_empty() {
            return Err(NotFound::SeveralNodes);
        }
        if !self.engines.contains_key(&node) {
            return Err(NotFound::EngineIsSilent(node));
        }
        match self.containers(&node).find(|container| container.name() == name) {
            Some(container) => Ok((node, container)),
            None => Err(NotFound::Removed(node)),
        }
    }

    /// The containers of a node that are not tasks.
    pub(crate) fn containers(self, node: &NodeName) -> impl Iterator<Item = &'a Container> + use<'a> {
        let all = self.engines.get(node).into_iter().flat_map(|engine| &engine.containers);
        all.filter(|container| container.service().is_none())
    }

    /// Those of them that a service names, each with the restart policy that it gets back.
    pub(crate) fn named<'s>(self, spec: &'s Spec, node: &NodeName) -> Vec<(&'a Container, &'s str)> {
        let find = |name| self.containers(node).find(|container| container.name() == name);
        replaces::of(spec).filter_map(|old| Some((find(old.name)?, old.restart))).collect()
    }

    /// Whether a container has another image than a service.
    pub(crate) fn has_other_image(self, spec: &Spec, node: &NodeName, container: &Container) -> bool {
        let wanted = Image::read(spec.image());
        let is_wanted = |name: &str| match wanted.exact_digest() {
            Some(digest) => Image::read(name).exact_digest() == Some(digest),
            None => Image::read(name).familiar() == wanted.familiar(),
        };
        let images = self.engines.get(node).into_iter().flat_map(|engine| &engine.images);
        let mut own = images.filter(|image| image.id() == container.image_id());
        !own.any(|image| image.names().any(is_wanted) || wanted.exact_digest().as_deref() == Some(image.id()))
    }

    fn old(self, spec: &Spec, node: &NodeName, container: &Container, restart: &str) -> OldContainer {
        // Older labels name the copy that an interrupted `docker compose up` has created and never started.
        let has_run = restart != replaces::STOPPED && container.waits_since().is_none();
        OldContainer {
            node: node.clone(),
            id: container.id().to_owned(),
            name: container.name().to_owned(),
            restart: (has_run && !spec.is_off()).then(|| restart.to_owned()),
            turn: self.turn(spec.name()),
        }
    }

    /// The length of its longest chain of `depends_on`. In a circle, that is the number of services.
    fn turn(self, name: &str) -> usize {
        let services = &self.stack.services;
        let mut needed: Vec<_> = services.iter().filter(|service| service.name == name).collect();
        for turn in 0..services.len() {
            let keys: BTreeSet<_> =
                needed.iter().flat_map(|service| &service.after).map(|(key, _)| key).collect();
            needed = services.iter().filter(|service| keys.contains(&service.key)).collect();
            if needed.is_empty() {
                return turn;
            }
        }
        services.len()
    }
}

/// The containers of a service must stay stopped if another stack has replaced them too.
pub fn replaced_by_other_stack(spec: &Spec, swarm: &SwarmSnapshot) -> Option<Finding> {
    let mut all = replaces::in_the_swarm(spec, swarm).map(|it| it.spec());
    let other = all.find(|other| other.labels().stack() != spec.labels().stack())?;
    Some(advice(
        format!("{} has the files of the containers of {}", other.name(), spec.name()),
        "remove one of the two stacks with `skep stack rm STACK`, and switch the other one back",
    ))
}

/// Adds a container to the line of its service.
fn note(shown: &mut StackPlan, service: &str, container: &Container, node: &NodeName) {
    let text = format!("{} on {node}, which stops first and is kept", container.name());
    let change = Change { key: "replaces the container".to_owned(), before: None, after: Some(text) };
    for line in shown.services.iter_mut().filter(|line| line.name == service) {
        line.changes.push(change.clone());
    }
}

#[cfg(test)]
mod tests;
