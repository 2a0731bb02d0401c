//! Plans backups by hand.

use std::collections::BTreeSet;

use skep_agent::backup::volume::VolumeKind;
use skep_agent::backup::{Entry, Presence, Purpose, Unrepairable};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{PhaseName, Plan};
use skep_stack::pins;

use super::{Catalog, Whereabouts, step};

/// Copies these volumes on each of the nodes that has them, or all volumes. With `check`, the weekly test follows.
pub fn plan(catalog: &Catalog, nodes: &[NodeName], names: &[String], purpose: Purpose, check: bool) -> Plan {
    let has = |node: &NodeName, name: &str| {
        let is_copied = |kind| {
            matches!(kind, VolumeKind::Local | VolumeKind::Share)
                || (kind == VolumeKind::Folder && catalog.is_copied(name))
        };
        let is_missed = |entry: &Entry| entry.presence == Presence::Awaited || entry.failure.is_some();
        let is_awaited = catalog.entry(node, name).is_some_and(is_missed);
        catalog.volume(node, name).is_some_and(|volume| is_copied(volume.kind)) || is_awaited
    };
    let unknown = names.iter().filter(|name| !nodes.iter().any(|node| has(node, name)));
    let refuse = |name: &String| match catalog.volumes.keys().find(|node| has(node, name)) {
        Some(node) => outside_the_limit(name, node),
        None => refusal(catalog, name),
    };
    let refusals: Vec<_> = unknown.map(refuse).collect();
    if !refusals.is_empty() {
        return Plan::refused(refusals);
    }
    let followed: BTreeSet<_> =
        if names.is_empty() { catalog.swarm.specs().flat_map(pins::of).collect() } else { BTreeSet::new() };
    let is_lost = |volume: &&String| {
        let is_here =
            matches!(catalog.whereabouts(volume), Whereabouts::OnItsNode(_) | Whereabouts::OnOtherNode(_));
        !is_here
            && catalog.is_copied(volume)
            && catalog.home(volume).is_some_and(|home| nodes.contains(&home))
    };
    let lost = followed.iter().filter(is_lost).filter_map(|volume| catalog.missed(volume));
    let (mut steps, mut problems) = (Vec::new(), Vec::from_iter(lost));
    for node in nodes {
        let volumes: Vec<_> = names.iter().filter(|name| has(node, name)).cloned().collect();
        match catalog.check_ready(node) {
            _ if volumes.is_empty() && !names.is_empty() => {}
            Err(problem) => problems.push(problem),
            Ok(()) => {
                steps.push(step(node, BackupAction::Copy { volumes, purpose }));
                steps.extend(check.then(|| step(node, BackupAction::Check)));
            }
        }
    }
    Plan { problems, ..Plan::of(PhaseName::Backup, steps) }
}

fn outside_the_limit(name: &str, node: &NodeName) -> Finding {
    let message = format!("{name} is on {node}, which `--limit` leaves out");
    Finding::of(node, message, format!("add {node} to `--limit`"))
}

fn refusal(catalog: &Catalog, name: &str) -> Finding {
    match catalog
        .nodes_with(name)
        .first()
        .and_then(|node| catalog.volume(node, name))
        .map(|volume| volume.kind)
    {
        Some(VolumeKind::Folder) => Finding::new(
            &[],
            format!("the inventory does not choose the folder {name} for backups"),
            format!("write `{name}: freeze` under `backup.volumes`, and run `skep up`"),
        ),
        Some(VolumeKind::Elsewhere) => Finding::new(
            &[],
            format!("the files of {name} are not in the engine's folder: it has a plugin or mount options"),
            "a share of a node is copied there, as `shares/NAME`; a NAS needs a backup of its own",
        ),
        _ => match catalog.copies(name).iter().find(|node| !catalog.volumes.contains_key(node)) {
            Some(node) => Finding::of(
                node,
                format!("{name} is on {node}, which skep cannot read"),
                "look at `skep status`",
            ),
            None => catalog.missed(name).unwrap_or_else(|| {
                catalog.unknown(name, format!("no node that answers has a named local volume {name}"))
            }),
        },
    }
}

/// Repairs the repositories of these nodes.
pub fn repair(catalog: &Catalog, nodes: &[NodeName], unrepairable: Unrepairable) -> Plan {
    let (mut steps, mut problems) = (Vec::new(), Vec::new());
    for node in nodes {
        match catalog.check_ready(node) {
            Ok(()) => steps.push(step(node, BackupAction::Repair { unrepairable })),
            Err(problem) => problems.push(problem),
        }
    }
    Plan { problems, ..Plan::of(PhaseName::Backup, steps) }
}
