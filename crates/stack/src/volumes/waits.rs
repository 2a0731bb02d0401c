//! What the user can do about a service that waits for its data.

use serde_json::Value;

use crate::backup::folders::rule_for;
use crate::cluster::volume_labels::Place;
use crate::docker::{Node, Service};
use crate::inventory::model::Inventory;
use crate::stack::pins;
use crate::stack::placement::eligible;
use crate::stack::plan::Observed;
use crate::words::typed_word;

/// Whether the inventory wants backups of a volume.
pub fn may_have_backup(inventory: &Inventory, volume: &str) -> bool {
    inventory
        .backup
        .as_ref()
        .is_some_and(|backup| rule_for(&backup.volumes, volume).is_none_or(|rule| rule.is_copied()))
}

/// Why a service waits, and what helps. None unless it waits for a volume. `has_backup` says whether a node has a
/// backup of a volume, or may have one.
pub fn help_for_waiting(
    service: &Value,
    swarm: &Observed,
    has_backup: impl Fn(&str, &str) -> bool,
) -> Option<(String, String)> {
    let spec = Service(service).spec().0;
    let volumes = Vec::from_iter(pins::of(spec));
    let fitting = eligible(&pins::untied(spec), &swarm.nodes);
    let free = fitting.iter().copied().map(Node).find(|node| node.takes_tasks());
    let other = free.map_or("NODE", Node::name);
    volumes.iter().find_map(|volume| {
        let word = typed_word(volume);
        let labelled =
            swarm.nodes.iter().filter_map(|member| Some((Node(member), pins::place(member, volume)?)));
        let holder = labelled.min_by_key(|(node, place)| (*place != Place::Here, !node.takes_tasks()));
        let start_on = |of: &str, on: &str| match has_backup(of, volume) {
            true => format!("`skep volume restore {word} --on {on}` starts it from its newest backup"),
            false => format!(
                "it has no backup, so `skep volume use {word} {on} --empty` starts it without its data"
            ),
        };
        Some(match holder {
            None => (
                format!("it waits for {volume}, whose node has left the swarm"),
                format!(
                    "if that node is lost, {}; if it has joined again, name it: `skep volume use {word} NODE`",
                    start_on("", other)
                ),
            ),
            Some((node, _)) if node.is_down() => (
                format!("it waits for {}, which is down and has {volume}", node.name()),
                format!("switch {} on; if it is lost, {}", node.name(), start_on(node.name(), other)),
            ),
            Some((node, Place::Lost)) => (
                format!("it waits for {volume}, which the new machine of {} does not have", node.name()),
                start_on(node.name(), node.name()),
            ),
            Some((node, Place::Here)) if !node.takes_tasks() => (
                format!("it waits for {}, which has {volume} and takes no tasks", node.name()),
                format!("run `skep node activate {}`, or `skep volume move {word} {other}`", node.name()),
            ),
            Some((node, Place::Here)) if free.is_some() && !fitting.contains(&node.0) => (
                format!("it waits for {volume}, which is on {}, but a device or a constraint needs {other}", node.name()),
                format!("run `skep volume move {word} {other}`"),
            ),
            Some(_) => return None,
        })
    })
}
