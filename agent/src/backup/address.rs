//! How restic reaches a repository: its address, and the login to its server.

use super::Target;
use super::peers::{self, NODES, Peer, USER};
use super::places::{JOBS, PROGRAM, SETTINGS, STATE, credentials_file, repository_parts};
use super::restic::Restic;
use crate::host::text;
use crate::resource::file::sha256;

impl Restic<'_> {
    /// The target of a repository, and the path of the file with the login.
    pub(super) fn target_of(&self, repository: &str) -> (Target, String) {
        let number = repository_parts(repository).1;
        let mut target = self.settings.targets().into_iter().nth(number).unwrap_or_default();
        if let Some(holder) = self.holder(repository) {
            target.server = format!("{USER}@{}", holder.address);
        }
        (target, format!("{}/{}", self.folder, credentials_file(number)))
    }

    pub(super) fn is_on_nodes(&self, repository: &str) -> bool {
        self.settings
            .targets()
            .get(repository_parts(repository).1)
            .is_some_and(|target| target.folder == NODES)
    }

    /// The node that has a repository. None for other targets than `nodes`, or if no node has it.
    pub(super) fn holder(&self, repository: &str) -> Option<&Peer> {
        if !self.is_on_nodes(repository) {
            return None;
        }
        Peer::holder_of(&self.settings.peers, repository_parts(repository).0)
    }

    /// The address of a repository, for any command. Its [name in a state](super::Settings::repository) stays the same if it
    /// gets another holder.
    pub(super) fn address(&self, repository: &str) -> String {
        match self.holder(repository) {
            Some(holder) => format!("sftp:{}:/{}", holder.name, self.settings.repository(repository)),
            None if self.is_on_nodes(repository) => self.path_on_this_node(repository),
            None => self.settings.repository(repository),
        }
    }

    /// A holder reads its own disk directly. Files that it wrote that way would belong to root.
    pub(super) fn address_to_read(&self, repository: &str) -> String {
        match self.holder(repository) {
            Some(holder) if holder.name == self.this_node => self.path_on_this_node(repository),
            _ => self.address(repository),
        }
    }

    fn path_on_this_node(&self, repository: &str) -> String {
        format!("{}/{}", peers::folder(self.host), repository_parts(repository).0)
    }

    /// The options of `ssh` and `sftp` for the server of a repository.
    pub(super) fn ssh_options(&self, repository: &str) -> String {
        if let Some(holder) = self.holder(repository) {
            // A node that is its own holder may be slow, but is never gone. Of two equal options, the first counts.
            let patience = if holder.name == self.this_node {
                "-oConnectTimeout=180 -oServerAliveInterval=0 "
            } else {
                ""
            };
            let options = format!("{patience}{}", holder.ssh_options(&holder.known_hosts()));
            return format!("{options}{}", self.sharing(repository));
        }
        let credentials = self.target_of(repository).1;
        let has_key = !text(self.host, &credentials).is_empty();
        let key = if has_key { format!(" -oIdentitiesOnly=yes -i {credentials}") } else { String::new() };
        format!(
            "-oBatchMode=yes -oConnectTimeout=20 -oServerAliveInterval=15 -oServerAliveCountMax=8 \
             -oStrictHostKeyChecking=accept-new -oLogLevel=ERROR -oUserKnownHostsFile={STATE}/known_hosts{key}{}",
            self.sharing(repository)
        )
    }

    /// The options with which commands use one login to a server. `ufw limit` refuses the sixth login in 30 s.
    fn sharing(&self, repository: &str) -> String {
        let (target, credentials) = self.target_of(repository);
        let holder = self.holder(repository);
        let port = holder.map_or(0, |holder| holder.port);
        let server = sha256(format!("{} {port} {credentials}", target.server).as_bytes());
        let (socket, seconds) = match &self.shared_login {
            Some(of_job) => (of_job.display().to_string(), 60),
            // New settings must show that they can log in.
            None if self.folder != SETTINGS => (format!("{JOBS}/ssh-{}", std::process::id()), 3),
            None => (format!("{JOBS}/ssh"), 3),
        };
        format!(" -oControlMaster=auto -oControlPersist={seconds} -oControlPath={socket}-{server:.8}")
    }

    /// The command that speaks SFTP with the server of a repository. None if it has no such server.
    pub(super) fn sftp_command(&self, repository: &str) -> Option<String> {
        let server = self.target_of(repository).0.server;
        let ssh = format!("ssh {} {server} -s sftp", self.ssh_options(repository));
        if self.holder(repository).is_none() {
            return (!server.is_empty()).then_some(ssh);
        }
        // New settings come before their program.
        let agent = if self.folder == SETTINGS {
            PROGRAM.to_owned()
        } else {
            format!("/proc/{}/exe", std::process::id())
        };
        Some(format!("{agent} backup relay {ssh}"))
    }
}
