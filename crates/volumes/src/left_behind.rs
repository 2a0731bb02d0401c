//! Names the volumes that stay on a node which is drained, removed, replaced or switched off.

use std::collections::BTreeSet;

use skep_agent::backup::folders::{is_folder, labelled_volume};
use skep_agent::backup::volume::SHARE;
use skep_docker::{Member, Service};
use skep_inventory::model::NodeName;
use skep_plan::cluster::placement::eligible;
use skep_plan::cluster::volume_backups::age;
use skep_plan::cluster::{DataRisk, Finding};
use skep_stack::pins;

use super::failing::flaw;
use super::listing::{Row, RowState, row, rows};
use super::out_of_reach::MissingHolder;
use super::{Catalog, Whereabouts};

/// What happens to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    /// Its tasks move to other nodes.
    Drain,
    /// It leaves the swarm.
    Removal,
    /// Another machine takes its place, and gets its volumes.
    Replacement,
    /// All nodes are switched off.
    Shutdown,
}

impl Departure {
    /// Whether the machine does not come back.
    pub fn is_for_good(self) -> bool {
        matches!(self, Self::Removal | Self::Replacement)
    }
}

/// One warning for each of these nodes that has volumes.
pub fn warnings(catalog: &Catalog, nodes: &[NodeName], departure: Departure) -> Vec<Finding> {
    let mut rows = rows(catalog);
    rows.retain(|row| matches!(row.state, RowState::Current | RowState::NodeOff | RowState::Awaited));
    // A drain names the services that wait for their folders.
    let is_for_good = departure.is_for_good();
    rows.retain(|row| {
        !is_folder(&row.volume)
            || catalog.is_copied(&row.volume)
            || (is_for_good && catalog.layout.stays_behind(&row.volume))
    });
    for node in nodes.iter().filter(|node| is_for_good && !catalog.volumes.contains_key(node)) {
        let unlisted = |volume: &String| rows.iter().all(|row| (&row.node, &row.volume) != (node, volume));
        let more = Vec::from_iter(last_used(catalog, node).into_iter().filter(unlisted));
        rows.extend(more.iter().map(|volume| row(catalog, node, volume, RowState::NodeOff)));
    }
    // A drained node still serves its shares.
    rows.retain(|row| departure != Departure::Drain || !row.volume.starts_with(SHARE));
    rows.retain(|row| departure != Departure::Drain || !catalog.is_unbound(&row.volume));
    let is_free = |other: &&NodeName| {
        !nodes.contains(other)
            && catalog.failing(other).is_none()
            && catalog.member(other).is_some_and(Member::takes_tasks)
    };
    let other = |volume: &str| {
        let users = catalog.services(volume).into_iter().map(|service| pins::unpinned(service.spec()));
        let places = Vec::from_iter(users.map(|spec| eligible(&spec, &catalog.swarm.members)));
        let fits = |node: &&NodeName| {
            catalog.member(node).is_some_and(|it| places.iter().all(|all| all.contains(&it)))
        };
        catalog.volumes.keys().filter(is_free).find(fits).map_or("NODE", |other| &other.0)
    };
    let warning = |node: &NodeName| {
        let own: Vec<_> = rows.iter().filter(|row| row.node == *node).collect();
        let first = own.iter().min_by_key(|row| {
            (
                row.volume.starts_with(SHARE) || catalog.is_unbound(&row.volume),
                is_folder(&row.volume) && !catalog.is_copied(&row.volume),
                row.state == RowState::NodeOff && row.backup.is_none(),
            )
        })?;
        let described: Vec<_> = own.iter().map(|row| described(catalog, row)).collect();
        let place = if departure == Departure::Replacement { "the old machine of " } else { "" };
        let message = format!("these volumes stay on {place}{node}: {}", described.join(", "));
        let (on, is_off) = (other(&first.volume), !catalog.volumes.contains_key(node));
        let followed = || {
            own.iter().map(|row| &row.volume).filter(|it| catalog.is_followed(it) && catalog.is_copied(it))
        };
        let is_plain = |volume: &String| {
            other(volume) == on && catalog.without(volume, Some(node)) == Whereabouts::InBackups
        };
        let help = if let Some(help) = catalog.help_while_it_runs(node)
            && departure != Departure::Replacement
        {
            help
        } else if own.iter().any(|row| leaving_holder(catalog, row).is_some()) {
            format!(
                "to keep them, stop here and switch {node} on; otherwise `skep status` then names what is left"
            )
        } else if departure == Departure::Removal && is_off && !followed().all(is_plain) {
            let ways = followed().map(|volume| catalog.way_back(volume, Some(node), other(volume)));
            Vec::from_iter(ways).join("; ")
        } else {
            help(catalog, first, on, departure)
        };
        Some(Finding::warning_of(node, message, help).risking(DataRisk::StayBehind))
    };
    nodes.iter().filter_map(warning).collect()
}

/// What the swarm knows of the files on a node that is off: its labels, and what its last tasks have written to.
fn last_used(catalog: &Catalog, node: &NodeName) -> BTreeSet<String> {
    let Some(member) = catalog.member(node) else { return BTreeSet::new() };
    let was_there = |service: &&Service| catalog.swarm.tasks_of(service).any(|task| task.is_on(member));
    let specs = catalog.swarm.services.iter().filter(was_there).map(|service| service.spec());
    let written = specs.flat_map(|spec| catalog.layout.local_data(spec));
    let written = written.filter(|name| catalog.labelled(name).is_empty());
    written.chain(member.labels().pairs().filter_map(|(key, _)| labelled_volume(key))).collect()
}

fn described(catalog: &Catalog, row: &Row) -> String {
    if let Some(holder) = leaving_holder(catalog, row) {
        return format!("{} ({} {} too)", row.volume, holder.node, holder.keeps(&row.volume));
    }
    let backup = match &row.backup {
        Some(last) if catalog.is_unconfirmed(&row.node, last) => {
            format!("backup {}, but the target cannot be read", age(last, catalog.now))
        }
        Some(last) => format!("backup {}", age(last, catalog.now)),
        None if may_have_backup(catalog, row) => "backup unknown: the target cannot be read".to_owned(),
        None => "no backup".to_owned(),
    };
    format!("{} ({backup}{})", row.volume, flaw(catalog.entry(&row.node, &row.volume)))
}

/// The node of a row, if the backups of that volume leave with it.
fn leaving_holder<'c>(catalog: &'c Catalog, row: &Row) -> Option<MissingHolder<'c>> {
    catalog.known_missing_holder(&row.volume).filter(|holder| *holder.node == row.node)
}

/// Only its repository knows the backups of a machine that is lost.
fn may_have_backup(catalog: &Catalog, row: &Row) -> bool {
    !catalog.states.contains_key(&row.node) && catalog.may_have_other_backups(&row.volume)
}

fn help(
    catalog: &Catalog,
    row @ Row { node, volume, backup, .. }: &Row,
    other: &str,
    departure: Departure,
) -> String {
    match departure {
        _ if may_have_backup(catalog, row) && !catalog.ready.is_empty() => {
            "check that the target is on; `skep volume ls` then lists their backups".to_owned()
        }
        _ if catalog.states.is_empty() => {
            "with `backup` in the inventory, skep copies and moves volumes".to_owned()
        }
        _ if is_folder(volume) && !catalog.is_copied(volume)
            || (backup.is_none() && !catalog.volumes.contains_key(node)) =>
        {
            format!("if you need these files, copy them from the disk of {node}")
        }
        Departure::Shutdown => "`skep volume backup` copies them now".to_owned(),
        Departure::Replacement => {
            "the new machine gets them from their backups, unless you add `--no-restore`; one with the rule `skip` starts empty".to_owned()
        }
        _ if catalog.volumes.contains_key(node)
            && !catalog.projects_with(node, std::slice::from_ref(volume)).is_empty() =>
        {
            "to take the data of a project along, stop here, change its `compose_on`, and run `skep up`"
                .to_owned()
        }
        _ if catalog.volumes.contains_key(node)
            && !volume.starts_with(SHARE)
            && !catalog.is_unbound(volume) =>
        {
            format!("to take each along, stop here and run `skep volume move {volume} {other}`")
        }
        _ => format!("`skep volume restore --all --of {node} --on {other}` restores them, also later"),
    }
}
