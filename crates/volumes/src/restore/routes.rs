//! Decides which node's backups a restore takes, and which node gets them.

use std::collections::BTreeSet;

use skep_agent::backup::{Entry, Presence, Snapshot};
use skep_base::words::{list, typed_word};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::volume_labels::Place;
use skep_stack::pins;

use super::{Restore, Route};
use crate::catalog::only;
use crate::copies::{is_unique, warning};
use crate::vanished::repository;
use crate::{Catalog, Repositories, Whereabouts};

/// Where each volume comes from and goes to, or why that is not clear.
pub fn routes(catalog: &Catalog, wanted: &Restore) -> Vec<Result<Route, Finding>> {
    if !wanted.volumes.is_empty() {
        let mut routes: Vec<_> = wanted.volumes.iter().map(|volume| route(catalog, wanted, volume)).collect();
        let others = routes
            .iter()
            .flatten()
            .flat_map(|route| lost_with(catalog, route))
            .filter(|_| wanted.into.is_none());
        for other in Vec::from_iter(others) {
            if routes.iter().flatten().all(|route| route.volume != other.volume) {
                routes.push(Ok(other));
            }
        }
        return routes;
    }
    let names: BTreeSet<_> = catalog.states.values().flat_map(|state| state.volumes.keys()).collect();
    let mut routes = Vec::new();
    for volume in names.into_iter().filter(|volume| catalog.newest_backup(volume).is_some()) {
        match catalog.is_single(volume) {
            true => routes.extend(lost_single(catalog, wanted, volume)),
            false => routes.extend(lost_copies(catalog, wanted, volume)),
        }
    }
    let unique = routes.iter().enumerate().filter(|(at, route)| !routes[..*at].contains(route));
    unique.map(|(_, route)| route.clone()).collect()
}

impl Catalog {
    /// Whether a restore on this route was interrupted.
    pub fn has_begun(&self, Route { volume, on, .. }: &Route) -> bool {
        self.has_label(on, volume, Place::Restoring)
    }
}

/// The route of a volume with one history, if its data are missed.
fn lost_single(catalog: &Catalog, wanted: &Restore, volume: &str) -> Option<Result<Route, Finding>> {
    let (newest, _) = catalog.newest_backup(volume)?;
    let restoring = catalog.labelled(volume).into_iter().find(|(_, place)| *place == Place::Restoring);
    let restoring = restoring.map(|(member, _)| NodeName::from(member.name()));
    let home = restoring.clone().or_else(|| catalog.home(volume)).unwrap_or_else(|| newest.clone());
    let had_it = catalog
        .entry(&home, volume)
        .is_some_and(|it| it.presence.is_copied() || it.presence == Presence::Awaited);
    let is_missed =
        catalog.is_followed(volume) || (had_it && (wanted.of.is_some() || !catalog.former.contains(&home)));
    if !(is_missed && catalog.is_copied(volume)) {
        return None;
    }
    if let Some(of) = wanted.of.as_ref().filter(|of| **of != home && *of != newest) {
        // The data of that node have gone on elsewhere, but their services may still wait.
        return catalog.entry(of, volume).and_then(|_| catalog.missed(volume)).map(Err);
    }
    let is_elsewhere = wanted.on.as_ref().is_some_and(|on| *on != home);
    match catalog.whereabouts(volume) {
        _ if restoring.is_some() => {}
        Whereabouts::InBackups | Whereabouts::Away(_, None) => {
            if let Err(refusal) = refuse_older(catalog, wanted, volume) {
                return Some(Err(refusal));
            }
        }
        Whereabouts::Away(..) if is_elsewhere && wanted.of.is_some() => {}
        Whereabouts::OnItsNode(_) | Whereabouts::Nowhere => return None,
        // A restore would replace files that may be newer.
        found @ Whereabouts::Unsure(_) => {
            let message = format!("{volume} is not restored, because the files that a node has may be newer");
            return Some(Err(Finding::of(&home, message, catalog.words_for(volume, &found, &home.0))));
        }
        Whereabouts::OnOtherNode(_) | Whereabouts::Away(..) => return catalog.missed(volume).map(Err),
    }
    let of = source_of(catalog, &Restore { of: None, ..wanted.clone() }, volume, None);
    Some(of.and_then(|of| {
        Ok(Route { volume: volume.to_owned(), of, on: receiver(catalog, wanted, volume, &home)? })
    }))
}

/// The routes of the nodes that have lost their own data in a volume.
fn lost_copies(catalog: &Catalog, wanted: &Restore, volume: &str) -> Vec<Result<Route, Finding>> {
    let labelled = catalog.valid_on(volume);
    let is_lost = |(of, entry): &(&NodeName, &Entry)| {
        let is_missing = entry.presence.is_copied() && catalog.volume(of, volume).is_none();
        let is_open = catalog.has_label(of, volume, Place::Restoring);
        entry.backup.is_some()
            && wanted.of.as_ref().map_or(!catalog.former.contains(of), |named| named == *of)
            && ((entry.presence == Presence::Awaited && !entry.is_found)
                || is_missing
                || (is_open && catalog.volumes.contains_key(of)))
            && (labelled.is_empty() || labelled.contains(of))
    };
    let route = |(of, _): (&NodeName, _)| {
        Ok(Route { volume: volume.to_owned(), of: of.clone(), on: receiver(catalog, wanted, volume, of)? })
    };
    catalog.entries(volume).filter(is_lost).map(route).collect()
}

/// The node that gets a volume which `home` has lost.
fn receiver(catalog: &Catalog, wanted: &Restore, volume: &str, home: &NodeName) -> Result<NodeName, Finding> {
    let answers = catalog.volumes.contains_key(home);
    let on = wanted.on.as_ref().filter(|_| !answers || wanted.of.is_some()).or(answers.then_some(home));
    on.cloned().ok_or_else(|| match catalog.former.contains(home) {
        true => Finding::new(
            &[],
            format!("{volume} was on {home}, which is not in the inventory"),
            format!("choose another node: `--on {}`", catalog.other_node(volume, None)),
        ),
        false => Finding::of(
            home,
            format!("skep cannot read {home}, so its volumes are not restored"),
            catalog.help_while_it_runs(home).unwrap_or(format!(
                "bring it back (`skep status` shows the cause), run `skep node replace {home} HOST`, or choose another node with `--on`"
            )),
        ),
    })
}

/// The other volumes that the services of a volume follow, if they are lost too.
fn lost_with(catalog: &Catalog, Route { volume, on, .. }: &Route) -> Vec<Route> {
    let followed = catalog.services(volume).into_iter().flat_map(|service| pins::of(service.spec()));
    let route = |other: String| {
        let is_lost = matches!(catalog.whereabouts(&other), Whereabouts::InBackups | Whereabouts::Away(..));
        let of = source_of(catalog, &Restore::default(), &other, Some(on)).ok().filter(|_| is_lost)?;
        Some(Route { volume: other, of, on: on.clone() })
    };
    followed.filter_map(route).collect()
}

fn route(catalog: &Catalog, wanted: &Restore, volume: &str) -> Result<Route, Finding> {
    let what = &format!("a volume {volume}");
    let on = match &wanted.on {
        Some(on) => Some(on.clone()),
        None => {
            let mut nodes = catalog.meant_nodes(volume);
            // The user who names a node that has the volume means its own copy.
            nodes =
                wanted.of.iter().find(|of| nodes.contains(of)).map_or(nodes.clone(), |of| vec![of.clone()]);
            let described = warning(volume, &nodes, &catalog.swarm, &catalog.measures, catalog.now);
            match described.filter(|_| is_unique(volume, catalog.swarm.specs())) {
                Some(two) => {
                    return Err(Finding::new(
                        &[],
                        &two.message,
                        format!("{}; or name one with `--of NODE`", two.help()),
                    ));
                }
                None => only(nodes, what, "--on")?,
            }
        }
    };
    refuse_older(catalog, wanted, volume)?;
    let of = source_of(catalog, wanted, volume, on.as_ref())?;
    let on = on.or_else(|| catalog.home(volume)).unwrap_or_else(|| of.clone());
    if catalog.former.contains(&on) {
        receiver(catalog, &Restore::default(), volume, &on)?;
    }
    if !catalog.volumes.contains_key(&on) {
        let message = format!("skep cannot read {on}, so that node cannot get {volume}");
        let usual = "bring it back (`skep status` shows the cause), or choose another node with `--on`";
        return Err(Finding::of(&on, message, catalog.help_while_it_runs(&on).unwrap_or(usual.to_owned())));
    }
    Ok(Route { volume: volume.to_owned(), of, on })
}

/// Fails if the service of a volume waits, although a member has a copy that is at least as new as the backups.
fn refuse_older(catalog: &Catalog, wanted: &Restore, volume: &str) -> Result<(), Finding> {
    let found = match catalog.whereabouts(volume) {
        Whereabouts::Away(node, _) => catalog.without(volume, Some(&node)),
        found => found,
    };
    let is_plain = wanted.of.is_none() && wanted.into.is_none() && catalog.absence(volume).is_some();
    match (&found, catalog.newest_backup(volume)) {
        (Whereabouts::OnOtherNode(node), Some((of, _))) if is_plain && catalog.is_followed(volume) => {
            Err(Finding::of(
                node,
                format!("the copy of {volume} on {node} is at least as new as its backups"),
                format!("{}; `--of {of}` restores the backup", catalog.words_for(volume, &found, &node.0)),
            ))
        }
        _ => Ok(()),
    }
}

/// The node whose backups of a volume count. Fails if they cannot be read.
pub fn source_of(
    catalog: &Catalog,
    wanted: &Restore,
    volume: &str,
    on: Option<&NodeName>,
) -> Result<NodeName, Finding> {
    let of = best_source(catalog, wanted, volume, on)?;
    catalog.check_holder(&of)?;
    // It may be in the repository of an earlier name.
    if let Some(last) = catalog.newest_copy(&of, volume) {
        catalog.check_holder(&repository(&of, last).into())?;
    }
    Ok(of)
}

fn best_source(
    catalog: &Catalog,
    wanted: &Restore,
    volume: &str,
    on: Option<&NodeName>,
) -> Result<NodeName, Finding> {
    if let Some(of) = &wanted.of {
        return Ok(of.clone());
    }
    let has_backup = |node: &&NodeName| catalog.entry(node, volume).is_some_and(|it| it.backup.is_some());
    let is_single = catalog.is_single(volume);
    // Each node of a service for several nodes has data of its own.
    let is_one_of_several = !is_single && !catalog.services(volume).is_empty();
    if let Some(own) = on.filter(has_backup)
        && (is_one_of_several || catalog.is_own_folder(own, volume))
    {
        return Ok(own.clone());
    }
    let (home, newest) = (catalog.home(volume).filter(|_| is_single), catalog.newest_backup(volume));
    let is_settled =
        is_single && newest.is_some_and(|(of, last)| catalog.is_end_of_history(volume, of, last));
    if let Repositories::Failed(fault) = &catalog.repositories
        && !is_settled
    {
        let message =
            format!("the newest backup of {volume} may be in a repository that cannot be read: {fault}");
        let cure = catalog.missing_holder(volume).map(|holder| holder.help(volume)).or(fault.help.clone());
        let help = cure.into_iter().chain(["`--of NODE` takes the backups of one node".to_owned()]);
        return Err(Finding::new(&[], message, Vec::from_iter(help).join("; ")));
    }
    let Some((of, last)) = newest else {
        let unknown = catalog.unknown(volume, format!("no repository has a backup of {volume}"));
        let way =
            on.filter(|_| !catalog.services(volume).is_empty()).map(|on| match catalog.whereabouts(volume) {
                Whereabouts::OnItsNode(node) => {
                    format!(
                        "its files are on {node}; `skep volume backup {}` makes its first backup",
                        typed_word(volume)
                    )
                }
                Whereabouts::Away(..) => catalog.way_back(volume, home.as_ref(), &on.0),
                found => catalog.words_for(volume, &found, &on.0),
            });
        return Err(way.map_or(unknown.clone(), |way| Finding { remedy: vec![way], ..unknown }));
    };
    let is_restoring = catalog.labelled(volume).iter().any(|(_, place)| *place == Place::Restoring);
    if let Whereabouts::OnItsNode(real) | Whereabouts::OnOtherNode(real) = catalog.whereabouts(volume)
        && Some(&real) == home.as_ref()
        && real != *of
        && catalog.has_files(&real, volume)
        && !is_restoring
    {
        let message = format!("{real} has the real copy of {volume}, but the newest backup is one of {of}");
        return Err(Finding::new(&[], message, format!("`--of {of}` takes that backup")));
    }
    refuse_rivals(catalog, volume, home.as_ref(), of, last)?;
    Ok(of.clone())
}

/// Fails if another node may have a better backup than `last`, which is one of the node `of`.
fn refuse_rivals(
    catalog: &Catalog,
    volume: &str,
    home: Option<&NodeName>,
    of: &NodeName,
    last: &Snapshot,
) -> Result<(), Finding> {
    // Its backup may be of the files that the unfinished restore has left there.
    let is_restoring = |node| catalog.has_label(node, volume, Place::Restoring);
    // A label that somebody has moved by hand begins no generation, and the note of one may be lost with its machine.
    let noted = catalog.noted(volume).filter(|(_, time)| *time > last.generation).map(|(node, _)| node);
    let has_had_the_label = |node| {
        let may_have_the_disk =
            catalog.has_label(node, volume, Place::Lost) && catalog.has_files(node, volume);
        noted.as_ref() == Some(node) || (home == Some(node) && may_have_the_disk)
    };
    let is_rival = |node, entry: &Entry, own: &Snapshot| {
        if last.generation > 0 {
            let is_later_in_older_generation = own.time > last.time && entry.generation < last.generation;
            return is_later_in_older_generation && has_had_the_label(node);
        }
        let has_a_copy = entry.presence != Presence::Gone && !catalog.former.contains(node);
        let is_other_history = own.id != last.id && !catalog.is_superseded(volume, own);
        home.is_none() && (has_a_copy || (is_restoring(of) && is_other_history))
    };
    let mut rivals = Vec::new();
    for (node, entry) in catalog.entries(volume) {
        if entry.backup.as_ref().is_some_and(|own| node == of || is_rival(node, entry, own)) {
            rivals.push(node);
        }
    }
    match rivals.iter().min_by_key(|node| (is_restoring(node), !has_had_the_label(node))) {
        Some(likely) if rivals.len() > 1 => {
            let restore = format!("skep volume restore {} --of {likely}", typed_word(volume));
            let help = match rivals.iter().find(|node| is_restoring(node)) {
                Some(node) if catalog.answers(node) => format!("`{restore}` finishes its restore"),
                Some(node) => format!(
                    "switch {node} on; if it is lost, `{restore} --on {}` restores it elsewhere",
                    catalog.other_node(volume, Some(node))
                ),
                None => format!("choose one: `--of {likely}`"),
            };
            Err(Finding::new(&[], format!("{} have backups of {volume}", list(&rivals)), help))
        }
        _ => Ok(()),
    }
}
