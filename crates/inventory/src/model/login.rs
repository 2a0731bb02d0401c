//! How skep logs in to a node, also for the first time.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{HostArg, SecretSource};

/// How to log in to a node. Missing values come from the user's ssh configuration, then from the defaults named here.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Login {
    /// How skep reaches the node. None: over SSH.
    pub connection: Option<Connection>,
    /// Whether the connection is local, and skep has found that it runs on this node.
    #[serde(skip)]
    pub is_this_computer: bool,
    /// Remote user. Default: the local user's name.
    pub user: Option<String>,
    /// TCP port of sshd. Default: 22.
    pub port: Option<u16>,
    /// Private key files to try. Default: `~/.ssh/id_*`.
    pub keys: Vec<PathBuf>,
    /// Where the password comes from. None: the user is asked if one is needed.
    pub password: Option<SecretSource>,
    /// Where the passphrase of encrypted key files comes from. None: the user is asked.
    pub key_passphrase: Option<SecretSource>,
    /// Fingerprint (`SHA256:…`) that the host's key must have.
    pub host_key: Option<String>,
    /// The known_hosts file to read and to add to. Default: `~/.ssh/known_hosts`.
    pub known_hosts: Option<PathBuf>,
    /// The jump hosts to go through.
    pub jump: Option<Jump>,
    /// A command whose standard streams lead to sshd, instead of a jump host.
    pub proxy_command: Option<String>,
    /// How commands run as root.
    pub sudo: Sudo,
    /// Where the password for sudo comes from. None: the user is asked.
    pub sudo_password: Option<SecretSource>,
}

/// How skep reaches a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Connection {
    /// Over SSH.
    Ssh,
    /// Without SSH if skep runs on this node, and over SSH from other computers.
    Local,
}

/// How to set up a freshly flashed machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FirstLogin {
    /// The image's own user.
    pub user: String,
    /// Where the image's password comes from. None: the password of Armbian's images.
    pub password: Option<SecretSource>,
    /// Files with public keys to install. If empty: the public halves of the login's key files.
    pub keys: Vec<PathBuf>,
    /// Where the password comes from that replaces the image's password. None: a random password.
    pub new_password: Option<SecretSource>,
    /// User to create, with sudo and the same keys.
    pub account: Option<String>,
    /// Time zone, by its name below `/usr/share/zoneinfo`. None: unchanged.
    pub time_zone: Option<String>,
    /// Locale, as in `LANG`. None: unchanged.
    pub locale: Option<String>,
    /// Host name. None: unchanged.
    pub hostname: Option<String>,
    /// Whether the SSH server then accepts only keys, no passwords.
    pub keys_only: bool,
}

/// The jump hosts on the way to a node.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize)]
#[serde(into = "String")]
pub enum Jump {
    /// None, whatever the ssh configuration says.
    None,
    /// These hosts, the first one first. Never empty.
    Via(Vec<HostArg>),
}

impl From<Jump> for String {
    fn from(jump: Jump) -> Self {
        let Jump::Via(hops) = jump else { return "none".to_owned() };
        hops.iter().map(HostArg::to_string).collect::<Vec<_>>().join(",")
    }
}

/// How commands run as root.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Sudo {
    /// With sudo, or with doas if sudo is missing. Neither if the user is root.
    #[default]
    Auto,
    /// With sudo, even if the user is root.
    Always,
    /// As the user who logs in.
    Never,
    /// With doas.
    Doas,
}
