//! Gives a further target the snapshots that the first one has just got, so that several targets cost one freeze.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use super::job::Worker;
use super::places::{CACHE, SETTINGS};
use super::restic::{LONG, Restic};
use super::target::remote_folder;
use super::volume::Volume;
use super::{Snapshot, relay};
use crate::host::Fault;

const PATH: &str = "/usr/local/bin:/usr/bin:/bin";

impl Worker<'_> {
    /// None if the volumes have to be read again.
    pub(super) fn copy_onward(&self, group: &[&Volume]) -> Option<Vec<Snapshot>> {
        if self.restic.target == 0 || !self.settings.copies_onward() {
            return None;
        }
        let mut copies = Vec::new();
        for volume in group {
            let made = self.progress.at_first_target.volumes.get(&volume.name)?.backup.as_ref()?;
            let copied = self.restic.copy_from_first(&made.id);
            let id = copied.inspect_err(|fault| self.report(&fault.to_string())).ok()?;
            copies.push(Snapshot { id, ..made.clone() });
        }
        Some(copies)
    }
}

impl Restic<'_> {
    /// Returns the ID of the copy.
    fn copy_from_first(&self, id: &str) -> Result<String, Fault> {
        let own = &self.own();
        let first = &self.settings.node;
        let folder = self.write_ssh(first, own)?;
        let mut options = self.general_options(own);
        options.push(format!("--repo={}", self.address_at(own, "to")));
        options.push(format!("--from-repo={}", self.address_at(first, "from")));
        options.push(format!("--from-password-file={SETTINGS}/password"));
        let command = self.bare_command(own).args(["copy", id]).args(options).limit(LONG);
        self.succeeded(own, command.env("PATH", format!("{folder}:{PATH}")).run())?;

        let listed = self.json(own, &["snapshots", "--json"])?;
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
