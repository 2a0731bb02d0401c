//! The labels of a swarm that was started from a backup.

use super::*;

/// The swarm of the backup: `db` is pinned to n1, which is a new machine.
fn restored() -> Catalog {
    swarm().service("db", &["data"]).pinned().label("n1", "here")
}

/// The volume has moved to this node since.
fn moved_to(catalog: Catalog, node: &str) -> Catalog {
    let mut catalog = catalog.backup(node, "data", Presence::Here);
    catalog.states.get_mut(&node.into()).unwrap().begin("data", NOW, node);
    catalog
}

fn corrected(catalog: &Catalog) -> String {
    steps(&crate::old_labels::plan(catalog, &"n1".into()))
}

#[test]
fn a_service_waits_for_the_node_that_its_volume_has_moved_to() {
    assert_eq!(corrected(&moved_to(restored(), "n2").off("n2")), "n1=, n2=here");
    assert_eq!(corrected(&moved_to(restored().has("n1", "data"), "n2").off("n2")), "n1=, n2=here");
    assert_eq!(corrected(&moved_to(restored(), "n2").has("n2", "data")), "n1=, n2=here");
    assert_eq!(corrected(&moved_to(restored(), "n2")), "n1=, n2=lost");
    assert_eq!(corrected(&moved_to(restored(), "n4")), "n1=", "it has joined after the backup");
}

#[test]
fn a_machine_without_the_files_loses_the_label() {
    assert_eq!(corrected(&restored()), "n1=lost");
    assert_eq!(corrected(&restored().backup("n1", "data", Presence::Awaited)), "n1=lost");
    assert_eq!(corrected(&restored().has("n3", "data")), "n1=, n3=here");
}

#[test]
fn an_empty_volume_keeps_its_label_if_it_lacks_no_files() {
    let with_entry = |files_in_backup, is_new| {
        let mut catalog = restored().has("n1", "data").backup("n1", "data", Presence::Here);
        catalog.measures.insert(("n1".into(), "data".into()), Default::default());
        let entry = catalog.states.get_mut(&"n1".into()).unwrap().volumes.get_mut("data").unwrap();
        entry.backup.as_mut().unwrap().files = files_in_backup;
        entry.is_new = is_new;
        corrected(&catalog)
    };
    assert_eq!(with_entry(3, false), "n1=lost");
    assert_eq!(with_entry(3, true), "", "the user has started it empty");
    assert_eq!(with_entry(0, false), "", "a restore would bring nothing");
}

#[test]
fn right_labels_stay() {
    assert_eq!(corrected(&restored().has("n1", "data").backup("n1", "data", Presence::Restored)), "");
    assert_eq!(corrected(&restored().backup("n1", "data", Presence::Here).off("n1")), "");
    assert_eq!(corrected(&moved_to(restored(), "n1").has("n1", "data").has("n2", "data")), "");
}

#[test]
fn a_service_that_was_pinned_after_the_backup_is_pinned_again() {
    let unpinned = swarm().service("db", &["data"]).backup("n2", "data", Presence::Here).off("n2");
    assert_eq!(corrected(&unpinned), "n2=here, pin db");
}
