//! The lines of `skep volume ls`.

use std::collections::BTreeSet;
use std::path::Path;

use serde::Serialize;
use skep_agent::backup::folders::{is_folder, rule_for};
use skep_agent::backup::volume::{Volume, VolumeKind};
use skep_agent::backup::{Entry, Presence, Snapshot, unreadable};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::volume_labels::Place;
use skep_stack::pins;

use super::copies::{is_unique, warning};
use super::standby::{Prospect, Standby};
use super::{Catalog, Repositories, Whereabouts};

/// A volume of one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Row {
    /// The node.
    pub node: NodeName,
    /// The volume, or `shares/NAME`.
    pub volume: String,
    /// What this copy is.
    pub state: RowState,
    /// The services and projects that use it.
    pub services: Vec<String>,
    /// Its size, or else that of its backup.
    pub bytes: Option<u64>,
    /// Its newest good backup.
    pub backup: Option<Snapshot>,
    /// Whether the inventory excludes it from backups.
    pub is_skipped: bool,
    /// Why its last backup has failed.
    pub failure: Option<String>,
    /// The command that finishes an interrupted move or restore.
    pub unfinished: Option<String>,
    /// For an old copy: the nodes with the current one.
    pub current_on: Vec<NodeName>,
    /// For a volume with the option `bind`: its folder, which has a row of its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binds: Option<String>,
    /// For a volume with `every` that a service follows: who can take it over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<Prospect>,
}

/// What a copy of a volume is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RowState {
    /// It has the data that count.
    Current,
    /// Its services use the copy of another node.
    OldCopy,
    /// A restore has made it, for data that are not in use.
    SetAside,
    /// It has no name, and goes with its container.
    Anonymous,
    /// Its files are on a server, or a plugin has them.
    Elsewhere,
    /// Its node does not answer.
    NodeOff,
    /// An earlier machine had it, and it is not restored yet.
    Awaited,
    /// Only its backups are left.
    Removed,
    /// A service needs it, and only its backups are left.
    Lost,
    /// Its disk is not mounted.
    DiskAway,
}

/// All volumes, by node and name. A volume that has moved is not listed on its earlier node.
pub fn rows(catalog: &Catalog) -> Vec<Row> {
    let present = catalog.volumes.iter().flat_map(|(node, all)| all.iter().map(move |one| (node, one)));
    let mut rows: Vec<_> = present.map(|(node, volume)| present_row(catalog, node, volume)).collect();
    for (node, state) in &catalog.states {
        for (volume, entry) in
            state.volumes.iter().filter(|(volume, _)| catalog.volume(node, volume).is_none())
        {
            rows.extend(absent(catalog, node, volume, entry).map(|state| row(catalog, node, volume, state)));
        }
    }
    // Nothing is left of a removed volume whose backups are gone.
    rows.retain(|row| row.state != RowState::Removed || !has_lost_its_backup(catalog, row));
    for standby in Standby::all(catalog) {
        for row in rows.iter_mut().filter(|row| {
            row.state == RowState::Current
                && standby.volumes.contains(&row.volume)
                && catalog.is_copied(&row.volume)
        }) {
            row.standby = Some(standby.prospect());
        }
    }
    rows.sort_by(|one, other| (&one.node, &one.volume).cmp(&(&other.node, &other.volume)));
    rows
}

fn has_lost_its_backup(catalog: &Catalog, row: &Row) -> bool {
    let noted = catalog.entry(&row.node, &row.volume).and_then(|entry| entry.backup.as_ref());
    noted.is_some_and(|last| catalog.has_vanished(&row.node, last))
}

/// What the state of a node says about a volume that it does not have, or that skep cannot see. None if that is history.
fn absent(catalog: &Catalog, node: &NodeName, volume: &str, entry: &Entry) -> Option<RowState> {
    let is_newest = catalog.newest_backup(volume).is_some_and(|(of, _)| of == node);
    let is_home = catalog.home(volume).map_or(is_newest, |home| home == *node);
    let is_gone = entry.presence == Presence::Gone || catalog.former.contains(node);
    Some(match catalog.whereabouts(volume) {
        Whereabouts::Away(own, Some(_)) if own == *node => RowState::DiskAway,
        _ if entry.presence == Presence::Awaited && !is_gone && catalog.volumes.contains_key(node) => {
            RowState::Awaited
        }
        Whereabouts::InBackups if is_home && (catalog.is_followed(volume) || entry.failure.is_some()) => {
            RowState::Lost
        }
        _ if is_gone && (!is_newest || !catalog.nodes_with(volume).is_empty()) => return None,
        Whereabouts::OnItsNode(_)
            if catalog.volumes.contains_key(node) && !is_home && catalog.is_single(volume) =>
        {
            return None;
        }
        _ if is_gone || catalog.volumes.contains_key(node) => RowState::Removed,
        _ if catalog.valid_on(volume).iter().any(|valid| valid != node) => RowState::OldCopy,
        _ => RowState::NodeOff,
    })
}

/// The warnings about volumes that services wait for.
pub fn missed(catalog: &Catalog) -> Vec<Finding> {
    let followed: BTreeSet<_> = catalog.swarm.specs().flat_map(pins::of).collect();
    followed.iter().filter_map(|volume| catalog.missed(volume)).collect()
}

/// The warnings about chosen folders of which nothing is in a backup. If no service binds such a folder, it has no row.
pub fn folders_without_backup(catalog: &Catalog) -> Vec<Finding> {
    if catalog.repositories != Repositories::Read {
        return Vec::new();
    }
    let rows = rows(catalog);
    let is_shown = |folder: &String| {
        let mut below = rows.iter().filter(|row| Path::new(&row.volume).starts_with(folder));
        below.any(|row| row.volume == *folder || row.backup.is_some())
    };
    let warning = |folder| {
        Finding::warning(format!("no node has a backup of the chosen folder {folder}"))
            .remedy("run `skep volume backup`")
    };
    let chosen = catalog.rules.keys().filter(|name| is_folder(name) && catalog.is_copied(name));
    chosen.filter(|folder| !is_shown(folder)).map(warning).collect()
}

/// The warnings about volumes that have several copies.
pub fn doubled(catalog: &Catalog) -> Vec<Finding> {
    let names: BTreeSet<_> =
        catalog.volumes.values().flatten().filter(|one| one.kind.is_movable()).map(|one| &one.name).collect();
    let unique =
        names.into_iter().filter(|name| is_unique(name, catalog.swarm.specs()) && !catalog.is_cache(name));
    let unique = unique.filter(|name| !is_folder(name) || catalog.is_copied(name));
    unique
        .filter_map(|name| {
            warning(name, &catalog.copies(name), &catalog.swarm, &catalog.measures, catalog.now)
        })
        .collect()
}

fn present_row(catalog: &Catalog, node: &NodeName, volume: &Volume) -> Row {
    let is_own = !is_unique(&volume.name, catalog.swarm.specs()) && volume.alive().next().is_some();
    let is_current = is_own || catalog.current(&volume.name).contains(node);
    let state = match volume.kind {
        VolumeKind::Anonymous => RowState::Anonymous,
        VolumeKind::Elsewhere => RowState::Elsewhere,
        VolumeKind::SetAside => RowState::SetAside,
        _ if catalog.is_awaited(node, &volume.name) => RowState::Awaited,
        _ if is_current => RowState::Current,
        _ => RowState::OldCopy,
    };
    row(catalog, node, &volume.name, state)
}

pub(super) fn row(catalog: &Catalog, node: &NodeName, volume: &str, state: RowState) -> Row {
    let entry = catalog.entry(node, volume).cloned().unwrap_or_default();
    let is_copied_since = |ran| entry.backup.as_ref().is_some_and(|last| last.time > ran);
    let of_run = catalog.states.get(node).filter(|it| state == RowState::Current && !is_copied_since(it.ran));
    let incomplete = unreadable::in_entry(&entry).map(|files| format!("it lacks the unreadable {files}"));
    let failure = entry.failure.or_else(|| of_run?.failure.clone());
    let place = catalog.member(node).and_then(|member| catalog.place(member, volume));
    Row {
        node: node.clone(),
        volume: volume.to_owned(),
        state,
        services: catalog.users(node, volume),
        bytes: catalog.size(node, volume).or(entry.backup.as_ref().map(|last| last.bytes)),
        backup: entry.backup.filter(|last| !catalog.has_vanished(node, last)),
        is_skipped: entry.presence == Presence::Skipped
            || rule_for(&catalog.rules, volume).is_some_and(|rule| !rule.is_copied()),
        binds: catalog.volume(node, volume).and_then(|own| own.binds.clone()),
        standby: None,
        failure: incomplete.or(failure.map(|fault| fault.cause)),
        unfinished: place.and_then(|place: Place| place.unfinished(volume)),
        current_on: if state == RowState::OldCopy { catalog.current(volume) } else { Vec::new() },
    }
}
