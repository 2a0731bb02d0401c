//! The keys of nodes and of `defaults`, as they are written.

use std::ops::{Deref, Range};
use std::path::PathBuf;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::forms::Paths;
use crate::located_value::{Entries, Spot};
use crate::model::{Connection, Role, Sudo};
use crate::secret::Secret;

/// Values for all nodes that do not set a key themselves: a node without the keys that only one machine can have.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(description = "", schema_with = "defaults_schema")]
pub struct Defaults(NodeKeys);

impl Deref for Defaults {
    type Target = NodeKeys;

    fn deref(&self) -> &NodeKeys {
        &self.0
    }
}

/// The keys that only one machine can have.
const KEYS_OF_ONE_MACHINE: [&str; 6] = ["address", "mac", "advertise", "host_key", "connection", "disks"];

impl Defaults {
    /// The keys that only one machine can have and their places, if they are written here.
    pub(crate) fn keys_of_one_machine(&self) -> impl Iterator<Item = (&'static str, &Range<usize>)> {
        let NodeKeys { address, mac, advertise, host_key, connection, disks, .. } = &self.0;
        let texts = [address, mac, advertise, host_key].map(|text| text.as_ref().map(|text| &text.span));
        let spans = texts.into_iter().chain([
            connection.as_ref().map(|connection| &connection.span),
            disks.iter().next().map(|(at, _)| &at.span),
        ]);
        KEYS_OF_ONE_MACHINE.into_iter().zip(spans).filter_map(|(key, span)| Some((key, span?)))
    }
}

fn defaults_schema(generator: &mut SchemaGenerator) -> Schema {
    let mut schema = NodeKeys::json_schema(generator);
    schema.insert("description".into(), "Values for all nodes that do not set a key themselves.".into());
    schema.remove("required");
    if let Some(keys) = schema.get_mut("properties").and_then(|keys| keys.as_object_mut()) {
        keys.retain(|key, _| !KEYS_OF_ONE_MACHINE.contains(&key.as_str()));
    }
    schema
}

/// One machine.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Node")]
pub struct NodeKeys {
    /// Where SSH connects to: an IP address, a host name, or a name that your ssh configuration knows.
    #[schemars(required)]
    pub address: Option<Spot<String>>,
    /// Hardware address of its network card, `aa:bb:cc:dd:ee:ff`. With it, skep finds the machine in your computer's
    /// network after its IP address has changed.
    pub mac: Option<Spot<String>>,
    /// Role in the swarm. A swarm needs 1, 3, 5 or 7 managers.
    pub role: Option<Role>,
    /// The IP address at which the other nodes reach this node. Default: found on the node.
    pub advertise: Option<Spot<String>>,
    /// With `local`, skep needs no SSH if it runs on this node. For one node at most. Default: `ssh`.
    pub connection: Option<Spot<Connection>>,
    /// User to log in as. Default: from your ssh configuration, else your own user name.
    pub user: Option<Spot<String>>,
    /// TCP port of the SSH server. Default: from your ssh configuration, else 22.
    #[schemars(range(min = 1))]
    pub port: Option<Spot<u16>>,
    /// Private key file, or a list; relative to the inventory's folder, `~/` is your home.
    pub key: Option<Paths>,
    /// More private key files to try.
    pub keys: Option<Paths>,
    /// Where the password for SSH comes from; never the password itself.
    pub password: Option<Spot<Secret>>,
    /// Where the passphrase of encrypted key files comes from. Default: you are asked for it.
    pub key_passphrase: Option<Spot<Secret>>,
    /// Fingerprint that the host's key must have, as `ssh-keygen -lf` prints it: `SHA256:…`.
    pub host_key: Option<Spot<String>>,
    /// The known_hosts file to read and to add to. Default: from your ssh configuration, else `~/.ssh/known_hosts`.
    pub known_hosts: Option<Spot<PathBuf>>,
    /// Jump hosts, `[USER@]HOST[:PORT]`, separated by commas, or `none`. Default: from your ssh configuration.
    pub jump: Option<Spot<String>>,
    /// Command whose standard streams lead to the SSH server, as ProxyCommand in ssh_config(5).
    pub proxy_command: Option<Spot<String>>,
    /// How commands run as root. Default: `auto`.
    pub sudo: Option<Sudo>,
    /// Where the password for sudo comes from; never the password itself. Default: you are asked if sudo wants one.
    pub sudo_password: Option<Spot<Secret>>,
    /// How to set up this machine if it is freshly flashed.
    pub first_login: Option<FirstLogin>,
    /// Labels of the swarm node, added to those of `defaults`.
    #[serde(default)]
    pub labels: Entries<Spot<String>>,
    /// Data disks, by their mount points.
    #[serde(default, skip_serializing_if = "Entries::is_empty")]
    pub disks: Entries<crate::hardware::DiskKeys>,
    /// Devices that services may use, or folders of them, by names of your choice: `gpu: /dev/dri`.
    #[serde(default, skip_serializing_if = "Entries::is_empty")]
    pub devices: Entries<Spot<String>>,
    /// Whether the node is written as only its address: `n1: 192.168.2.1`.
    #[serde(skip)]
    pub only_address: bool,
}

/// How to set up a freshly flashed machine. `first_login: {}` is enough for Armbian's images.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FirstLogin {
    /// The image's own user. Default: `root`.
    pub user: Option<Spot<String>>,
    /// Where the image's password comes from; never the password itself. Default: the password of Armbian's images.
    pub password: Option<Spot<Secret>>,
    /// Files with the public keys to install. Default: the public halves of the key files that skep logs in with.
    pub keys: Option<Paths>,
    /// Where the password comes from that replaces the image's password. Default: a random one, which skep does not keep.
    pub new_password: Option<Spot<Secret>>,
    /// User to create, with sudo and the same keys. Default: the node's `user`, if that is not the image's own user.
    pub account: Option<Spot<String>>,
    /// Time zone, such as `Europe/Berlin`. Default: unchanged.
    pub time_zone: Option<Spot<String>>,
    /// Locale, such as `en_GB.UTF-8`. Default: unchanged.
    pub locale: Option<Spot<String>>,
    /// Host name; `keep` leaves it unchanged. Default: the node's name.
    pub hostname: Option<Spot<String>>,
    /// Whether the SSH server then accepts only keys, no passwords. Has no effect if the node has a `password`.
    /// Default: true.
    pub keys_only: Option<bool>,
}
