//! Takes users out of the group `docker` again, if skep has put them there and `engine.group` no longer has them.

use std::collections::BTreeSet;

use skep_agent::resource::{Change, Key, Resource, file, member};

use super::draft::Draft;
use super::{Action, PhaseName, Step};
use crate::cluster::{ClusterView, Host};

/// The users that skep has put into the group, one on each line.
const NOTE: &str = "/etc/skep/docker-group";

pub(super) fn key() -> Key {
    Key::File(NOTE.into())
}

/// The note names a user before that user is added, and until the user is removed. So a killed run forgets no user.
pub(super) fn arrange(view: &ClusterView<'_>, draft: &mut Draft) {
    let wanted: BTreeSet<String> = view.inventory.engine.group.iter().cloned().collect();
    for (node, host) in view.seen() {
        let steps = draft.phase(PhaseName::Engine);
        let adding = steps
            .iter()
            .enumerate()
            .filter(|(_, step)| step.node == node.name)
            .find_map(|(at, step)| Some((at, added(step)?)));
        let (at, new) = adding.unwrap_or((steps.len(), BTreeSet::new()));
        let noted: BTreeSet<String> =
            host.text(NOTE).unwrap_or_default().lines().map(str::to_owned).collect();
        let changes = [removal(&noted - &wanted), note(host, &(&(&noted & &wanted) | &new))];
        steps.splice(at..at, changes.into_iter().flatten().map(|change| Step::change(&node.name, change)));
    }
}

fn added(step: &Step) -> Option<BTreeSet<String>> {
    if let Action::Change(Change::Member(change)) = &step.action { Some(change.add.clone()) } else { None }
}

fn removal(users: BTreeSet<String>) -> Option<Change> {
    let change = member::Change { group: "docker".to_owned(), add: BTreeSet::new(), remove: users };
    (!change.remove.is_empty()).then_some(Change::Member(change))
}

/// Without users, the file is removed.
fn note(host: &Host, users: &BTreeSet<String>) -> Option<Change> {
    let text = users.iter().map(|user| format!("{user}\n")).collect();
    let wanted = Resource::File(file::Desired { path: NOTE.into(), text, mode: 0o644, uid: 0, gid: 0 });
    wanted.diff(host.observed.get(&key())?.as_ref().ok()?).ok()?
}
