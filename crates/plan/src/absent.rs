//! The note of each node about those that are away or lost. It outlives the managers, and each computer finds it.

mod loss;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use skep_agent::marks::ABSENT;
use skep_inventory::model::NodeName;

pub use self::loss::{Comeback, Loss, Replacement};
use crate::cluster::{ClusterView, Host};

const VERSION: u32 = 1;

/// The content of the note.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absent {
    version: u32,
    /// The note with the highest number counts, because a node may have been off at a change.
    revision: u64,
    /// The nodes that are off on purpose. While the swarm has a leader, its labels count instead.
    pub away: BTreeSet<NodeName>,
    /// What an unfinished `skep node lost` or `skep node replace` has begun.
    pub loss: Option<Loss>,
}

impl Absent {
    /// The newest note of the hosts. It is empty if none has one.
    pub fn of(view: &ClusterView<'_>) -> Self {
        view.hosts.values().map(Self::on).max_by_key(|note| note.revision).unwrap_or_default()
    }

    /// The note of one host.
    pub fn on(host: &Host) -> Self {
        Self::read(&host.text(ABSENT).unwrap_or_default())
    }

    /// Reads the text of a note. A damaged one counts as empty, so that those of the other nodes decide.
    pub fn read(text: &str) -> Self {
        serde_json::from_str(text).unwrap_or_default()
    }

    /// The note after this one, with these facts. It is this one if they are the same.
    #[must_use]
    pub fn next(self, away: BTreeSet<NodeName>, loss: Option<Loss>) -> Self {
        if self.away == away && self.loss == loss {
            return self;
        }
        Self { version: VERSION, revision: self.revision + 1, away, loss }
    }

    /// The text of its file.
    pub fn text(&self) -> String {
        serde_json::json!(self).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replacement_is_unfinished_only_while_the_inventory_has_its_machine() {
        let note = Absent::read(
            r#"{"version":1,"revision":1,"away":[],"loss":{"nodes":[],"words":["n2","root@10.0.0.9"],"heirs":{},"machines":[],
            "stopped":{},"comeback":"undisturbed","projects":["shed"],"replacement":{"node":"n2","address":"10.0.0.9"}}}"#,
        );
        let mut world = crate::world::World::new("home").manager("n1").worker("n2");
        let loss = note.loss.unwrap();
        assert_eq!(loss.clone().unfinished(&world.inventory).finding(), None);
        world.node_mut("n2").address = "10.0.0.9".to_owned();
        let help = loss.unfinished(&world.inventory).finding().unwrap().help();
        assert!(help.contains("`skep node replace n2 root@10.0.0.9`"), "{help}");
    }

    #[test]
    fn version_1_is_read_and_only_a_change_makes_a_newer_note() {
        let note = Absent::read(
            r#"{"version":1,"revision":4,"away":["n3"],"loss":{"nodes":["n1"],"words":["n1"],"heirs":{"n1":"n2"},"machines":[],
            "stopped":{},"comeback":"restarted","projects":["shed"],"services":[],"old_servers":{"media":"10.0.0.1"},"away":[]}}"#,
        );
        assert_eq!(note.away, ["n3".into()].into());
        assert_eq!(note.loss.as_ref().unwrap().comeback, Comeback::Restarted);
        assert_eq!(Absent::read(&note.text()), note);
        assert_eq!(note.clone().next(note.away.clone(), note.loss.clone()), note);
        assert_eq!(note.next([].into(), None).revision, 5);
        assert_eq!(Absent::default().next([].into(), None), Absent::default());
    }
}
