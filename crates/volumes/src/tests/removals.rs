//! Which old copies `skep volume rm --old` takes.

use skep_agent::backup::old_copies::Found;

use super::*;
use crate::removal::{Wanted, plan};

/// The last backup of the old copy on n1 has begun at `BEGUN`, and ended five seconds later.
const BEGUN: u64 = NOW - 1000;

fn is_swept(presence: Presence, changed: u64) -> bool {
    let mut catalog =
        database().pinned().label("n2", "here").has("n1", "data").backup("n1", "data", presence);
    catalog.layout.caches = Some(Default::default());
    let entry = catalog.states.get_mut(&"n1".into()).unwrap().volumes.get_mut("data").unwrap();
    entry.backup = Some(Snapshot { flushed: BEGUN, time: BEGUN + 5, ..Snapshot::default() });
    let found = Found { name: "data".into(), of: Some("data".into()), changed, ..Found::default() };
    let wanted = Wanted { names: Vec::new(), only_old: true };
    let removal = plan(&catalog, [("n1".into(), vec![found])].into(), &wanted);
    for warning in &removal.warnings {
        assert_eq!(warning.message, "data stays on n1: it has writes that no backup has");
    }
    !removal.items.is_empty()
}

#[test]
fn a_write_during_the_last_backup_or_in_its_last_second_keeps_a_copy() {
    assert!(is_swept(Presence::Here, BEGUN - 1));
    for changed in [BEGUN, BEGUN + 5, BEGUN + 6] {
        assert!(!is_swept(Presence::Here, changed), "{changed}");
    }
}

#[test]
fn the_last_backup_of_a_move_has_all_writes_until_its_end() {
    assert!(is_swept(Presence::Gone, BEGUN + 5));
    assert!(!is_swept(Presence::Gone, BEGUN + 6));
}
