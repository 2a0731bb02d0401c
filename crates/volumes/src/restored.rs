//! Pins services to the machines that have got their volumes back, after a node or the whole swarm was lost.

use skep_agent::backup::Presence;
use skep_agent::backup::folders::labelled_volume;
use skep_agent::backup::volume::SHARE;
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::{PhaseName, Plan, Step};
use skep_stack::pins;

use super::hold::Hold;
use super::{Catalog, Whereabouts};

/// Labels each node that is the only one with a restored volume, and lets the services follow. `via` does the steps.
pub fn plan(catalog: &Catalog, via: &NodeName) -> Plan {
    let mut steps = Vec::new();
    for (node, state) in catalog.states.iter().filter(|(node, _)| catalog.ready.contains(node)) {
        let restored = state.volumes.iter().filter(|(_, entry)| entry.presence == Presence::Restored);
        let mut volumes: Vec<_> = restored.map(|(volume, _)| volume.clone()).collect();
        volumes.retain(|volume| !volume.starts_with(SHARE) && !catalog.is_unbound(volume));
        volumes.retain(|volume| follows(catalog, node, volume));
        steps.extend(pin(catalog, node, &volumes, via));
        steps.extend(release(catalog, node, &volumes, via));
    }
    // A node without backups may have left the swarm and joined again.
    let others = catalog.volumes.keys().filter(|node| !catalog.ready.contains(node));
    steps.extend(others.filter_map(|node| release(catalog, node, &[], via)));
    Plan::of(PhaseName::Labels, steps)
}

/// Lets the services of a new machine start, if it has their volumes after all, or if these do not matter.
fn release(catalog: &Catalog, node: &NodeName, pinned: &[String], via: &NodeName) -> Option<Step> {
    if !catalog.answers(node) {
        return None;
    }
    let member = catalog.member(node)?;
    let labelled = member.labels().pairs().filter_map(|(key, _)| labelled_volume(key));
    let mut volumes: Vec<_> = labelled
        .filter(|one| pins::place(member, one) == Some(Place::Lost) && !pinned.contains(one))
        .collect();
    volumes.retain(|one| match catalog.whereabouts(one) {
        _ if !catalog.is_single(one) => catalog.copies(one).contains(node),
        Whereabouts::OnOtherNode(own) if own == *node => true,
        Whereabouts::Away(..) => false,
        _ => catalog.ready.contains(node) && catalog.may_be_lost(one),
    });
    Hold::of(catalog, &volumes, via).label(member, Some(Place::Here))
}

/// Whether this node has the real copy or the only one, and all its services can follow it there.
fn follows(catalog: &Catalog, node: &NodeName, volume: &String) -> bool {
    let has_it = |other: &NodeName| {
        !catalog.former.contains(other)
            && catalog.entry(other, volume).is_some_and(|it| it.presence != Presence::Gone)
    };
    let is_busy =
        catalog.labelled(volume).iter().any(|(_, place)| ![Place::Here, Place::Lost].contains(place));
    let mut hold = Hold::of(catalog, std::slice::from_ref(volume), node);
    hold.ignore_other_volumes();
    // A node that has the label may have newer data, unless its state says that it has none.
    let is_known = catalog.valid_on(volume).iter().all(|other| catalog.states.contains_key(other));
    !is_busy
        && is_known
        && catalog.recorded(volume).map_or_else(
            || catalog.states.keys().all(|other| other == node || !has_it(other)),
            |real| real == *node,
        )
        && hold.check_pins(|_| String::new()).is_ok()
        && hold.services.iter().all(|one| hold.unpinned(one).is_empty() || one.spec().replicas() <= Some(1))
}

fn pin(catalog: &Catalog, node: &NodeName, volumes: &[String], via: &NodeName) -> Vec<Step> {
    let Some(member) = catalog.member(node) else { return Vec::new() };
    let mut hold = Hold::of(catalog, volumes, via);
    hold.services.retain(|service| !pins::runs_anywhere(service.spec()));
    // A restored swarm has the labels of its own backup, and a volume may have moved since.
    let others = hold.labelled().into_iter().filter(|other| *other != member);
    let label = hold.label(member, Some(Place::Here));
    let begins = catalog.begin(node, volumes).filter(|_| label.is_some());
    others.map(|other| hold.relabel(other, None)).chain(begins).chain(label).chain(hold.pin(&[])).collect()
}
