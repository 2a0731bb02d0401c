//! The data of a lost node whose service has no pin, so that the swarm has started it elsewhere without them.

use skep_agent::backup::Presence;
use skep_agent::backup::folders::is_folder;
use skep_base::words::{list, typed_word};
use skep_docker::{Task, TaskState};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_plan::cluster::local_files::own_data;
use skep_plan::cluster::volume_backups::age;

use super::Catalog;
use super::new_place::followers;

/// The service may have written to its new copy since, so only the user can choose between the two.
pub fn findings(catalog: &Catalog, lost: &[NodeName]) -> Vec<Finding> {
    let specs = Vec::from_iter(catalog.swarm.specs().cloned());
    let mut findings = Vec::new();
    for (of, state) in catalog.states.iter().filter(|(node, _)| lost.contains(node)) {
        for (volume, entry) in state.volumes.iter().filter(|(_, entry)| entry.presence != Presence::Gone) {
            let Some((backup, on)) = entry.backup.as_ref().zip(undecided_user(catalog, volume, lost)) else {
                continue;
            };
            let services = Vec::from_iter(followers(volume, &specs).map(|spec| spec.name()));
            if services.is_empty() {
                continue;
            }
            let (services, word, age) = (list(&services), typed_word(volume), age(backup, catalog.now));
            let message =
                format!("the swarm has started {services} on {on}, without what {of} had in {volume}");
            let help = format!(
                "`skep volume restore {word} --of {of} --on {on}` goes back to the copy of {of} ({age}); \
                 `skep volume use {word} {on}` keeps what {on} has"
            );
            findings.push(Finding::new(&[], message, help));
        }
    }
    findings
}

/// The warnings about such services whose volumes are newer than the last backup of their node.
pub fn without_backup(catalog: &Catalog, lost: &[NodeName]) -> Vec<Finding> {
    let swarm = &catalog.swarm;
    let mut warnings = Vec::new();
    // A node that answers makes a last backup, and one without any has a warning of its own.
    for of in lost.iter().filter(|node| catalog.states.contains_key(node) && !catalog.ready.contains(node)) {
        let ran_there = |task: &Task| {
            task.state() == TaskState::Running && swarm.member_of(task).is_some_and(|it| it.name() == of.0)
        };
        for service in swarm.services.iter().filter(|service| swarm.tasks_of(service).any(ran_there)) {
            let is_missed = |volume: &String| {
                let has_backup = catalog.entry(of, volume).is_some_and(|entry| entry.backup.is_some());
                let is_guarded = catalog.is_followed(volume) || is_folder(volume) || catalog.is_cache(volume);
                !has_backup && !is_guarded && catalog.is_single(volume)
            };
            let volumes = Vec::from_iter(own_data(service.spec()).filter(is_missed));
            if !volumes.is_empty() {
                let message = format!(
                    "{} starts without what {of} had in {}: no backup has that",
                    service.name(),
                    list(&volumes)
                );
                warnings.push(Finding::warning(message).remedy(way_to_disk(of)));
            }
        }
    }
    warnings
}

/// The help for volumes of a lost node that no backup has.
pub fn way_to_disk(lost: &NodeName) -> String {
    format!("if you can read the disk of {lost}, it has the files, usually below /var/lib/docker/volumes")
}

/// The surviving node whose copy is in use, unless a label or a note says that a survivor has the real one.
fn undecided_user<'c>(catalog: &'c Catalog, volume: &str, lost: &[NodeName]) -> Option<&'c NodeName> {
    let survives = |node: &NodeName| !lost.contains(node);
    let is_decided = catalog.valid_on(volume).iter().chain(&catalog.recorded(volume)).any(survives);
    if is_decided || !catalog.is_single(volume) || !catalog.is_copied(volume) {
        return None;
    }
    catalog.in_use_on(volume).into_iter().find(|node| survives(node))
}
