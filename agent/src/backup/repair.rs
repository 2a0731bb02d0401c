//! Repairs a damaged repository from the files of the volumes.
//!
//! restic does not store data again while its index has them. So the damaged packs leave the repository first.

use std::fs;
use std::path::Path;

use super::cause::is_damage;
use super::files::{make_folders, rename};
use super::job::Worker;
use super::places::{JOBS, STATE_TAG, volume_tag};
use super::restic::{LONG, Pass};
use super::upkeep::UNFINISHED;
use super::{Purpose, Unrepairable, now};
use crate::host::OWN_AUTHORITIES;
use crate::host::{Fault, text};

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
        (self.state.damage, self.state.check_failure, self.state.checked) = (None, None, now());
        self.restic.store_state(&self.state)
    }

    /// Stores all files again, which also completes the older backups that have them. Removes those that stay incomplete.
    fn copy_again(&mut self, unrepairable: Unrepairable) -> Result<(), Fault> {
        let (began, own) = (now(), &self.restic.own());
        for volume in self.volumes()?.iter().filter(|volume| !self.settings.mode(&volume.name).is_skipped()) {
            self.report(&format!("reading all files of {}", volume.name));
            self.restic.backup(&volume.path, &[UNFINISHED.to_owned()], Pass::Everything, LONG)?;
        }
        self.copy_all(&[], Purpose::Usual)?;
        self.tidy(false)?;
        if self.read_data(&[]).1.is_ok() {
            return Ok(());
        }
        let (mut removed, mut kept) = (Vec::new(), Vec::new());
        for (id, tags) in self.restic.snapshots(own)? {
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
        let (repository, (target, credentials)) =
            (&self.state.repository, self.restic.target_of(&self.restic.own()));
        let (from, script) = (format!("data/{pack:.2}/{pack}"), format!("{JOBS}/pack"));
        let mut command = if let Some(address) = repository.strip_prefix("s3:") {
            self.host.write_private(script.as_ref(), deletion(&text(self.host, &credentials)).as_bytes())?;
            let own = Path::new(OWN_AUTHORITIES).exists().then_some(["--cacert", OWN_AUTHORITIES]);
            let words = ["curl"].into_iter().chain(own.into_iter().flatten()).map(str::to_owned);
            words.chain([format!("-fsSK{script}"), format!("{address}/{from}")]).collect::<Vec<_>>()
        } else if repository.starts_with('/') {
            let folder = Path::new(repository);
            return make_folders(&folder.join(DAMAGED))
                .and_then(|()| rename(&folder.join(from), &folder.join(DAMAGED).join(pack)));
        } else {
            let folder = remote_folder(repository).replace('\\', r"\\").replace('"', "\\\"");
            let lines = format!("cd \"{folder}\"\n-mkdir {DAMAGED}\nrename {from} {DAMAGED}/{pack}\n");
            self.host.write_private(script.as_ref(), lines.as_bytes())?;
            let server = target.server.replace("-p ", "-oPort=");
            let (options, login) = server.rsplit_once(' ').unwrap_or(("", &server));
            let (user, host) = login
                .rsplit_once('@')
                .map_or((String::new(), login), |(user, host)| (format!("{user}@"), host));
            let words = format!(
                "sftp -b {script} {} {options} {user}[{host}]",
                self.restic.ssh_options(&credentials)
            );
            words.split_whitespace().map(str::to_owned).collect()
        };
        let ended = self.host.command(&command.remove(0)).args(command).run();
        let _ = fs::remove_file(script);
        ended?.expect_success(format!("{repository}/{from}")).map(drop)
    }
}

/// The path in `sftp:nas:PATH` or `sftp://nas/PATH`.
fn remote_folder(repository: &str) -> &str {
    let parts = match repository.strip_prefix("sftp://") {
        Some(url) => url.split_once('/'),
        None => repository.trim_start_matches("sftp:").split_once(':'),
    };
    parts.unwrap_or_default().1
}

/// The options of curl that delete an object with this login to S3.
fn deletion(login: &str) -> String {
    let value = |key: &str| {
        let value = login.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(" = "))?;
        Some(value.replace('\\', r"\\").replace('"', "\\\""))
    };
    let [key, secret] =
        ["aws_access_key_id", "aws_secret_access_key"].map(|key| value(key).unwrap_or_default());
    let token =
        value("aws_session_token").map(|token| format!("header = \"x-amz-security-token: {token}\"\n"));
    format!(
        "request = DELETE\nuser = \"{key}:{secret}\"\naws-sigv4 = \"aws:amz:{}:s3\"\nheader = \"x-amz-content-sha256: {}\"\n{}",
        value("region").as_deref().unwrap_or("us-east-1"),
        crate::resource::file::sha256(b""),
        token.unwrap_or_default()
    )
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_folder_on_a_server_is_read_from_each_form() {
        let forms = ["sftp:me@nas:/srv/a:b/n1", "sftp://me@nas:22//srv/n1", "sftp://me@[fd00::1]/backup/n1"];
        assert_eq!(forms.map(super::remote_folder), ["/srv/a:b/n1", "/srv/n1", "backup/n1"]);
    }
}
