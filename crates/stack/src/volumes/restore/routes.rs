//! Decides which node's backups a restore takes, and which node gets them.

use super::{Restore, Route};
use crate::backup::Presence;
use crate::cluster::Finding;
use crate::cluster::volume_labels::Place;
use crate::docker::Service;
use crate::inventory::model::NodeName;
use crate::stack::pins;
use crate::volumes::Catalog;
use crate::volumes::catalog::only;
use crate::volumes::copies::{is_unique, warning};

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
    let mut routes = Vec::new();
    for (of, state) in
        catalog.states.iter().filter(|(node, _)| wanted.of.as_ref().is_none_or(|of| of == *node))
    {
        let answers = catalog.volumes.contains_key(of);
        let lost = state.volumes.iter().filter(|(volume, entry)| {
            let mut valid = catalog.valid_on(volume);
            if valid.is_empty() {
                valid.extend(catalog.recorded(volume));
            }
            let is_missing = entry.presence.is_copied() && catalog.volume(of, volume).is_none();
            let is_open =
                catalog.member(of).and_then(|own| pins::place(own, volume)) == Some(Place::Restoring);
            let is_lost = entry.presence == Presence::Awaited || is_missing;
            entry.backup.is_some()
                && (is_lost || (is_open && answers))
                && (valid.is_empty() || valid.contains(of))
        });
        for (volume, _) in lost {
            let on = wanted.on.as_ref().filter(|_| !answers || wanted.of.is_some()).or(answers.then_some(of));
            let help = format!(
                "bring it back (`skep status` shows the cause), run `skep node replace {of} HOST`, or choose another node with `--on`"
            );
            let off =
                || Finding::of(of, format!("skep cannot read {of}, so its volumes are not restored"), help);
            routes.push(
                on.map(|on| Route { volume: volume.clone(), of: of.clone(), on: on.clone() }).ok_or_else(off),
            );
        }
    }
    routes.dedup();
    routes
}

/// The other volumes that the services of a volume follow, if the same node has lost them.
fn lost_with(catalog: &Catalog, Route { volume, of, on }: &Route) -> Vec<Route> {
    let followed =
        catalog.services(volume).into_iter().flat_map(|service| pins::of(Service(service).spec().0));
    let is_lost = |other: &String| {
        catalog.entry(of, other).is_some_and(|entry| entry.backup.is_some())
            && catalog.current(other).iter().all(|node| node == of)
            && catalog.volume(of, other).is_none()
    };
    followed.filter(is_lost).map(|volume| Route { volume, of: of.clone(), on: on.clone() }).collect()
}

fn route(catalog: &Catalog, wanted: &Restore, volume: &str) -> Result<Route, Finding> {
    let what = &format!("a volume {volume}");
    let on = match &wanted.on {
        Some(on) => Some(on.clone()),
        None => {
            let mut nodes = catalog.current(volume);
            // The user who names a node that has the volume means its own copy.
            nodes =
                wanted.of.iter().find(|of| nodes.contains(of)).map_or(nodes.clone(), |of| vec![of.clone()]);
            let described = warning(volume, &nodes, &catalog.swarm, &catalog.measures, catalog.now);
            match described.filter(|_| is_unique(volume, catalog.specs())) {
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
    let of = source_of(catalog, wanted, volume, on.as_ref())?;
    let on = on.unwrap_or_else(|| of.clone());
    if !catalog.volumes.contains_key(&on) {
        let message = format!("skep cannot read {on}, so that node cannot get {volume}");
        return Err(Finding::of(
            &on,
            message,
            "bring it back (`skep status` shows the cause), or choose another node with `--on`",
        ));
    }
    Ok(Route { volume: volume.to_owned(), of, on })
}

/// The node whose backups of a volume count.
pub fn source_of(
    catalog: &Catalog,
    wanted: &Restore,
    volume: &str,
    on: Option<&NodeName>,
) -> Result<NodeName, Finding> {
    if let Some(of) = &wanted.of {
        return Ok(of.clone());
    }
    let backups = catalog.states.iter().filter_map(|(node, state)| {
        let entry = state.volumes.get(volume)?;
        Some((node, entry.presence == Presence::Gone, entry.backup.as_ref()?.time))
    });
    let (gone, kept): (Vec<_>, Vec<_>) = backups.partition(|(_, is_gone, _)| *is_gone);
    let trusted = match &catalog.valid_on(volume)[..] {
        [labelled] => Some(labelled.clone()),
        [] if catalog.recorded(volume).is_some() => catalog.recorded(volume),
        // Each node of a service for several nodes has data of its own.
        _ => on
            .cloned()
            .filter(|_| !catalog.services(volume).is_empty() && !is_unique(volume, catalog.specs())),
    };
    if let Some(own) = kept.iter().chain(&gone).find(|(node, ..)| Some(*node) == trusted.as_ref()) {
        return Ok(own.0.clone());
    }
    if let Some((real, (other, ..))) =
        trusted.filter(|node| catalog.volume(node, volume).is_some()).zip(kept.first())
    {
        let message =
            format!("{real} has the real copy of {volume}, but only {other} has a backup, of another copy");
        return Err(Finding::new(&[], message, format!("`--of {other}` takes that backup")));
    }
    let kept = only(
        kept.into_iter().map(|(node, ..)| node.clone()).collect(),
        &format!("backups of {volume}"),
        "--of",
    )?;
    let newest = gone.into_iter().max_by_key(|(.., time)| *time).map(|(node, ..)| node.clone());
    kept.or(newest).ok_or_else(|| {
        let unknown = catalog.unknown(volume, format!("no node of the inventory has a backup of {volume}"));
        let empty = on.filter(|_| !catalog.services(volume).is_empty());
        let empty = empty.map(|on| {
            format!(
                "`skep volume use {} {on} --empty` starts it without its data",
                crate::words::typed_word(volume)
            )
        });
        empty
            .into_iter()
            .fold(unknown.remedy("`--of NODE` takes the backups of a node that was removed"), Finding::remedy)
    })
}
