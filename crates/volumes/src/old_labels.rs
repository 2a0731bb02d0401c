//! Corrects the labels of a swarm that was started from a backup. They say where the volumes were at that time.

use std::collections::BTreeSet;

use skep_agent::backup::folders::labelled_volume;
use skep_docker::Member;
use skep_inventory::model::NodeName;
use skep_plan::cluster::local_files::data_of;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::plan::{PhaseName, Plan, Step};

use super::Catalog;
use super::copies::is_unique;
use super::hold::Hold;
use super::new_place::followers;

/// Afterwards, a service can start only where its real copy is. If that node is off, the service waits for it. `via` does
/// the steps.
pub fn plan(catalog: &Catalog, via: &NodeName) -> Plan {
    let keys = catalog.swarm.members.iter().flat_map(|member| member.labels().pairs());
    let labelled = keys.filter_map(|(key, _)| labelled_volume(key));
    let saved = catalog.swarm.specs().flat_map(data_of).filter(|volume| needs_pin(catalog, volume));
    let volumes: BTreeSet<_> = labelled.chain(saved).collect();
    Plan::of(PhaseName::Labels, volumes.iter().flat_map(|volume| correct(catalog, volume, via)).collect())
}

/// Whether the backups have a volume that exists only once. It may have got its label after the backup of the swarm.
fn needs_pin(catalog: &Catalog, volume: &str) -> bool {
    catalog.is_copied(volume)
        && catalog.newest_backup(volume).is_some()
        && is_unique(volume, catalog.swarm.specs())
}

fn correct(catalog: &Catalog, volume: &String, via: &NodeName) -> Vec<Step> {
    let mut hold = Hold::of(catalog, std::slice::from_ref(volume), via);
    let mut steps = Vec::new();
    if let Some(real) = new_home(catalog, volume) {
        steps.extend(hold.labelled().into_iter().map(|member| hold.relabel(member, None)));
        let place = if has_data(catalog, &real, volume) { Place::Here } else { Place::Lost };
        steps.extend(catalog.member(&real).map(|member| hold.relabel(member, Some(place))));
    } else {
        let emptied = catalog.labelled(volume).into_iter();
        let emptied =
            emptied.filter(|(member, place)| *place == Place::Here && has_lost(catalog, member, volume));
        steps.extend(emptied.map(|(member, _)| hold.relabel(member, Some(Place::Lost))));
    }
    if needs_pin(catalog, volume) {
        let specs = Vec::from_iter(catalog.swarm.specs().cloned());
        hold.services.retain(|service| followers(volume, &specs).any(|spec| spec == service.spec()));
        steps.extend(hold.pin(&[]));
    }
    steps
}

/// The node with the real copy of a volume, if the labels name other nodes or none.
fn new_home(catalog: &Catalog, volume: &str) -> Option<NodeName> {
    if !catalog.is_single(volume) {
        return None;
    }
    let real = catalog.recorded(volume).or_else(|| only_copy(catalog, volume))?;
    let generation = |node: &NodeName| catalog.entry(node, volume).map_or(0, |entry| entry.generation);
    let is_outdated = |(member, _): &(&Member, Place)| {
        let node = NodeName::from(member.name());
        node != real && (generation(&node) < generation(&real) || has_lost(catalog, member, volume))
    };
    catalog.labelled(volume).iter().all(is_outdated).then_some(real)
}

fn only_copy(catalog: &Catalog, volume: &str) -> Option<NodeName> {
    if let [only] = &catalog.copies(volume)[..] { Some(only.clone()) } else { None }
}

/// For a node that is off, its last backup says so.
fn has_data(catalog: &Catalog, node: &NodeName, volume: &str) -> bool {
    let is_off = !catalog.volumes.contains_key(node);
    let lacks_no_files = catalog.has_files(node, volume) || is_meant_to_be_empty(catalog, node, volume);
    catalog.copies(volume).contains(node) && (is_off || lacks_no_files)
}

/// Whether the user has started a volume empty, or a restore would bring no files either.
fn is_meant_to_be_empty(catalog: &Catalog, node: &NodeName, volume: &str) -> bool {
    catalog.entry(node, volume).is_some_and(|entry| entry.is_new)
        || catalog.newest_backup(volume).is_some_and(|(_, backup)| backup.files == 0)
}

/// Whether a member answers, and lacks data that matter.
fn has_lost(catalog: &Catalog, member: &Member, volume: &str) -> bool {
    let node = NodeName::from(member.name());
    let is_used = !catalog.services(volume).is_empty() || catalog.newest_backup(volume).is_some();
    let matters = is_used && !catalog.may_be_lost(volume);
    matters && catalog.volumes.contains_key(&node) && !has_data(catalog, &node, volume)
}
