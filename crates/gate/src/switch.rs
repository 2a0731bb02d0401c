//! The switch from containers to the services that replace them, and the way back. Both have the same files, so they never
//! run at the same time.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_agent::backup::folders::folder_name;
use skep_base::words::{list, typed_word};
use skep_docker::{Container, Service, Spec, StoredImage};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::compare::Change;
use skep_stack::convert::Stack;
use skep_stack::image::Image;
use skep_stack::placement::eligible;
use skep_stack::plan::{Observed, Options, Planned, StackPlan, advice, of_stack};
use skep_stack::{pins, replaces};

use super::forecast::{Nodes, names, places, program, runs_on};
use super::writer::written;

/// The lists of one engine.
#[derive(Debug, Clone, Default)]
pub struct Contents {
    /// All its containers.
    pub containers: Vec<Value>,
    /// All its images.
    pub images: Vec<Value>,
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
    /// The restart policy that it gets back. None if it stays stopped, because its service is off too.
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
pub fn nodes_to_ask<'s>(specs: impl Iterator<Item = &'s Value>, swarm: &Observed) -> Nodes {
    let replacing = specs.map(Spec).filter(|spec| replaces::of(*spec).next().is_some());
    replacing.flat_map(|spec| names(eligible(&pins::untied(spec), &swarm.nodes))).collect()
}

/// Everything that both directions look at.
pub struct Input<'a> {
    /// What the files want.
    pub stack: &'a Stack,
    /// What the swarm has.
    pub swarm: &'a Observed,
    /// The answers to [`nodes_to_ask`].
    pub engines: &'a Engines,
}

impl Input<'_> {
    /// Adds the switch to the plan of a deployment.
    pub(super) fn forth(&self, options: &Options, Planned { shown, work, .. }: &mut Planned) -> Switch {
        let mut containers = Vec::new();
        for service in &self.stack.services {
            let planned = work.iter().find(|work| work.key == service.key);
            let spec = Spec(planned.map_or(&service.spec, |work| &work.spec));
            match self.swarm.service(&service.name) {
                _ if replaces::of(spec).next().is_none() => {}
                Some(running) => shown.problems.extend(self.rivals(spec, Service(running))),
                None if planned.is_none() => {}
                None => containers.extend(self.take_over(spec, shown)),
            }
        }
        let name = typed_word(&self.stack.name);
        if !containers.is_empty() && (options.detach || !options.only.is_empty()) {
            let message = "the switch from containers needs the whole stack, and must see whether it runs";
            shown.problems.push(advice(
                message,
                format!("run `skep stack deploy {name}` without `--service` and `--detach`"),
            ));
        }
        Switch { containers, goes_back: of_stack(&self.swarm.services, &self.stack.name).next().is_none() }
    }

    /// The containers that stop for a new service.
    fn take_over(&self, spec: Spec<'_>, shown: &mut StackPlan) -> Vec<OldContainer> {
        let (service, allowed) = (spec.name(), names(eligible(spec.0, &self.swarm.nodes)));
        for node in allowed.iter().filter(|node| !self.engines.contains_key(*node)) {
            let message =
                format!("{service} replaces containers, and skep cannot see whether they run on {node}");
            let help = format!(
                "deploy from your computer while {node} is on; if the containers are gone, remove the label `{}` from the file",
                replaces::LABEL
            );
            shown.problems.push(advice(message, help));
        }
        let mut found = Vec::new();
        for node in self.engines.keys() {
            let is_its_place =
                allowed.iter().eq([node]) && (spec.is_off() || places(spec, &self.swarm.nodes) == allowed);
            for (container, restart) in self.named(spec, node) {
                if is_its_place {
                    shown.warnings.extend(self.differences(spec, node, container));
                    note(
                        shown,
                        service,
                        format!("{} on {node}, which stops first and is kept", container.name()),
                    );
                    found.push(self.old(spec, node, container, restart));
                } else if container.is_alive() {
                    let message =
                        format!("{service} replaces {} on {node}, so it must start there", container.name());
                    let help = match allowed.iter().eq([node]) {
                        true => format!("`skep status` shows why {node} takes no tasks"),
                        false => format!(
                            "write `node.labels.skep.node == {node}` into its `placement.constraints`"
                        ),
                    };
                    shown.problems.push(advice(message, help));
                }
            }
            shown.problems.extend(self.unnamed_writer(spec, node).filter(|_| allowed.contains(node)));
        }
        found
    }

    /// Somebody has started an old container again.
    fn rivals(&self, spec: Spec<'_>, running: Service<'_>) -> Vec<Finding> {
        let on = runs_on(running, self.swarm);
        let allowed = names(eligible(spec.0, &self.swarm.nodes));
        let nodes = self.engines.keys().filter(|node| on.contains(*node) || allowed.iter().eq([*node]));
        let alive = nodes
            .flat_map(|node| self.named(spec, node).map(move |(it, _)| (node, it)))
            .filter(|(_, it)| it.is_alive());
        let finding = |(node, container): (&NodeName, Container<'_>)| {
            let (name, stack) = (container.name(), typed_word(&self.stack.name));
            advice(
                format!(
                    "{name} runs on {node} beside {}, which has replaced it and has the same files",
                    spec.name()
                ),
                format!(
                    "on {node}, run `docker update --restart no {name} && docker stop {name}`; or keep the containers: `skep stack \
                     switch-back {stack}`"
                ),
            )
        };
        alive.map(finding).collect()
    }

    /// A container has got another name since the import.
    fn unnamed_writer(&self, spec: Spec<'_>, node: &NodeName) -> Option<Finding> {
        let is_named =
            |one: Container<'_>| self.specs().flat_map(replaces::of).any(|it| it.name == one.name());
        let mut others = self.containers(node).filter(|it| it.is_alive() && !is_named(*it));
        others.find_map(|other| {
            let is_alike = Image::read(other.image()).repository() == program(spec);
            let files = files_of(other).intersection(&written(spec)).next().cloned().filter(|_| is_alike)?;
            let name = other.name();
            Some(advice(
                format!("{} would write to {files} beside the container {name} on {node}", spec.name()),
                format!("if it replaces that container, add `{name}` to its label `{}`", replaces::LABEL),
            ))
        })
    }

    /// What the service does not have of a container that runs.
    fn differences(&self, spec: Spec<'_>, node: &NodeName, container: Container<'_>) -> Vec<Finding> {
        let (service, name) = (spec.name(), container.name());
        let (mut found, lost) = (Vec::new(), Vec::from_iter(&files_of(container) - &written(spec)));
        if !lost.is_empty() {
            let message = format!("{service} does not get {} of {name}", list(&lost));
            found.push(advice(message, "if it needs these files, add them to its `volumes`"));
        }
        if self.has_other_image(spec, node, container) {
            let message =
                format!("{service} gets another image than {name} has, and may convert its files for good");
            found.push(advice(
                message,
                "to be able to go back, write the digest of the old image into the file, and update later",
            ));
        }
        found
    }

    fn has_other_image(&self, spec: Spec<'_>, node: &NodeName, container: Container<'_>) -> bool {
        let wanted = Image::read(spec.image());
        let is_wanted = |name: &str| match wanted.exact_digest() {
            Some(digest) => Image::read(name).exact_digest() == Some(digest),
            None => Image::read(name).familiar() == wanted.familiar(),
        };
        let images = self.engines.get(node).into_iter().flat_map(|engine| &engine.images).map(StoredImage);
        let mut own = images.filter(|image| image.id() == container.image_id());
        !own.any(|image| image.names().any(is_wanted) || wanted.exact_digest().as_deref() == Some(image.id()))
    }

    /// The containers that run again once the stack is removed. Adds to that plan what speaks against it.
    pub fn back(&self, shown: &mut StackPlan) -> Switch {
        let mut containers = Vec::new();
        for spec in self.specs() {
            let running = self.swarm.service(spec.name()).map(Service);
            let allowed = names(eligible(running.map_or(spec, Service::spec).0, &self.swarm.nodes));
            let on = &allowed | &running.map(|it| runs_on(it, self.swarm)).unwrap_or_default();
            for replaces::Replaced { name, restart } in replaces::of(spec) {
                match self.only(spec, &on, name) {
                    Ok((node, container)) => {
                        let old = self.old(spec, node, container, restart);
                        if running.is_some_and(|it| self.has_other_image(it.spec(), node, container)) {
                            let message = format!("{name} has another image than {}", spec.name());
                            shown.warnings.push(advice(
                                message,
                                "go on only if the old program can read what the new one has written",
                            ));
                        }
                        containers.push(old);
                    }
                    Err(problem) => shown.problems.push(problem),
                }
            }
        }
        Switch { containers, goes_back: true }
    }

    /// The container with this name, if its node is the only one that may have the newest files.
    fn only<'s>(
        &'s self,
        spec: Spec<'_>,
        on: &'s Nodes,
        name: &str,
    ) -> Result<(&'s NodeName, Container<'s>), Finding> {
        let [node] = Vec::from_iter(on)[..] else {
            let message = format!("{} is not bound to one node, so {name} may have old files", spec.name());
            return Err(advice(message, "give it the constraint of the import again, and deploy it"));
        };
        if !self.engines.contains_key(node) {
            return Err(advice(
                format!("the engine of {node}, which has {name}, does not answer"),
                "see `skep status`",
            ));
        }
        let found = self.containers(node).find(|one| one.name() == name);
        let help = "there is no way back with skep; the stack keeps running";
        found.map(|one| (node, one)).ok_or_else(|| advice(format!("{node} has no container {name}"), help))
    }

    /// The services in the files, and those that only the swarm has.
    pub fn specs(&self) -> impl Iterator<Item = Spec<'_>> {
        let running = of_stack(&self.swarm.services, &self.stack.name).map(|service| Service(service).spec());
        let others = running.filter(|spec| self.stack.services.iter().all(|own| own.name != spec.name()));
        self.stack.services.iter().map(|service| Spec(&service.spec)).chain(others)
    }

    fn containers<'s>(&'s self, node: &NodeName) -> impl Iterator<Item = Container<'s>> + use<'s> {
        let all = self.engines.get(node).into_iter().flat_map(|engine| &engine.containers).map(Container);
        all.filter(|container| container.service().is_none())
    }

    fn named<'s>(
        &'s self,
        spec: Spec<'s>,
        node: &'s NodeName,
    ) -> impl Iterator<Item = (Container<'s>, &'s str)> {
        replaces::of(spec)
            .filter_map(|it| Some((self.containers(node).find(|one| one.name() == it.name)?, it.restart)))
    }

    fn old(&self, spec: Spec<'_>, node: &NodeName, container: Container<'_>, restart: &str) -> OldContainer {
        OldContainer {
            node: node.clone(),
            id: container.id().to_owned(),
            name: container.name().to_owned(),
            restart: (!spec.is_off()).then(|| restart.to_owned()),
            turn: self.turn(spec.name()),
        }
    }

    /// The length of its longest chain of `depends_on`. In a circle, that is the number of services.
    fn turn(&self, name: &str) -> usize {
        let services = &self.stack.services;
        let mut needed = Vec::from_iter(services.iter().filter(|service| service.name == name));
        let is_last = |_: &usize| {
            let keys = BTreeSet::from_iter(needed.iter().flat_map(|it| &it.after).map(|(key, _)| key));
            needed = services.iter().filter(|service| keys.contains(&service.key)).collect();
            needed.is_empty()
        };
        (0..services.len()).find(is_last).unwrap_or(services.len())
    }
}

/// Adds a container to the line of its service.
fn note(shown: &mut StackPlan, service: &str, text: String) {
    let change = Change { key: "replaces the container".to_owned(), before: None, after: Some(text) };
    shown
        .services
        .iter_mut()
        .filter(|line| line.name == service)
        .for_each(|line| line.changes.push(change.clone()));
}

fn files_of(container: Container<'_>) -> BTreeSet<String> {
    let mounts = container.mounts().filter(|mount| mount.is_writable());
    let bound =
        |mount: skep_docker::ContainerMount<'_>| folder_name(mount.source().filter(|_| mount.is_bind())?);
    mounts.filter_map(|mount| mount.volume().map(str::to_owned).or_else(|| bound(mount))).collect()
}

#[cfg(test)]
mod tests;
