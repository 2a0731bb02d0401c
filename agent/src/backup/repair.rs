//! Repairs a damaged repository from the files of the volumes.
//!
//! restic does not store data again while its index has them. So the damaged packs leave the repository first.

use std::path::Path;

use super::cause::is_damage;
use super::files::{make_folders, rename};
use super::job::Worker;
use super::owner::Tagged;
use super::places::{STATE_TAG, volume_tag};
use super::restic::{LONG, Pass};
use super::upkeep::UNFINISHED;
use super::{Purpose, Unrepairable, now};
use crate::host::Fault;

/// The folder of a repository that gets the damaged packs.
const DAMAGED: &str = "damaged";

impl Worker<'_> {
    pub(super) fn repair(&mut self, unrepairable: Unrepairable) -> Result<(), Fault> {
        self.open()?;
        self.report(&format!("reading all data in {}", self.state.repository));
        match self.read_data(&["--read-data"]) {
            (_, Ok(())) => self.report("nothing is damaged"),
            (_, Err(fault)) if !is_damage(&fault.cause) => return Err(fault),
            (packs, Err(fault)) => {
                self.state.damage = Some(fault);
                self.state.write(self.host)?;
                packs.iter().try_for_each(|pack| self.take_out(pack))?;
                self.restic.run(&["rebuild-index"])?;
                self.copy_again(unrepairable)?;
                self.report("reading all data again");
                self.read_data(&["--read-data"]).1?;
            }
        }
        self.restic.forget_damage()?;
        (self.state.damage, self.state.check_failure, self.state.checked) = (None, None, now());
        self.restic.store_state(&self.state)
    }

    /// Stores all files again, which also completes the older backups that have them. Removes those that stay incomplete.
    fn copy_again(&mut self, unrepairable: Unrepairable) -> Result<(), Fault> {
        let (began, own) = (now(), &self.restic.own());
        for volume in self.volumes()?.iter().filter(|volume| !self.settings.mode(&volume.name).is_skipped()) {
            self.report(&format!("reading all files of {}", volume.name));
            self.restic.backup_volume(volume, &[UNFINISHED.to_owned()], Pass::Everything, LONG)?;
        }
        self.copy_all(&[], Purpose::Usual)?;
        self.tidy(false)?;
        if self.read_data(&[]).1.is_ok() {
            return Ok(());
        }
        let (mut removed, mut kept) = (Vec::new(), Vec::new());
        for Tagged { id, tags } in self.restic.snapshots(own)? {
            match self.restic.read(own, &["stats", "--mode=raw-data", &id]) {
                Err(fault) if fault.cause.contains("not found") || is_damage(&fault.cause) => {}
                read => {
                    read?;
                    continue;
                }
            }
            let entry = self.state.volumes.iter().find(|(name, _)| tags.contains(&volume_tag(name)));
            let is_replaced =
                entry.is_some_and(|(_, entry)| entry.backup.as_ref().is_some_and(|last| last.time >= began));
            let name = format!(
                "{id:.8} of {}",
                entry.map(|(name, _)| name).or(tags.first()).map_or("", |name| name)
            );
            if is_replaced || unrepairable == Unrepairable::Remove || tags.iter().any(|tag| tag == STATE_TAG)
            {
                self.report(&format!("removing the snapshot {name}, which stays incomplete"));
                removed.push(id);
            } else {
                kept.push(name);
            }
        }
        self.restic.forget(&removed)?;
        for entry in self.state.volumes.values_mut() {
            entry.history.retain(|one| !removed.iter().any(|id| id.starts_with(&one.id)));
            if entry.backup.as_ref().is_some_and(|last| removed.iter().any(|id| id.starts_with(&last.id))) {
                entry.backup = entry.history.last().cloned();
            }
        }
        self.state.write(self.host)?;
        if kept.is_empty() {
            return Ok(());
        }
        Err(Fault::new(format!("the snapshots {}", kept.join(", ")), "they lack files, and their volumes cannot be copied again")
            .help("`skep volume restore VOLUME --as NAME` saves what is whole; `skep volume repair --force` removes them"))
    }

    /// Moves a pack into [`DAMAGED`], or deletes it from a bucket. restic before 0.17 has no command for that.
    fn take_out(&self, pack: &str) -> Result<(), Fault> {
        self.report(&format!("taking out the damaged pack {pack:.8}"));
        let repository = &self.restic.address(&self.restic.own());
        let from = format!("data/{pack:.2}/{pack}");
        let ended = if let Some(address) = repository.strip_prefix("s3:") {
            self.restic.ask_bucket("DELETE", &format!("{address}/{from}"))
        } else if repository.starts_with('/') {
            let folder = Path::new(repository);
            return make_folders(&folder.join(DAMAGED))
                .and_then(|()| rename(&folder.join(from), &folder.join(DAMAGED).join(pack)));
        } else {
            self.restic.ask_server(repository, &format!("-mkdir {DAMAGED}\nrename {from} {DAMAGED}/{pack}"))
        };
        ended?.expect_success(format!("{repository}/{from}")).map(drop)
    }
}
