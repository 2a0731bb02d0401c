//! Volumes of which several nodes have a copy, although their service has one task.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde_json::Value;
use skep_base::words::{rough_time, typed_word};
use skep_docker::{Node, Service, Task};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::volume_backups::contents;
use skep_stack::local_files::data_of;
use skep_stack::pins;
use skep_stack::plan::Observed;
use skep_stack::tasks::node_name;

/// What a node has at the path of a volume or folder.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Measure {
    /// The size of its files. None if the node has only looked for the first one.
    pub bytes: Option<u64>,
    /// The number of its files.
    pub files: u64,
    /// When the newest one was changed, in seconds since 1970.
    pub changed: u64,
    /// Whether it is on a file server.
    pub is_remote: bool,
}

/// Measures by node and by the name of the volume or folder. A path that does not exist has none.
pub type Measures = BTreeMap<(NodeName, String), Measure>;

/// Whether a volume should exist only once: a service with one task uses it, and none that is meant for several nodes.
pub fn is_unique<'s>(volume: &str, specs: impl Iterator<Item = &'s Value>) -> bool {
    let users: Vec<_> = specs.filter(|spec| data_of(spec).any(|own| own == volume)).collect();
    let is_spread = |spec: &&Value| {
        let spec = skep_docker::Spec(spec);
        spec.is_global() || (spec.replicas() > Some(1) && !pins::of(spec.0).contains(volume))
    };
    !volume.contains("{{")
        && users.iter().any(|spec| {
            pins::is_single(skep_docker::Spec(spec)) && !pins::runs_anywhere(skep_docker::Spec(spec))
        })
        && !users.iter().any(is_spread)
}

/// The nodes on which a task of a service with this volume runs.
pub(super) fn used_on(volume: &str, swarm: &Observed) -> Vec<NodeName> {
    let uses = |service: &&Value| {
        let spec = Service(service).spec().0;
        !pins::runs_anywhere(skep_docker::Spec(spec)) && data_of(spec).any(|own| own == volume)
    };
    let tasks = || {
        swarm
            .services
            .iter()
            .filter(uses)
            .flat_map(|service| swarm.tasks_of(service))
            .filter(|task| swarm.runs(task))
    };
    let members = swarm.nodes.iter().filter(|member| tasks().any(|task| Task(task).is_on(Node(member))));
    members.map(|member| node_name(member).into()).collect()
}

/// The warning about a volume that these nodes have. None unless two of the copies have files or are in use.
pub fn warning(
    volume: &str,
    nodes: &[NodeName],
    swarm: &Observed,
    measures: &Measures,
    now: u64,
) -> Option<Finding> {
    let (used, measure) =
        (used_on(volume, swarm), |node: &NodeName| measures.get(&(node.clone(), volume.to_owned())));
    let labelled: Vec<_> =
        swarm.nodes.iter().filter(|member| pins::place(member, volume).is_some()).collect();
    let real = labelled.first().map(|member| NodeName::from(node_name(member)));
    let counts = |node: &&NodeName| {
        used.contains(node) || real.as_ref() == Some(node) || measure(node).is_none_or(|own| own.files > 0)
    };
    let described = |node: &NodeName| {
        let size = measure(node).and_then(|own| Some(contents(own.bytes?, own.files)));
        let age = measure(node)
            .filter(|own| own.files > 0)
            .map(|own| format!("changed {} ago", rough_time(now.saturating_sub(own.changed))));
        let marks = [(real.as_ref() == Some(node), "the real one"), (used.contains(node), "in use")];
        let facts: Vec<_> = size
            .into_iter()
            .chain(age)
            .chain(marks.iter().filter(|(holds, _)| *holds).map(|(_, mark)| (*mark).to_owned()))
            .collect();
        if facts.is_empty() { format!("on {node}") } else { format!("on {node} ({})", facts.join(", ")) }
    };
    let copies: Vec<_> = nodes.iter().filter(counts).map(described).collect();
    let mut likely = Vec::from_iter(nodes.iter().filter(counts));
    likely.sort_by_key(|node| (!used.contains(node), Reverse(measure(node).map(|own| own.changed))));
    let word = typed_word(volume);
    let help = match real.as_ref().filter(|real| used.iter().all(|node| node == *real)) {
        Some(real) => {
            format!("`skep volume use {word} {real}` takes the other one out of use, and keeps its files")
        }
        None => format!("{}; the files of the other one are kept", how_to_choose(volume, likely)),
    };
    // Several labels are a move, or nodes with data of their own.
    (copies.len() > 1 && labelled.len() < 2).then(|| {
        Finding::warning(format!("{volume} has {} copies: {}", copies.len(), copies.join("; "))).remedy(help)
    })
}

/// The commands that choose one of several copies.
pub(super) fn how_to_choose<'n>(volume: &str, nodes: impl IntoIterator<Item = &'n NodeName>) -> String {
    let commands = nodes.into_iter().map(|node| format!("`skep volume use {} {node}`", typed_word(volume)));
    format!("choose the one with your data: {}", Vec::from_iter(commands).join(" or "))
}
