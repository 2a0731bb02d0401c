//! Ties services to the machines that have got their volumes back, after a node or the whole swarm was lost.

use super::Catalog;
use super::hold::Hold;
use crate::backup::Presence;
use crate::backup::volume::SHARE;
use crate::cluster::volume_labels::Place;
use crate::docker::Service;
use crate::inventory::model::NodeName;
use crate::plan::{PhaseName, Plan, Step};

/// Labels each node that is the only one with a restored volume, and lets the services follow. `via` does the steps.
pub fn plan(catalog: &Catalog, via: &NodeName) -> Plan {
    let mut steps = Vec::new();
    for (node, state) in &catalog.states {
        let restored = state.volumes.iter().filter(|(_, entry)| entry.presence == Presence::Restored);
        let mut volumes: Vec<_> = restored.map(|(volume, _)| volume.clone()).collect();
        volumes.retain(|volume| !volume.starts_with(SHARE) && follows(catalog, node, volume));
        steps.extend(tie(catalog, node, &volumes, via));
    }
    Plan::of(PhaseName::Labels, steps)
}

/// Whether this node alone has the volume, and all its services can follow it there.
fn follows(catalog: &Catalog, node: &NodeName, volume: &String) -> bool {
    let has_it =
        |other: &NodeName| catalog.entry(other, volume).is_some_and(|it| it.presence != Presence::Gone);
    let is_busy = catalog.labelled(volume).iter().any(|(_, place)| *place != Place::Here);
    let hold = Hold::of(catalog, std::slice::from_ref(volume), node);
    // A node that has the label may have newer data, unless its state says that it has none.
    let is_known = catalog.valid_on(volume).iter().all(|other| catalog.states.contains_key(other));
    !is_busy
        && is_known
        && catalog.states.keys().all(|other| other == node || !has_it(other))
        && hold.check_pins(|_| String::new()).is_ok()
        && hold
            .services
            .iter()
            .all(|one| hold.unpinned(one).is_empty() || Service(one).spec().replicas() <= Some(1))
}

fn tie(catalog: &Catalog, node: &NodeName, volumes: &[String], via: &NodeName) -> Vec<Step> {
    let Some(member) = catalog.member(node) else { return Vec::new() };
    let hold = Hold::of(catalog, volumes, via);
    // A restored swarm has the labels of its own backup, and a volume may have moved since.
    let others = hold.labelled().into_iter().filter(|other| *other != member);
    let labels = others.map(|other| hold.relabel(other, None)).chain(hold.label(member, Some(Place::Here)));
    labels.chain(hold.pin(&[])).collect()
}
