//! Notes in the backups which copy of a volume is the real one. The swarm's labels say so too, but are lost with the swarm.

use super::files::make_folders;
use super::folders::{is_folder, labelled_volume};
use super::job::Worker;
use super::{Presence, RealCopy, now};
use crate::host::Fault;

impl Worker<'_> {
    /// Copies what the labels of the swarm say. Only a manager can read them.
    pub(super) fn note_labels(&mut self) {
        let members = self.engine.members().unwrap_or_default();
        for member in &members {
            for (key, _) in member.labels().pairs().filter(|(_, value)| *value == "here") {
                // If several nodes have the label, each has data of its own.
                let is_only = members.iter().filter(|other| other.labels().get(key).is_some()).count() == 1;
                if let (Some(volume), Some(node), true) =
                    (labelled_volume(key), member.inventory_name(), is_only)
                {
                    self.state.real.insert(volume, RealCopy { node: node.to_owned(), time: now() });
                }
            }
        }
    }

    /// Begins a new generation of these volumes. The target gets it too, because the node may be lost before its next
    /// backup. A target that is away must not keep services down.
    pub(super) fn begin(&mut self, volumes: &[String], generation: u64) -> Result<(), Fault> {
        for volume in volumes {
            self.state.begin(volume, generation, &self.settings.node);
            if self.settings.mode(volume).is_skipped() {
                self.state.entry(volume).presence = Presence::Skipped;
            }
        }
        self.state.write(self.host)?;
        let stored = self.choose_holder().and_then(|()| self.restic.store_state(&self.state));
        self.if_away(stored, "the target gets this note with the next backup")
    }

    /// The user does without the old data of a volume. `dumps` may have them, until their commands run again.
    pub(super) fn start_empty(&mut self, name: &str, dumps: &[String]) -> Result<(), Fault> {
        dumps.iter().for_each(|dump| self.state.entry(dump).is_held = true);
        let presence = if self.settings.mode(name).is_skipped() { Presence::Skipped } else { Presence::Here };
        let entry = self.state.entry(name);
        (entry.presence, entry.is_new, entry.failure, entry.copy) = (presence, true, None, None);
        let labels = entry.labels.clone();
        self.state.write(self.host)?;
        if is_folder(name) {
            make_folders(name.as_ref())
        } else {
            self.engine.create(name, &labels).map(drop)
        }
    }
}
