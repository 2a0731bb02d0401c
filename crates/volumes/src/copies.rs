//! Volumes of which several nodes have a copy, although their service has one task.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use skep_base::words::{rough_time, typed_word};
use skep_docker::{Spec, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::local_files::uses;
use skep_plan::cluster::volume_backups::contents;
use skep_stack::local_files::{self};
use skep_stack::pins;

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
pub fn is_unique<'s>(volume: &str, specs: impl Iterator<Item = &'s Spec>) -> bool {
    let users: Vec<_> = specs.filter(|spec| uses(spec, volume)).collect();
    let is_spread =
        |spec: &Spec| spec.is_global() || (spec.replicas() > Some(1) && !pins::of(spec).contains(volume));
    let is_template = volume.contains("{{");
    !is_template && users.iter().any(|spec| pins::needs_its_files(spec)) && !users.into_iter().any(is_spread)
}

/// The nodes on which a service runs that needs this volume.
pub(super) fn used_on(volume: &str, swarm: &SwarmSnapshot) -> Vec<NodeName> {
    let members = local_files::used_on(volume, swarm, |spec| !pins::runs_anywhere(spec));
    members.into_iter().map(|member| member.name().into()).collect()
}

/// The warning about a volume that these nodes have. None unless two of the copies have files or are in use.
pub fn warning(
    volume: &str,
    nodes: &[NodeName],
    swarm: &SwarmSnapshot,
    measures: &Measures,
    now: u64,
) -> Option<Finding> {
    let (used, measure) =
        (used_on(volume, swarm), |node: &NodeName| measures.get(&(node.clone(), volume.to_owned())));
    let labelled: Vec<_> =
        swarm.members.iter().filter(|member| pins::place(member, volume).is_some()).collect();
    let real = labelled.first().map(|member| NodeName::from(member.name()));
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
    let others = if copies.len() > 2 { "the other ones" } else { "the other one" };
    let help = match real.as_ref().filter(|real| used.iter().all(|node| node == *real)) {
        Some(real) if labelled.iter().all(|member| member.is_down()) => {
            format!("leave them as they are while {real} is down; `skep status` names the way")
        }
        Some(real) => {
            format!("`skep volume use {word} {real}` takes {others} out of use, and keeps the files")
        }
        None => format!("{}; the files of {others} are kept", how_to_choose(volume, likely)),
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
