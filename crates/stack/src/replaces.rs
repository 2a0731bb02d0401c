//! The label that names the containers whose place a service takes. It is in the compose file, so a run that was killed
//! needs no notes to go on or to go back.

use std::collections::BTreeSet;

use serde_json::Value;
use skep_base::words::typed_word;
use skep_docker::{Node, Service, Spec, Task};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;

use crate::placement::eligible;
use crate::plan::{Observed, advice};

/// Its value is such as `blog-db-1=unless-stopped,blog-db-2=on-failure:3`.
pub const LABEL: &str = "skep.replaces";

/// A container in the label.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Replaced<'a> {
    /// Its name.
    pub name: &'a str,
    /// The restart policy that it gets back.
    pub restart: &'a str,
}

/// The containers that a service replaces.
pub fn of(spec: Spec<'_>) -> impl Iterator<Item = Replaced<'_>> {
    let items = spec.labels().get(LABEL).unwrap_or_default().split(',');
    let pairs = items.map(|item| item.split_once('=').unwrap_or((item, "no")));
    pairs
        .map(|(name, restart)| Replaced { name: name.trim(), restart: restart.trim() })
        .filter(|it| !it.name.is_empty())
}

/// Whether both name one container. It is the same one if they are bound to the same node.
pub fn overlap(one: Spec<'_>, other: Spec<'_>) -> bool {
    of(one).any(|own| of(other).any(|it| it.name == own.name))
}

/// The services of the swarm that have replaced the same containers, under any name.
pub fn in_the_swarm<'s>(spec: Spec<'s>, swarm: &'s Observed) -> impl Iterator<Item = &'s Value> {
    swarm.services.iter().filter(move |service| {
        let other = Service(service).spec();
        let is_shared = |node| eligible(other.0, &swarm.nodes).contains(&node);
        other.name() == spec.name()
            || (overlap(spec, other) && eligible(spec.0, &swarm.nodes).into_iter().any(is_shared))
    })
}

/// The value of the label.
pub fn label<'a>(containers: impl Iterator<Item = Replaced<'a>>) -> String {
    Vec::from_iter(containers.map(|Replaced { name, restart }| format!("{name}={restart}"))).join(",")
}

/// Each service that has replaced containers, with the nodes that have a task of it.
pub fn in_place(swarm: &Observed) -> impl Iterator<Item = (Spec<'_>, BTreeSet<NodeName>)> {
    let replacing = swarm.services.iter().filter(|service| of(Service(service).spec()).next().is_some());
    replacing.map(|service| {
        let tasks = swarm.tasks_of(service).filter(|task| Task(task).should_run());
        let nodes = tasks.filter_map(|task| swarm.node_of(task)).map(|node| Node(node).name().into());
        (Service(service).spec(), nodes.collect())
    })
}

/// The old containers of a service that somebody has started again. `running` has the names of those on its node.
pub fn rivals<'n>(spec: Spec<'_>, node: &NodeName, running: impl Iterator<Item = &'n str>) -> Vec<Finding> {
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
