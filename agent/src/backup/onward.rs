//! Gives a further target the snapshots that the first one has just got, so that several targets cost one freeze.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use super::job::Worker;
use super::places::CACHE;
use super::restic::{LONG, Restic};
use super::target::remote_folder;
use super::unreadable::Made;
use super::volume::Volume;
use super::{Snapshot, relay};
use crate::host::Fault;

const PATH: &str = "/usr/local/bin:/usr/bin:/bin";

impl Worker<'_> {
    /// None if the volumes have to be read again.
    pub(super) fn copy_onward(&self, group: &[&Volume]) -> Option<Vec<Made>> {
        if self.restic.target == 0 || !self.settings.copies_onward() || !self.restic.has_disk {
            return None;
        }
        let mut copies = Vec::new();
        for volume in group {
            let made = self.progress.at_first_target.volumes.get(&volume.name)?.backup.as_ref()?;
            let copied = self.restic.copy_from_first(&made.id);
            let id = copied.inspect_err(|fault| self.report(&fault.to_string())).ok()?;
            copies.push(Made { snapshot: Snapshot { id, ..made.clone() }, unreadable: Default::default() });
        }
        Some(copies)
    }
}

impl Restic<'_> {
    /// Makes the repository. It divides files as that of another target does, or else it would store them twice once it has both
    /// copies and snapshots of its own.
    pub(super) fn init(&self) -> Result<(), Fault> {
        let others = (0..=self.settings.further.len()).filter(|target| *target != self.target);
        // restic has only one login for two buckets.
        let is_bucket = |name: &str| self.address(name).starts_with("s3:");
        let model = others
            .map(|target| self.at(target).own())
            .find(|other| !is_bucket(other) && matches!(self.glance(other), Ok(Some(_))));
        if model.is_some_and(|model| self.run_with(&model, &["init", "--copy-chunker-params"]).is_ok()) {
            return Ok(());
        }
        self.run(&["init"]).map(drop)
    }

    /// Returns the ID of the copy.
    fn copy_from_first(&self, id: &str) -> Result<String, Fault> {
        self.run_with(&self.settings.node, &["copy", id])?;
        self.made_from(id)
    }

    /// Runs a command that also reads another repository.
    fn run_with(&self, other: &str, arguments: &[&str]) -> Result<(), Fault> {
        let own = &self.own();
        let folder = self.write_ssh(other, own)?;
        let mut options = self.general_options(own);
        options.push(format!("--repo={}", self.address_at(own, "to")));
        options.push(format!("--from-repo={}", self.address_at(other, "from")));
        options.push(format!("--from-password-file={}/password", self.folder));
        let command = self.bare_command(own).args(arguments).args(options).limit(LONG);
        self.succeeded(own, command.env("PATH", format!("{folder}:{PATH}")).run()).map(drop)
    }

    /// The ID of the snapshot that restic has made from this one.
    pub(super) fn made_from(&self, id: &str) -> Result<String, Fault> {
        let listed = self.json(&self.own(), &["snapshots", "--json"])?;
        let mut all = listed.as_array().into_iter().flatten();
        let copy = all.find(|one| skep_docker::text(&one["original"]).starts_with(id));
        Ok(skep_docker::text(&copy.ok_or_else(|| Fault::new(id, "its copy is missing"))?["id"]).to_owned())
    }

    /// restic has only one option for the logins to both repositories. So it gets an `ssh` that knows the hosts `from` and
    /// `to`. Returns the folder with that.
    fn write_ssh(&self, from: &str, to: &str) -> Result<String, Fault> {
        let [from, to] = [from, to].map(|repository| self.sftp_command(repository).unwrap_or_default());
        let script = format!(
            "#!/bin/sh\nPATH={PATH}\n[ $1 = to ] || exec {from}\nexport {}=0\nexec {to}\n",
            relay::NEEDED
        );
        let folder = format!("{CACHE}/bin");
        let file = format!("{folder}/ssh");
        self.host.write_private(file.as_ref(), script.as_bytes())?;
        fs::set_permissions(&file, Permissions::from_mode(0o700)).map_err(|error| Fault::new(file, error))?;
        Ok(folder)
    }

    fn address_at(&self, repository: &str, host: &str) -> String {
        let address = self.address(repository);
        if address.starts_with("sftp:") {
            format!("sftp:{host}:{}", remote_folder(&address))
        } else {
            address
        }
    }
}
