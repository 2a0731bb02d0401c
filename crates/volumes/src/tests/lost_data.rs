//! What a new swarm may start after the loss of n1.

use std::path::Path;

use skep_agent::facts::projects::Projects;
use skep_inventory::Surroundings;
use skep_inventory::backup::VolumeRule;
use skep_stack::compose::{Document, Note};
use skep_stack::load::Project;

use super::*;
use crate::lost_data::{LostData, Needs, ProjectNeeds};

/// The services that get no task, if the files have `db` with the volume `data`.
fn held_back(catalog: Catalog) -> Vec<String> {
    let catalog = catalog.off("n1");
    let files = swarm().service("db", &["data"]);
    let lost_data = LostData {
        catalog: &catalog,
        needs: &Needs { services: files.swarm.specs().cloned().collect(), projects: Vec::new() },
        has_unread_services: false,
        members: catalog.swarm.members[1..].to_vec(),
        lost: &["n1".into()],
        successors: &Default::default(),
    };
    lost_data.held_back().into_iter().collect()
}

#[test]
fn a_volume_that_the_backups_of_the_lost_node_lack_holds_its_service_back() {
    assert_eq!(held_back(swarm().backup("n1", "other", Presence::Here)), ["db"]);
}

#[test]
fn a_volume_with_a_backup_or_on_another_node_does_not() {
    assert_eq!(held_back(swarm().backup("n1", "data", Presence::Here)), [""; 0]);
    assert_eq!(held_back(swarm().has("n2", "data")), [""; 0]);
}

#[test]
fn a_folder_that_another_project_has_under_the_same_path_is_not_restored() {
    let project = |name: &str| Project {
        name: name.to_owned(),
        ..Project::of_text("services: {app: {image: app, volumes: ['/srv/data:/data']}}", [].into())
    };
    let path = Path::new("cluster.yml");
    let text = "nodes: {n2: {address: 10.0.0.2, role: manager}}";
    let inventory = skep_inventory::read(path, text, &Surroundings::of(path)).unwrap().inventory;
    let needs = Needs {
        projects: vec![ProjectNeeds::of(&project("shed"), &"n2".into(), &inventory)],
        services: Vec::new(),
    };
    let contested = |catalog: &Catalog| {
        let lost_data = LostData {
            catalog,
            needs: &needs,
            has_unread_services: false,
            members: catalog.swarm.members[1..].to_vec(),
            lost: &["n1".into()],
            successors: &Default::default(),
        };
        let rivals = lost_data.contested(&needs.projects[0]).into_iter().map(|it| it.rival);
        (Vec::from_iter(rivals), lost_data.items().len())
    };
    let mut catalog = swarm().backup("n1", "/srv/data", Presence::Here).off("n1");
    catalog.rules.insert("/srv/data".to_owned(), VolumeRule::Freeze);
    assert_eq!(contested(&catalog), (vec![], 1));

    let notes = vec![Note::of(&Document::of(&project("yard"), &[])).text()];
    catalog.projects.insert("n3".into(), Projects { notes, ..Projects::default() });
    assert_eq!(contested(&catalog), (vec!["yard".to_owned()], 0));
}

#[test]
fn a_service_that_has_started_without_the_data_of_a_lost_node_is_named_until_a_copy_is_chosen() {
    let named = |catalog: Catalog| {
        let findings = crate::passed_over::findings(&catalog.off("n1"), &["n1".into()]);
        Vec::from_iter(findings.into_iter().map(|finding| finding.message))
    };
    let waiting = || swarm().backup("n1", "data", Presence::Here).service("db", &["data"]);
    let started = || waiting().has("n2", "data").runs("db", "n2");
    let message = "the swarm has started db on n2, without what n1 had in data";
    assert_eq!(named(started()), [message]);
    assert_eq!(named(started().backup("n2", "data", Presence::Here)), [message]);
    assert_eq!(named(started().label("n2", "here")), [""; 0]);
    assert_eq!(named(started().backup("n1", "data", Presence::Gone)), [""; 0]);
    assert_eq!(named(waiting()), [""; 0]);
}

#[test]
fn a_service_without_a_pin_and_without_a_backup_gets_a_warning() {
    let warned = |catalog: Catalog| {
        let warnings = crate::passed_over::without_backup(&catalog.off("n1"), &["n1".into()]);
        Vec::from_iter(warnings.into_iter().map(|warning| warning.message))
    };
    let running_on = |node| swarm().has(node, "data").service("db", &["data"]).runs("db", node);
    assert_eq!(warned(running_on("n1")), ["db starts without what n1 had in data: no backup has that"]);
    assert_eq!(warned(running_on("n1").backup("n1", "data", Presence::Here)), [""; 0]);
    assert_eq!(warned(running_on("n1").pinned()), [""; 0]);
    assert_eq!(warned(running_on("n2")), [""; 0]);
}
