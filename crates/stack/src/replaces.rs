//! The label that names the containers whose place a service takes. It is in the compose file, so a run that was killed
//! needs no notes to go on or to go back.

use std::collections::BTreeSet;

use skep_base::words::typed_word;
use skep_docker::{Service, Spec, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;

use crate::plan::advice;

/// Its value is such as `blog-db-1=unless-stopped,blog-db-2=on-failure:3`.
pub const LABEL: &str = "skep.replaces";

/// Stands in the place of a restart policy, for a container that did not run beside one of its service that did.
pub const STOPPED: &str = "stopped";

/// A container in the label.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Replaced<'a> {
    /// Its name.
    pub name: &'a str,
    /// The restart policy that it gets back.
    pub restart: &'a str,
}

/// The containers that a service replaces.
pub fn of(spec: &Spec) -> impl Iterator<Item = Replaced<'_>> {
    let items = spec.labels().get(LABEL).unwrap_or_default().split(',');
    let pairs = items.map(|item| item.split_once('=').unwrap_or((item, "no")));
    pairs
        .map(|(name, restart)| Replaced { name: name.trim(), restart: restart.trim() })
        .filter(|it| !it.name.is_empty())
}

/// Whether both name one container. It is the same one if they are bound to the same node.
pub fn overlap(one: &Spec, other: &Spec) -> bool {
    of(one).any(|own| of(other).any(|it| it.name == own.name))
}

/// The services of the swarm that have replaced the same containers, under any name.
pub fn in_the_swarm<'s>(spec: &'s Spec, swarm: &'s SwarmSnapshot) -> impl Iterator<Item = &'s Service> {
    swarm.services.iter().filter(move |service| {
        let other = service.spec();
        let is_shared = |node| eligible(other, &swarm.members).contains(&node);
        other.name() == spec.name()
            || (overlap(spec, other) && eligible(spec, &swarm.members).into_iter().any(is_shared))
    })
}

/// The value of the label.
pub fn label<'a>(containers: impl Iterator<Item = Replaced<'a>>) -> String {
    Vec::from_iter(containers.map(|Replaced { name, restart }| format!("{name}={restart}"))).join(",")
}

/// Each service that has replaced containers, with the nodes that have a task of it.
pub fn in_place(swarm: &SwarmSnapshot) -> impl Iterator<Item = (&Spec, BTreeSet<NodeName>)> {
    let replacing = swarm.services.iter().filter(|service| of(service.spec()).next().is_some());
    replacing.map(|service| {
        let nodes = swarm.occupied_by(service).into_iter().map(|member| member.name().into());
        (service.spec(), nodes.collect())
    })
}

/// The old containers of a service that somebody has started again. `running` has the names of those on its node.
pub fn rivals<'n>(spec: &Spec, node: &NodeName, running: impl Iterator<Item = &'n str>) -> Vec<Finding> {
    let stack = typed_word(spec.labels().stack().unwrap_or("STACK"));
    let finding = |name| {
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
    running.filter(|name| of(spec).any(|old| old.name == *name)).map(finding).collect()
}
