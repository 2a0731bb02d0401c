//! The target `nodes`: each repository is on one node, its holder, and all nodes reach it over SFTP.
//!
//! A node logs in with its own host key, so the target needs no further secret.

use serde::{Deserialize, Serialize};

use super::places::{JOBS, SETTINGS};
use super::restic::Restic;
use super::stand_in::of_repository;
use super::target::is_node_name;
use super::volume::REPLACED;
use super::{Entry, Settings, State};
use crate::host::{Fault, Host, files_in, text};
use crate::resource::file::sha256;

/// The name of the target, and of the folder with the repositories on a holder.
pub const NODES: &str = "nodes";
/// The account on a holder.
pub const USER: &str = "skep-backup";
/// The folder that this account sees, unless the inventory names another one.
pub const USUAL_FOLDER: &str = "/var/backups/skep";
/// The settings of sshd for this account.
pub const SSHD_FILE: &str = "/etc/ssh/sshd_config.d/60-skep-backup.conf";
/// The keys that may log in.
pub const KEYS_FILE: &str = "/etc/ssh/skep-backup.keys";
/// The key of a node, as a server and as a client.
pub const HOST_KEY: &str = "/etc/ssh/ssh_host_ed25519_key";
/// A tenth of the disk of a holder stays free, but no more than this.
pub const MOST_RESERVED: u64 = 5 << 30;
/// The file in a repository with the time of each volume's newest copy. The status reads it without restic.
const NOTE: &str = "copies.json";

/// A node, as the others know it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// Its name in the inventory.
    pub name: String,
    /// The address of its SSH server.
    pub address: String,
    /// The port of that server.
    pub port: u16,
    /// The public part of its [`HOST_KEY`].
    pub key: String,
    /// The nodes whose repositories it has, also former ones.
    pub holds: Vec<String>,
    /// Whether it holds none, but may [stand in](super::stand_in).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_spare: bool,
}

/// What a host has as a holder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holding {
    /// The text of [`SSHD_FILE`], followed by that of [`KEYS_FILE`].
    pub login: String,
    /// The repositories. Each state has only the name of its node and the newest backups.
    pub repositories: Vec<State>,
    /// The nodes whose repositories are closed, because another holder is about to get them.
    pub leaving: Vec<String>,
    /// The repositories for whose holders it [stands in](super::stand_in), or has lately.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub standing_in: Vec<State>,
    /// The folders with repositories that newer ones have replaced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub set_aside: Vec<String>,
}

impl Peer {
    /// Whether the other nodes can log in there.
    pub fn takes_backups(&self) -> bool {
        self.is_spare || !self.holds.is_empty()
    }

    /// The holder of a node's repository.
    pub fn holder_of<'p>(peers: &'p [Self], node: &str) -> Option<&'p Self> {
        peers.iter().find(|peer| {
            of_repository(node) == Some(&peer.name) || peer.holds.iter().any(|held| held == node)
        })
    }

    /// The options of `ssh` and `sftp` for a login. `known_hosts` is a file with its key.
    pub fn ssh_options(&self, known_hosts: &str) -> String {
        // Containers may be frozen, so a holder that has lost its power is given up soon.
        format!(
            "-F /dev/null -oBatchMode=yes -oConnectTimeout=15 -oServerAliveInterval=5 -oServerAliveCountMax=4 \
             -oStrictHostKeyChecking=yes -oCheckHostIP=no -oUserKnownHostsFile={known_hosts} -oLogLevel=ERROR \
             -oIdentitiesOnly=yes -i {HOST_KEY} -oPort={}",
            self.port
        )
    }

    /// The file with its key. Old and new settings are in use at the same time, so each key has its own.
    pub(super) fn known_hosts(&self) -> String {
        format!("{JOBS}/host-{:.16}", sha256(self.key.as_bytes()))
    }

    pub(super) fn write_known_hosts(&self, host: &Host) -> Result<(), Fault> {
        let file = self.known_hosts();
        if host.path(&file).exists() {
            return Ok(());
        }
        host.write_private(file.as_ref(), format!("* {}\n", self.key).as_bytes())
    }
}

impl Holding {
    /// None if its folder cannot be listed, as on a failing disk.
    pub(crate) fn listed(host: &Host) -> Option<Self> {
        Some(Self::with_entries(host, host.names(&folder(host)).ok()?))
    }

    /// What can be reached now.
    pub(crate) fn read(host: &Host) -> Self {
        Self::with_entries(host, host.names(&folder(host)).unwrap_or_default())
    }

    fn with_entries(host: &Host, names: Vec<String>) -> Self {
        let folder = folder(host);
        let mut holding = Self { login: text(host, SSHD_FILE) + &text(host, KEYS_FILE), ..Self::default() };
        for name in names {
            let has = |file: &str| host.path(format!("{folder}/{name}/{file}")).is_file();
            let note = |node: &str| {
                let note = State::parse(text(host, &format!("{folder}/{name}/{NOTE}")).as_bytes());
                State { repository: node.to_owned(), ..note.unwrap_or_default() }
            };
            if let Some((node, _)) = name.split_once('+') {
                holding.standing_in.push(note(node));
            } else if name.contains("@old-") {
                holding.set_aside.push(format!("{folder}/{name}"));
            } else if is_node_name(&name) && has("config.leaving") {
                holding.leaving.push(name);
            } else if is_node_name(&name) && has("config") {
                holding.repositories.push(note(&name));
                holding.set_aside.extend(has_other_holder(host, &name).then(|| format!("{folder}/{name}")));
            }
        }
        let beside = files_in(host, folder.trim_end_matches(NODES).trim_end_matches('/'));
        holding.set_aside.extend(beside.into_iter().filter(|path| path.contains(REPLACED)));
        holding
    }

    /// Whether it has the repository of a node, ready for use.
    pub fn has(&self, node: &str) -> bool {
        self.repositories.iter().any(|state| state.repository == node)
    }
}

/// Whether a repository has got another holder, as while this one was off.
fn has_other_holder(host: &Host, name: &str) -> bool {
    let settings = Settings::read(host, SETTINGS).unwrap_or_default();
    Peer::holder_of(&settings.peers, name).is_some_and(|holder| holder.name != settings.node)
}

/// The folder with the repositories that this host holds.
pub(super) fn folder(host: &Host) -> String {
    format!("{}/{NODES}", login_folder(host).as_deref().unwrap_or(USUAL_FOLDER))
}

/// The folder that the account sees. None if sshd has no settings for it.
pub(super) fn login_folder(host: &Host) -> Option<String> {
    let settings = text(host, SSHD_FILE);
    let root = settings.lines().find_map(|line| line.trim().strip_prefix("ChrootDirectory "))?;
    Some(root.trim_matches('"').to_owned())
}

impl Restic<'_> {
    /// Leaves the [`NOTE`] with the holder, if the target is `nodes`. It is not encrypted, so it has no labels.
    pub(super) fn leave_note(&self, state: &State) -> Result<(), Fault> {
        let own = self.own();
        if self.holder(&own).is_none() {
            return Ok(());
        }
        let mut note = State { version: State::VERSION, ..State::default() };
        for (name, entry) in state.volumes.iter().filter(|(_, entry)| entry.presence.is_copied()) {
            *note.entry(name) =
                Entry { backup: entry.backup.clone(), larger: entry.larger.clone(), ..Entry::default() };
        }
        let file = format!("{JOBS}/{NOTE}");
        self.host.write_private(file.as_ref(), &serde_json::to_vec(&note).unwrap_or_default())?;
        let commands = format!("put -f {file} {NOTE}.new\nrename {NOTE}.new {NOTE}");
        self.ask_server(&self.address(&own), &commands)?.expect_success(&state.repository).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::host;

    #[test]
    fn a_folder_that_cannot_be_listed_is_not_taken_for_an_empty_one() {
        let (_root, host) = host(&[("var/backups/skep/other", "")]);
        assert_eq!(Holding::listed(&host), Some(Holding::default()));
        std::os::unix::fs::symlink(NODES, host.path(folder(&host))).expect("a link to itself");
        assert_eq!(Holding::listed(&host), None);
    }
}
