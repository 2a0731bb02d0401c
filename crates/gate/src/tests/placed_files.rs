//! Plans that remove placed files.

use skep_agent::resource::{Change, tree};

use super::*;

fn warnings(node: &str, change: tree::Change) -> Vec<String> {
    let plan = plan(node, [Action::Change(Change::Tree(change))]);
    assert!(concerns_tasks(&plan));
    check(&plan, &Home::new().input()).plan().warnings.iter().map(|warning| warning.message.clone()).collect()
}

fn whole(path: &str) -> tree::Change {
    tree::Change { path: path.into(), remove_all: true, ..tree::Change::default() }
}

fn part(path: &str, name: &str) -> tree::Change {
    tree::Change { path: path.into(), remove: [name.to_owned()].into(), ..tree::Change::default() }
}

#[test]
fn a_service_is_named_if_it_loses_what_it_binds() {
    for change in [whole("/srv/db"), whole("/srv"), whole("/srv/db/db.conf"), part("/srv", "db")] {
        assert_eq!(
            warnings("n2", change),
            ["db binds /srv/db, and loses the files that this plan removes there on n2"]
        );
    }
}

#[test]
fn other_removals_of_files_name_no_service() {
    assert_eq!(warnings("n2", whole("/srv/db2")), [""; 0]);
    assert_eq!(warnings("n2", part("/srv/db", "old.html")), [""; 0]);
    // Only workers run it.
    assert_eq!(warnings("n1", whole("/srv/db")), [""; 0]);
}
