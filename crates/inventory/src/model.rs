//! What the user wants: the inventory after loading, with every default filled in.
//!
//! Nothing here depends on YAML. [`super::load`] creates these types and refuses an inventory that contradicts itself.
//! So the planner can rely on every reference to a node, share or stack.
//!
//! The parts serialize as they are written in a file, for [`super::show`].

mod login;

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::time::Duration;

use ipnet::{IpNet, Ipv4Net};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::login::{Connection, FirstLogin, Jump, Login, Sudo};
pub use super::attached::{OwnTemplate, Templates};
pub use super::authorities::Authorities;
pub use super::boot::{Boot, RebootPolicy};
use super::external_shares::OtherServer;
use super::firewall::Firewall;
use super::floating::Floating;
use super::hardware::Hardware;
pub use super::placed::{LocalFile, Placed};
pub use super::plugins::{Plugin, PluginKind};

/// Everything that one inventory file asks for.
#[derive(Debug, Clone, Default)]
pub struct Inventory {
    /// The file it was read from, for messages.
    pub path: PathBuf,
    /// Name of the swarm. The swarm has it as a label, so that skep recognises its own swarm.
    pub name: String,
    /// Nodes in the order of the file.
    pub nodes: Vec<Node>,
    /// The Docker engine, the same on every node.
    pub engine: Engine,
    /// Directories shared over NFS, in the order of the file.
    pub shares: Vec<Share>,
    /// Files and folders of this computer that nodes get.
    pub files: Vec<Placed>,
    /// The stacks to run, each after the stacks that it needs.
    pub stacks: Vec<Stack>,
    /// Volume plugins that every node gets.
    pub plugins: Vec<Plugin>,
    /// Options of the swarm.
    pub swarm: Swarm,
    /// `compose_on` of the stacks. Hosts depend on it, also in a run that leaves the stacks out.
    pub projects: BTreeMap<String, NodeName>,
    /// The IDs of the findings that the user accepts.
    pub accepted: Vec<String>,
    /// The certificate authorities that nodes and skep trust.
    pub authorities: Authorities,
    /// The floating addresses.
    pub floating: Vec<Floating>,
    /// None if the firewall is off.
    pub firewall: Option<Firewall>,
    /// The disks and devices of the nodes that have some.
    pub hardware: BTreeMap<NodeName, Hardware>,
    /// What skep does about the boot settings of boards.
    pub boot: Boot,
    /// The user's own templates.
    pub templates: Templates,
    /// The user's own commands, in the order of the file.
    pub hooks: Vec<Hook>,
    /// The backups of volumes, if there are any.
    pub backup: Option<super::backup::Backup>,
    /// What `skep serve` does, if it runs.
    pub serve: Option<super::serve::Serve>,
    /// Where messages about problems go.
    pub notify: super::notify::Notify,
}

/// A stack of compose files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Stack {
    /// Its name.
    #[serde(skip)]
    pub name: String,
    /// Its compose files.
    pub files: Vec<PathBuf>,
    /// Files with variables.
    pub env_files: Vec<PathBuf>,
    /// Stacks that must run first.
    pub needs: Vec<String>,
    /// Its first name, with which the names of its volumes begin.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub was: Option<String>,
    /// The node on which Docker Compose runs it. None if the swarm runs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compose_on: Option<NodeName>,
    /// The folder of the node from which relative binds start. None if they start beside its files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub folder: Option<PathBuf>,
}

impl Inventory {
    /// The stack with this name.
    pub fn stack(&self, name: &str) -> Option<&Stack> {
        self.stacks.iter().find(|stack| stack.name == name)
    }

    /// The node on which Docker Compose runs a stack. None for any other name.
    pub fn compose_on(&self, stack: &str) -> Option<&NodeName> {
        self.projects.get(stack)
    }

    /// The stacks that Docker Compose runs on a node.
    pub fn projects_on(&self, node: &NodeName) -> Vec<&str> {
        self.projects.iter().filter(|(_, own)| *own == node).map(|(name, _)| name.as_str()).collect()
    }

    /// The node with this name.
    pub fn node(&self, name: &NodeName) -> Option<&Node> {
        self.nodes.iter().find(|node| &node.name == name)
    }

    /// Nodes that should be managers, in the order of the file.
    pub fn managers(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.role == Role::Manager)
    }

    /// The keys `disks` and `devices` of a node.
    pub fn hardware(&self, node: &NodeName) -> &Hardware {
        static NONE: Hardware = Hardware { disks: BTreeMap::new(), devices: BTreeMap::new() };
        self.hardware.get(node).unwrap_or(&NONE)
    }
}

/// A node's name in the inventory. Its hostname may be another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, serde::Deserialize)]
pub struct NodeName(pub String);

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl From<&str> for NodeName {
    fn from(name: &str) -> Self {
        Self(name.to_owned())
    }
}

/// A place in the inventory file; lines and columns count from 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Position {
    /// Line.
    pub line: u64,
    /// Column.
    pub column: u64,
}

/// One machine.
#[derive(Debug, Clone, Serialize)]
pub struct Node {
    /// Its name.
    #[serde(skip)]
    pub name: NodeName,
    /// The place of the name in the file.
    #[serde(skip)]
    pub place: Position,
    /// Where SSH connects to: an IP address, a host name, or a name that the ssh configuration knows.
    pub address: String,
    /// The `HostName` in the ssh configuration, if `address` is an alias there. Only looked up for servers of shares.
    #[serde(skip)]
    pub host_name: Option<String>,
    /// Its role in the swarm.
    pub role: Role,
    /// The hardware address of its network card, `aa:bb:cc:dd:ee:ff`. With it, skep finds the node after its IP address
    /// has changed.
    pub mac: Option<String>,
    /// The address at which other nodes reach it. None: found on the host.
    pub advertise: Option<IpAddr>,
    /// How to log in.
    #[serde(flatten)]
    pub login: Login,
    /// How to set up the node if it is freshly flashed. None: skep does not.
    pub first_login: Option<FirstLogin>,
    /// Labels of the swarm node.
    pub labels: BTreeMap<String, String>,
}

/// A node's role in the swarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Manages the swarm and keeps its state. Also runs tasks.
    Manager,
    /// Runs tasks only.
    Worker,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Manager => "manager",
            Self::Worker => "worker",
        })
    }
}

/// The Docker engine.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Engine {
    /// Where it comes from.
    pub source: EngineSource,
    /// Whether the inventory names the source. If it does, skep refuses an engine from another source. If not, any
    /// installed engine stays.
    #[serde(skip)]
    pub source_is_named: bool,
    /// Wanted version, with `*` for any characters: `28.*`. None: any version.
    pub version: Option<String>,
    /// Whether the engine's packages are held. None: unchanged.
    pub hold: Option<bool>,
    /// A repository that replaces Docker's own.
    pub repository: Option<Repository>,
    /// Proxies for apt and for the engine.
    pub proxy: Proxy,
    /// Users in the group `docker`.
    pub group: Vec<String>,
    /// Options for `daemon.json`. They are merged into a host's own options, and win over them.
    pub options: serde_json::Map<String, serde_json::Value>,
}

/// Where the Docker engine comes from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum EngineSource {
    /// Docker's own apt repository.
    Docker,
    /// The distribution's own packages.
    #[default]
    Distro,
    /// The engine that is already there. skep installs none.
    Keep,
}

/// An apt repository with Docker's packages that is not Docker's own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Repository {
    /// Its address.
    pub url: String,
    /// Its suite. None: the code name of the host's release.
    pub suite: Option<String>,
    /// The key that signs it.
    pub key: RepositoryKey,
    /// The OpenPGP fingerprint of the key, in capitals. None: the fingerprint of Docker's own key.
    #[serde(rename = "key_fingerprint")]
    pub fingerprint: Option<String>,
}

/// Where the key of a repository comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum RepositoryKey {
    /// Hosts fetch the key from this address.
    Url(String),
    /// A file on this computer. It has not been read yet.
    File(PathBuf),
    /// The key itself, armored.
    Text(String),
}

/// Proxies for apt and for the engine. They may contain a login, which skep masks wherever it shows them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, serde::Deserialize)]
pub struct Proxy {
    /// For `http://`.
    pub http: Option<String>,
    /// For `https://`.
    pub https: Option<String>,
    /// Hosts, domains and networks that are reached without a proxy.
    pub no_proxy: Vec<String>,
}

/// A directory that one node shares over NFS.
#[derive(Debug, Clone)]
pub struct Share {
    /// Its name in the inventory.
    pub name: String,
    /// The place of the name in the file.
    pub place: Position,
    /// The node that shares it.
    pub server: NodeName,
    /// The directory on the server.
    pub path: PathBuf,
    /// Who may mount it: addresses, networks, host names; never empty.
    pub clients: Vec<String>,
    /// Export options as in exports(5), in the order of the file.
    pub options: Vec<String>,
    /// Owner of the directory on the server.
    pub owner: Owner,
    /// Mode of the directory on the server.
    pub mode: u32,
    /// Whether an existing directory keeps its owner, because the inventory names none.
    pub keeps_owner: bool,
    /// Whether an existing directory keeps its mode, because the inventory names none.
    pub keeps_mode: bool,
    /// Where it is mounted, if anywhere.
    pub mount: Option<ShareMount>,
    /// The server, if it is not a node.
    pub elsewhere: Option<OtherServer>,
}

impl Share {
    /// Whether it is mounted over SMB, not NFS.
    pub fn is_smb(&self) -> bool {
        self.elsewhere.as_ref().is_some_and(|server| server.smb)
    }
}

/// Where and how a share is mounted.
#[derive(Debug, Clone, Serialize)]
pub struct ShareMount {
    /// Mount point on each node.
    pub at: PathBuf,
    /// The nodes that mount it, never its server.
    pub on: Vec<NodeName>,
    /// Mount options, in addition to those that skep always sets.
    pub options: Vec<String>,
    /// The path that clients ask the server for. Below an `fsid=0` root, it is shorter than the share's path.
    pub remote: PathBuf,
}

/// Numeric owner of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(into = "String")]
pub struct Owner {
    /// User.
    pub uid: u32,
    /// Group.
    pub gid: u32,
}

impl From<Owner> for String {
    fn from(owner: Owner) -> Self {
        format!("{}:{}", owner.uid, owner.gid)
    }
}

/// Options of the swarm itself.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Swarm {
    /// Networks from which Docker takes overlay networks. If empty: Docker's default, 10.0.0.0/8. Fixed when the swarm
    /// is created.
    pub address_pool: Vec<IpNet>,
    /// Prefix length of each overlay network. Fixed when the swarm is created.
    pub subnet_size: Option<u8>,
    /// How many finished tasks Docker keeps per slot.
    pub task_history: Option<i64>,
    /// Whether images that updates replace stay on the nodes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keep_images: bool,
    /// Whether a task with files waits for its predecessor. None if the inventory does not say.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub one_writer: Option<bool>,
}

impl Swarm {
    /// Docker's default for `address_pool`.
    pub const DEFAULT_POOL: IpNet = IpNet::V4(Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), 8));

    /// Docker's default for `subnet_size`.
    pub const DEFAULT_SUBNET_SIZE: u8 = 24;

    /// The networks from which a new swarm takes its overlay networks.
    pub fn pools(&self) -> Vec<IpNet> {
        if self.address_pool.is_empty() { vec![Self::DEFAULT_POOL] } else { self.address_pool.clone() }
    }
}

/// The user's own command, which runs before or after a phase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hook {
    /// Its name, unique in the inventory.
    pub name: String,
    /// Where it runs.
    pub place: HookPlace,
    /// Before or after the phase.
    pub when: When,
    /// The phase.
    pub phase: HookPhase,
    /// The script's file. None if the hook is a command.
    pub script: Option<PathBuf>,
    /// The command for `sh`, or the script's text.
    pub text: String,
    /// How long it may take.
    pub limit: Duration,
}

/// Where a hook runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HookPlace {
    /// On the computer that skep runs on.
    Controller,
    /// On these nodes.
    Nodes(Vec<NodeName>),
}

/// Before or after a phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum When {
    /// Before the phase. If the hook fails, its node does nothing more in this run.
    Before,
    /// After the phase, on the nodes where the whole phase succeeded.
    After,
}

impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Before => "before",
            Self::After => "after",
        })
    }
}

/// The phase that a hook belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum HookPhase {
    /// Packages of the distribution.
    Packages,
    /// Kernel modules and parameters.
    Kernel,
    /// The engine's options and state.
    Engine,
    /// Shared directories and NFS exports.
    Exports,
    /// Mounted shares.
    Mounts,
    /// Files and folders of your computer.
    Files,
    /// Swarm membership and roles.
    Swarm,
    /// Node labels.
    Labels,
    /// All phases: the hook runs before the first or after the last.
    All,
}
