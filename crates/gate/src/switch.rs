//! The switch from containers to the services that replace them, and the way back. Both have the same files, so they never
//! run at the same time.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;
use skep_agent::backup::folders::folder_name;
use skep_base::words::typed_word;
use skep_docker::{Container, ContainerMount, Network, Node, Service, Spec, StoredImage};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::compare::Change;
use skep_stack::convert::Stack;
use skep_stack::image::Image;
use skep_stack::placement::eligible;
use skep_stack::plan::{Observed, Options, Planned, StackPlan, advice, of_stack};
use skep_stack::twins::{program, written};
use skep_stack::{pins, replaces};

use super::forecast::{Nodes, names, places, runs_on};

/// The lists of one engine.
#[derive(Debug, Clone, Default)]
pub struct Contents {
    /// All its containers.
    pub containers: Vec<Value>,
    /// All its images.
    pub images: Vec<Value>,
    /// All its networks.
    pub networks: Vec<Value>,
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
            // If the service or its stack is renamed, that is not a switch.
            match replaces::in_the_swarm(spec, self.swarm).next() {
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
                "run `skep up` on your computer while {node} is on; if the containers are gone, remove the label `{}` from the file",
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
                    self.compare(spec, node, container, shown);
                    note(
                        shown,
                        service,
                        format!("{} on {node}, which stops first and is kept", container.name()),
                    );
                    found.push(self.old(spec, node, container, restart));
                } else if container.is_alive() {
                    let message =
                        format!("{service} replaces {} on {node}, so it must start there", container.name());
                    shown.problems.push(advice(message, self.way_to(spec, node, container)));
                }
            }
            shown.problems.extend(self.unnamed_writer(spec, node).filter(|_| allowed.contains(node)));
        }
        found
    }

    /// What lets a service start on the node of its container, and only there.
    fn way_to(&self, spec: Spec<'_>, node: &NodeName, container: Container<'_>) -> String {
        let member = self.swarm.nodes.iter().find(|member| Node(member).name() == node.0);
        let is_elsewhere = |volume: &String| {
            let is_home = |member| pins::place(member, volume).is_some();
            !member.is_some_and(is_home) && self.swarm.nodes.iter().any(is_home)
        };
        match pins::of(spec.0).into_iter().find(is_elsewhere) {
            Some(volume) => format!(
                "another node has the real copy of {volume}. To keep that one, stop {} and take the label `{}` out of the file; \
                 to keep the container's copy, run `skep volume use {} {node}`",
                container.name(),
                replaces::LABEL,
                typed_word(&volume)
            ),
            None if names(eligible(spec.0, &self.swarm.nodes)).iter().eq([node]) => {
                format!("`skep status` shows why {node} takes no tasks")
            }
            None => format!("write `node.labels.skep.node == {node}` into its `placement.constraints`"),
        }
    }

    /// Somebody has started an old container again.
    fn rivals(&self, spec: Spec<'_>, running: Service<'_>) -> Vec<Finding> {
        let on = runs_on(running, self.swarm);
        let allowed = names(eligible(spec.0, &self.swarm.nodes));
        let engines =
            self.engines.iter().filter(|(node, _)| on.contains(*node) || allowed.iter().eq([*node]));
        let rivals = engines.flat_map(|(node, engine)| {
            let running =
                engine.containers.iter().map(Container).filter(|it| it.is_alive() && it.service().is_none());
            replaces::rivals(spec, node, running.map(Container::name))
        });
        rivals.collect()
    }

    /// A container has got another name since the import.
    fn unnamed_writer(&self, spec: Spec<'_>, node: &NodeName) -> Option<Finding> {
        let is_named =
            |one: Container<'_>| self.specs().flat_map(replaces::of).any(|it| it.name == one.name());
        let mut others = self.containers(node).filter(|it| it.is_alive() && !is_named(*it));
        others.find_map(|other| {
            let is_alike = Image::read(other.image()).repository() == program(spec);
            let files =
                other.mounts().filter_map(data_of).find(|files| is_alike && written(spec).contains(files))?;
            let name = other.name();
            Some(advice(
                format!("{} would write to {files} beside the container {name} on {node}", spec.name()),
                format!("if it replaces that container, add `{name}` to its label `{}`", replaces::LABEL),
            ))
        })
    }

    /// Adds what the service does not have of its container.
    fn compare(&self, spec: Spec<'_>, node: &NodeName, container: Container<'_>, shown: &mut StackPlan) {
        let (service, name) = (spec.name(), container.name());
        let is_same = |one: Option<&str>, other: Option<&str>| one.map(Path::new) == other.map(Path::new);
        for mount in container.mounts().filter(|mount| data_of(*mount).is_some()) {
            let source = mount.volume().or(mount.source());
            let files = source.unwrap_or_default();
            match spec.mounts().find(|own| is_same(Some(own.target()), mount.destination())).and_then(|own| own.source()) {
                _ if spec.mounts().any(|own| is_same(own.source(), source)) => {}
                Some(other) => shown.problems.push(advice(
                    format!("{service} would start on {other}, but the files of {name} are in {files}"),
                    format!(
                        "mount {files} again; for a renamed stack, write its first name in `was`. If it does not replace that container, \
                         remove the label `{}`",
                        replaces::LABEL
                    ),
                )),
                None => {
                    let help = "if it needs these files, add them to its `volumes`";
                    shown.warnings.push(advice(format!("{service} does not get {files} of {name}"), help));
                }
            }
        }
        if self.has_other_image(spec, node, container) {
            let message =
                format!("{service} gets another image than {name} has, and may convert its files for good");
            let help =
                "to be able to go back, write the digest of the old image into the file, and update later";
            shown.warnings.push(advice(message, help));
        }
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
    pub fn back(&self, shown: &mut StackPlan) -> Vec<OldContainer> {
        let mut containers = Vec::new();
        for spec in self.specs() {
            shown.problems.extend(other_owner(spec, self.swarm));
            let running = self.swarm.service(spec.name()).map(Service);
            // After a rename of the node, only the files may have its new name.
            let mut places = running
                .map(Service::spec)
                .into_iter()
                .chain([spec])
                .map(|it| names(eligible(it.0, &self.swarm.nodes)));
            let allowed = places.find(|nodes| !nodes.is_empty()).unwrap_or_default();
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
                        shown
                            .problems
                            .extend(self.lost_network(node, container).filter(|_| old.restart.is_some()));
                        containers.push(old);
                    }
                    Err(problem) => shown.problems.push(problem),
                }
            }
        }
        containers
    }

    /// `docker network prune` removes the networks of stopped containers, which then cannot start.
    fn lost_network(&self, node: &NodeName, container: Container<'_>) -> Option<Finding> {
        let all = || self.engines[node].networks.iter().chain(&self.swarm.networks).map(Network);
        // The default bridge gets another ID at each start of the engine.
        let is_there = |name: &str, id: &str| {
            all().any(|it| it.name() == name && (["", it.id()].contains(&id) || name == "bridge"))
        };
        let (network, _) = container.networks().find(|(name, id)| !is_there(name, id))?;
        Some(advice(
            format!("{} cannot start, because its network {network} is gone from {node}", container.name()),
            self.back_by_hand(node),
        ))
    }

    fn back_by_hand(&self, node: &NodeName) -> String {
        format!(
            "to go back anyway, run `skep stack rm {0}`, take {0} out of `stacks`, and create the containers again on {node}, as \
             with `docker compose up -d --force-recreate`; another node would start them without their data",
            typed_word(&self.stack.name)
        )
    }

    /// The container with this name, if its node is the only one that may have the newest files.
    fn only<'s>(
        &'s self,
        spec: Spec<'_>,
        on: &'s Nodes,
        name: &str,
    ) -> Result<(&'s NodeName, Container<'s>), Finding> {
        if on.is_empty() {
            let help =
                "if its node has a new name, write that into `node.labels.skep.node` in its compose file";
            return Err(advice(
                format!("no node meets the constraints of {}, so skep cannot find {name}", spec.name()),
                help,
            ));
        }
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
        let help = format!("it was removed, or the service has moved; {}", self.back_by_hand(node));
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

/// The containers of a service must stay stopped if another stack has replaced them too.
pub fn other_owner(spec: Spec<'_>, swarm: &Observed) -> Option<Finding> {
    let mut all = replaces::in_the_swarm(spec, swarm).map(|it| Service(it).spec());
    let other = all.find(|other| other.labels().stack() != spec.labels().stack())?;
    Some(advice(
        format!("{} has the files of the containers of {}", other.name(), spec.name()),
        "remove one of the two stacks with `skep stack rm STACK`, and switch the other one back",
    ))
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

/// The volume or folder of a mount, if the container may write data to it.
fn data_of(mount: ContainerMount<'_>) -> Option<String> {
    let folder = || folder_name(mount.source().filter(|_| mount.is_bind())?);
    mount.volume().map(str::to_owned).or_else(folder).filter(|_| mount.is_writable())
}

#[cfg(test)]
mod tests;
