//! The inventory file as written, key by key, before defaults are filled in.
//!
//! The doc comments of these types are the descriptions in the JSON Schema, which editors show to the user.

mod node;

use std::path::PathBuf;

pub use node::{Defaults, FirstLogin, NodeKeys};
use schemars::JsonSchema;
use serde::Deserialize;

use super::boot;
use super::forms;
use super::located_value::{Entries, Spot};
use super::model::{EngineSource, HookPhase, When};

/// An inventory: the machines of one Docker Swarm, and what each should be.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(
    title = "skep inventory",
    extend("required" = ["nodes"]),
    extend("patternProperties" = {"^x-": {"description": "Your own keys, for YAML anchors. skep ignores them."}})
)]
pub struct File {
    /// Where the JSON Schema of this file is, for editors. skep does not read it.
    #[serde(rename = "$schema")]
    pub schema: Option<String>,
    /// Name of the swarm. Default: `swarm`.
    pub name: Option<Spot<String>>,
    /// Values for all nodes that do not set a key themselves.
    #[serde(default)]
    pub defaults: Defaults,
    /// The machines. Each key is a name of your choice.
    #[serde(default, deserialize_with = "forms::nodes")]
    #[schemars(schema_with = "forms::nodes_schema")]
    pub nodes: Option<Spot<Entries<NodeKeys>>>,
    /// The Docker engine, the same on every node.
    #[serde(default)]
    pub engine: Engine,
    /// Directories that one node shares with others over NFS. Each key is a name of your choice.
    #[serde(default)]
    pub shares: Entries<Share>,
    /// Files and folders of your computer that nodes get. Each key is a name of your choice.
    #[serde(default)]
    pub files: Entries<Files>,
    /// Compose files that run on the swarm, by the names of their stacks.
    #[serde(default)]
    pub stacks: Entries<Stack>,
    /// Volume plugins that every node gets, by the names that services use as `driver`.
    #[serde(default)]
    pub plugins: Entries<Plugin>,
    /// Options of the swarm itself.
    #[serde(default)]
    pub swarm: Swarm,
    /// A file with the certificates of your own certificate authorities (CAs), in PEM, relative to the inventory's folder. The engines,
    /// git, restic, `skep serve` and skep on this computer trust them. Default: none.
    pub ca: Option<Spot<PathBuf>>,
    /// Addresses that move to a node whose service answers. Each key is a name of your choice.
    #[serde(default)]
    pub floating: Entries<super::floating::FloatingKeys>,
    /// Whether the ports of the swarm and of NFS are closed to other machines. With `auto`, they stay open on a node
    /// whose kernel has no nftables. Default: false.
    pub firewall: Option<Spot<super::firewall::FirewallKeys>>,
    /// The IDs of findings that you know and accept, as `skep audit` shows them in brackets. Default: none.
    #[serde(default)]
    pub accept: Vec<Spot<String>>,
    /// Boot settings of boards that containers need.
    #[serde(default)]
    pub boot: boot::BootKeys,
    /// Folder with your own templates, relative to the inventory's folder. They replace skep's templates with the same
    /// name. `skep templates ls` lists them. Default: none.
    pub templates: Option<Spot<PathBuf>>,
    /// Your own commands, which run before or after a phase that has something to do.
    #[serde(default)]
    pub hooks: Vec<Hook>,
    /// Backups of volumes and shares. Default: none.
    pub backup: Option<Spot<super::backup::BackupKeys>>,
    /// Lets a manager deploy each push to a repository, and new images. Default: nothing of skep runs on the nodes.
    pub serve: Option<Spot<super::serve::ServeKeys>>,
    /// Where messages about problems go: one target or a list. `skep serve` and `skep status --notify` send them.
    pub notify: Option<super::notify::TargetKeys>,
    /// A URL that is called every five minutes while the cluster is watched, so that its server notices if that stops.
    pub heartbeat: Option<Spot<super::notify::AddressKey>>,
    /// When warnings wait, in the time zone of the machine that sends them: `"22:00-07:00"`. Default: `never`.
    pub quiet_hours: Option<Spot<String>>,
    /// The most messages of one day. Later ones wait for a summary on the next day. Default: 30.
    #[schemars(range(min = 1))]
    pub messages_per_day: Option<Spot<u32>>,
}

impl File {
    /// The nodes with their names, in the order of the file.
    pub(super) fn nodes(&self) -> impl Iterator<Item = (&Spot<String>, &NodeKeys)> {
        self.nodes.iter().flat_map(|nodes| nodes.iter())
    }
}

/// A file or folder of your computer that nodes get. If it changes, or is taken out of the inventory, so it does on the
/// nodes. Other files in the same folder stay.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Files {
    /// The file or folder, relative to the inventory's folder.
    #[schemars(required)]
    pub from: Option<Spot<PathBuf>>,
    /// Its path on the nodes.
    #[schemars(required)]
    pub to: Option<Spot<String>>,
    /// The nodes that get it. Default: `[all]`.
    pub on: Option<Vec<Spot<String>>>,
    /// Numeric owner on the nodes, `"1000:1000"`. Default: `"0:0"` for new files; others keep their owner.
    pub owner: Option<Spot<String>>,
    /// Mode of the files, in octal. Default: `"0755"` for programs, else `"0644"`. Private files stay private, and
    /// files that were there before keep their mode.
    pub mode: Option<Spot<String>>,
    /// Whether the files are templates. They can use `node` (`name`, `address`, `role`, `labels`), `nodes` and `cluster`.
    /// Default: false.
    pub template: Option<bool>,
    /// Whether services that bind them restart after a change. Default: false.
    pub restart: Option<bool>,
}

/// A stack: the services of one or more compose files.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Stack {
    /// Its compose files, relative to the inventory's folder. Later files win.
    #[schemars(required, length(min = 1))]
    #[serde(default)]
    pub files: Vec<Spot<PathBuf>>,
    /// Files with variables. Default: the `.env` beside the first compose file.
    #[serde(default)]
    pub env_files: Vec<Spot<PathBuf>>,
    /// Stacks that must run first.
    #[serde(default)]
    pub needs: Vec<Spot<String>>,
    /// The first name of a stack that you have renamed. Its volumes keep the names that they had then.
    pub was: Option<Spot<String>>,
    /// The node on which Docker Compose runs it, beside the swarm.
    pub compose_on: Option<Spot<String>>,
    /// The folder of the node from which binds such as `./data` start. Default with `compose_on`: `/srv/compose/STACK`.
    pub folder: Option<Spot<String>>,
}

/// A volume plugin: an image that engines run, or a program that runs beside them.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Plugin {
    /// The image: `vieux/sshfs:latest`.
    pub image: Option<Spot<String>>,
    /// Settings of the image, as `NAME=VALUE`. Plans and journals contain them.
    #[serde(default)]
    pub settings: Vec<Spot<String>>,
    /// The program for each architecture: `amd64`, `arm64`, `armhf`.
    #[serde(default)]
    pub program: Entries<Download>,
    /// Arguments of the program. Plans and journals contain them.
    #[serde(default)]
    pub arguments: Vec<Spot<String>>,
}

/// A program that nodes download.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Download {
    /// Its address.
    #[schemars(required)]
    pub url: Option<Spot<String>>,
    /// Its SHA-256, in hexadecimal.
    #[schemars(required)]
    pub sha256: Option<Spot<String>>,
}

/// The Docker engine.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Engine {
    /// Where the engine comes from. Default: `distro` if a node has no engine. An installed engine stays.
    pub source: Option<EngineSource>,
    /// Upstream version, with `*` for any characters: `"28.*"`. Default: the version that the source has.
    pub version: Option<Spot<String>>,
    /// Whether only skep changes the engine's packages. They are held, and unattended-upgrades ignores them. Default:
    /// true with `source: docker` or a `version`.
    pub hold: Option<bool>,
    /// For `source: docker`: a repository that replaces Docker's own, such as a mirror in your network.
    pub repository: Option<Spot<Repository>>,
    /// Proxies for apt and for the engine.
    pub proxy: Option<Proxy>,
    /// Mirrors of Docker Hub that the engine pulls from: `https://…`.
    #[serde(default)]
    pub registry_mirrors: Vec<Spot<String>>,
    /// Users to add to the group `docker`. On a node, they have the power of root.
    #[serde(default)]
    pub group: Vec<Spot<String>>,
    /// Options for `/etc/docker/daemon.json`. They are merged into a node's own options, and win over them.
    #[serde(default)]
    pub options: Entries<Spot<serde_json::Value>>,
}

/// An apt repository with Docker's packages.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Repository {
    /// Its address: `https://…`, `http://…`, or `file:/…` for a folder on each node.
    #[schemars(required)]
    pub url: Option<Spot<String>>,
    /// Its suite. A suite that ends with `/` has no components. Default: the code name of the node's release.
    pub suite: Option<Spot<String>>,
    /// The key that signs it: a URL from which nodes fetch the key, or a file, relative to the inventory's folder.
    /// Default: `gpg` below `url`.
    pub key: Option<Spot<String>>,
    /// OpenPGP fingerprint of that key, 40 hexadecimal digits. Default: the fingerprint of Docker's own key.
    pub key_fingerprint: Option<Spot<String>>,
}

/// Proxies for apt and for the engine.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Proxy {
    /// For `http://`: `http://proxy.example.net:3128`.
    pub http: Option<Spot<String>>,
    /// For `https://`. Default: the proxy for `http://`.
    pub https: Option<Spot<String>>,
    /// Hosts, domains (`.example.net`) and networks that are reached without a proxy.
    #[serde(default)]
    pub no_proxy: Vec<Spot<String>>,
}

/// A directory that one node shares over NFS, or that a NAS shares already (`from`).
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Share {
    /// The node that shares it.
    pub server: Option<Spot<String>>,
    /// The directory on the server. skep creates it if it does not exist.
    pub path: Option<Spot<String>>,
    /// Who may mount it: addresses, networks (`192.168.2.0/24`), host names, netgroups (`@name`).
    #[schemars(length(min = 1))]
    pub clients: Option<Vec<Spot<String>>>,
    /// Export options as in exports(5). Default: `[rw, sync, no_subtree_check]`.
    pub options: Option<Vec<Spot<String>>>,
    /// Numeric owner of the directory, `"1000:1000"`. Default: unchanged; for a new directory `anonuid:anongid` with
    /// `all_squash`, else `"0:0"`.
    pub owner: Option<Spot<String>>,
    /// Mode of the directory, in octal. Default: unchanged; for a new directory `"0775"`.
    pub mode: Option<Spot<String>>,
    /// Where it is mounted. Default: nowhere.
    pub mount: Option<Mount>,
    /// Instead of a node's directory: a share of another server, `nas.lan:/volume1/media` (NFS) or `//nas.lan/films`
    /// (SMB).
    pub from: Option<Spot<String>>,
    /// For SMB: a file of your computer with the lines `username=` and `password=`. Default: mount it as a guest.
    pub credentials: Option<Spot<PathBuf>>,
}

/// Where and how a share is mounted.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Mount {
    /// Mount point, the same on each node.
    pub at: Spot<String>,
    /// The nodes that mount it. Default: `[all]`, every node but the server.
    pub on: Option<Vec<Spot<String>>>,
    /// More mount options. skep always sets some of its own.
    #[serde(default)]
    pub options: Vec<Spot<String>>,
    /// The path to ask the server for. Default: the share's path; below an `fsid=0` share, the rest of it.
    pub remote: Option<Spot<String>>,
}

/// Options of the swarm itself.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Swarm {
    /// Networks from which Docker takes overlay networks. Fixed when the swarm is created. Default: Docker's own,
    /// `10.0.0.0/8`.
    #[serde(default)]
    pub address_pool: Vec<Spot<String>>,
    /// Prefix length of each overlay network. Fixed when the swarm is created. Default: Docker's own, 24.
    #[schemars(range(min = 8, max = 29))]
    pub subnet_size: Option<Spot<u8>>,
    /// How many finished tasks Docker keeps per slot. Default: Docker's own, 5.
    pub task_history: Option<i64>,
    /// Leave images on the nodes after updates have replaced them. By default, skep removes those that no rollback needs.
    #[serde(default)]
    pub keep_images: bool,
    /// Let a task with files wait until its predecessor on the same node has ended, through a wrapper around runc.
    /// Default: true with `backup` and several nodes, or if a service with files has a `stop_grace_period` of over a minute.
    pub one_writer: Option<bool>,
}

/// Your own command, which runs before or after a phase. It may run more than once. It gets the variables `SKEP_NODE`,
/// `SKEP_PHASE` and `SKEP_RUN`.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Hook {
    /// A name of your choice: lower-case letters, digits and `-`.
    pub name: Spot<String>,
    /// Where it runs: names of nodes, `[all]`, or `[controller]` for your own computer. Default: `[all]`.
    pub on: Option<Vec<Spot<String>>>,
    /// Before or after the phase.
    pub when: When,
    /// The phase. The hook runs on the nodes that have something to do in this phase.
    pub phase: HookPhase,
    /// The command, for `sh`.
    pub run: Option<Spot<String>>,
    /// Instead of `run`: a script file, relative to the inventory's folder. It is run by the program in its `#!` line,
    /// else by `sh`.
    pub script: Option<Spot<PathBuf>>,
    /// After this time, skep stops the hook. Default: `10m`.
    #[serde(default, deserialize_with = "super::forms::seconds")]
    #[schemars(schema_with = "super::forms::seconds_schema")]
    pub timeout: Option<Spot<u64>>,
}
