//! Test nodes on this computer, to try out skep and for its tests. Each node is a real Debian system with its own
//! service manager, sshd and apt. The nodes run in namespaces, or in emulators as machines, and share a private bridge.
//!
//! A lab is a folder. Everything that a lab creates outside its folder has the lab's ID in its name, and is recorded in
//! the folder first. So [`Lab::down`] removes exactly that, even if skep was killed in between. Nodes keep running when
//! skep ends. Other processes of this computer do not see a lab's mounts.
//!
//! All functions here block, so call them from a thread that may block.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

mod arch;
mod base;
mod cgroup;
mod command;
mod down;
mod error;
mod inventory;
mod lock;
mod machine;
mod network;
mod node;
mod ownership;
mod parameters;
mod prerequisites;
mod process;
mod recipe;
mod release;
mod signal;
mod sources;
mod state;
#[cfg(target_os = "linux")]
#[cfg(test)]
mod testing;
mod tree;
mod up;

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use arch::Arch;
pub use error::LabError;
pub use prerequisites::{Package, install, missing, missing_for, unavailable};
pub use up::up;

use lock::Lock;
use node::Unit;
use state::{Id, State};

/// How long to wait for another skep that works on the same lab.
const LAB_LIMIT: Duration = Duration::from_mins(5);
/// How long to wait for another skep that works on the network of any lab.
const NETWORK_LIMIT: Duration = Duration::from_mins(2);
/// How long a command in a node may take by default.
const ENTER_LIMIT: Duration = Duration::from_mins(5);

/// The lab that [`up`] creates or completes.
#[derive(Debug, Clone, Default)]
pub struct Spec {
    /// Its name: lower-case letters, digits and `-`.
    pub name: String,
    /// How many nodes run in namespaces. Together with the machines, there are 1 to 200 nodes.
    pub nodes: usize,
    /// The processors of the machines, which are nodes with their own kernels.
    pub machines: Vec<Arch>,
    /// Whether Docker is already installed on new nodes. It has no swarm and no images.
    pub engine: bool,
    /// The user in the inventory. An existing lab keeps its user.
    pub login: LabUser,
    /// Release of new nodes, by code name or number: `trixie`, `13`. None means this computer's release.
    pub release: Option<String>,
    /// More packages for new nodes. They are installed once, in the shared tree, and their services stay off.
    pub packages: &'static [&'static str],
}

/// The user that skep logs in as. Every node accepts the lab's key for both users. The inventory names one of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LabUser {
    /// `root`.
    #[default]
    Root,
    /// `pi`, who may use sudo without a password.
    Sudo,
}

/// What [`up`] is doing.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Progress {
    /// A line from the program that builds the file system of new nodes. This takes a minute, and the result is cached.
    Base(String),
    /// The nodes' network is ready.
    Network {
        /// Its bridge.
        bridge: String,
        /// Its addresses, as a CIDR.
        subnet: String,
    },
    /// A node was switched on.
    Starting {
        /// The node's name.
        node: String,
    },
    /// A node's sshd answers.
    Ready {
        /// The node's name.
        node: String,
        /// The node's address.
        address: Ipv4Addr,
        /// The time since skep began to wait for the nodes.
        after: Duration,
    },
    /// The user has changed the inventory, so skep did not add the new nodes to it.
    InventoryKept {
        /// The file.
        path: PathBuf,
    },
}

impl std::fmt::Display for Progress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let text = match self {
            Self::Base(line) => line.clone(),
            Self::Network { bridge, subnet } => format!("network {subnet} on {bridge}"),
            Self::Starting { node } => format!("{node} is starting"),
            Self::Ready { node, address, after } => {
                format!("{node} answers at {address} after {:.1} s", after.as_secs_f64())
            }
            Self::InventoryKept { path } => {
                format!("{} was changed by hand, so new nodes were not written into it", path.display())
            }
        };
        f.write_str(&text)
    }
}

/// The current state of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NodeStatus {
    /// Its name in the inventory, and its hostname.
    pub name: String,
    /// Where its sshd listens.
    pub address: Ipv4Addr,
    /// Its processor, if it is a machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine: Option<Arch>,
    /// Whether it runs.
    pub running: bool,
    /// The process ID of its init on this computer. For a machine, that of its emulator.
    pub pid: Option<u32>,
}

/// A lab that exists, running or not.
#[derive(Debug, Clone)]
pub struct Lab {
    folder: PathBuf,
    state: State,
}

/// Returns the lab with this name. None if it does not exist.
pub fn find(name: &str) -> Result<Option<Lab>, LabError> {
    let folder = state::folder(name)?;
    Ok(State::load(&folder)?.map(|state| Lab { folder, state }))
}

/// Ends the nodes of the lab and removes everything that the lab created, even if the lab is incomplete or skep was
/// killed in between. Returns whether there was anything to remove. Fails without a change if something is mounted in
/// the nodes' folders, or if skep cannot identify the nodes' processes from here.
pub fn down(name: &str) -> Result<bool, LabError> {
    down::remove(&state::folder(name)?)
}

/// All labs, sorted by name.
pub fn list() -> Result<Vec<Lab>, LabError> {
    let mut labs = Vec::new();
    for name in lab_names(&state::root()) {
        labs.extend(find(&name).or_else(|error| match error {
            LabError::Name(_) => Ok(None), // not a folder of a lab
            other => Err(other),
        })?);
    }
    Ok(labs)
}

fn lab_names(root: &Path) -> Vec<String> {
    let Ok(entries) = fs::read_dir(root) else { return Vec::new() };
    let mut names: Vec<String> =
        entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort();
    names
}

fn lab_lock(folder: &Path) -> Result<Lock, LabError> {
    Lock::take(&Path::new(lock::RUN).join(format!("lab-{}.lock", Id::of(folder, 0))), LAB_LIMIT)
}

fn network_lock() -> Result<Lock, LabError> {
    Lock::take(&Path::new(lock::RUN).join("lab-network.lock"), NETWORK_LIMIT)
}

impl Lab {
    /// Its name.
    pub fn name(&self) -> &str {
        &self.state.name
    }

    /// Its folder, with all files of the lab.
    pub fn dir(&self) -> &Path {
        &self.folder
    }

    /// The inventory with its nodes.
    pub fn inventory(&self) -> PathBuf {
        self.folder.join("inventory.yml")
    }

    /// The private key that every node accepts for `root` and for `pi`.
    pub fn key(&self) -> PathBuf {
        self.folder.join("id_ed25519")
    }

    /// The known_hosts file with the nodes' host keys.
    pub fn known_hosts(&self) -> PathBuf {
        self.folder.join("known_hosts")
    }

    /// The network of its nodes.
    pub fn subnet(&self) -> ipnet::Ipv4Net {
        self.state.subnet
    }

    /// The nodes with their current state, by number.
    pub fn nodes(&self) -> Vec<NodeStatus> {
        self.units()
            .map(|unit| {
                let pid = unit.pid();
                let (name, address, machine) = (unit.name(), unit.address(), unit.machine());
                NodeStatus { name, address, machine, running: pid.is_some(), pid }
            })
            .collect()
    }

    /// The file with everything that the node has written to its console since its first start.
    pub fn console(&self, node: &str) -> Result<PathBuf, LabError> {
        Ok(self.unit(node)?.console())
    }

    /// The command that logs in to the node with `ssh`.
    pub fn ssh_command(&self, node: &str) -> Result<Vec<String>, LabError> {
        let user = match self.state.login {
            LabUser::Root => "root",
            LabUser::Sudo => "pi",
        };
        let mut command = self.ssh();
        command.push(format!("{user}@{}", self.unit(node)?.address()));
        Ok(command)
    }

    /// `ssh` with the lab's key and the nodes' host keys.
    fn ssh(&self) -> Vec<String> {
        let option = |name: &str, value: String| ["-o".to_owned(), format!("{name}={value}")];
        let mut command = vec!["ssh".to_owned(), "-i".to_owned(), self.key().display().to_string()];
        command.extend(option("IdentitiesOnly", "yes".to_owned()));
        command.extend(option("UserKnownHostsFile", self.known_hosts().display().to_string()));
        command
    }

    /// Runs a command in a node, for at most five minutes. This does not use SSH, so it works whatever skep changes
    /// there. Only machines are entered with `ssh`, as root. If the command itself fails, this is in the output's
    /// status.
    pub fn enter(&self, node: &str, argv: &[&str]) -> Result<Output, LabError> {
        self.enter_within(node, argv, ENTER_LIMIT)
    }

    /// Like [`Lab::enter`], with this time limit.
    pub fn enter_within(&self, node: &str, argv: &[&str], limit: Duration) -> Result<Output, LabError> {
        let unit = self.unit(node)?;
        if unit.machine().is_some() {
            let words = machine::remote(&self.ssh(), unit.address(), &unit.kept_connection(), argv);
            return command::run(command::tool(&words[0]).args(&words[1..]), "", limit, &mut |_| ());
        }
        let init = unit
            .init()
            .ok_or_else(|| LabError::NotRunning { lab: self.name().to_owned(), node: node.to_owned() })?;
        node::enter(init, argv, limit)
    }

    /// Switches a node off like a power cut: nothing in it can shut down properly.
    pub fn stop_node(&self, node: &str) -> Result<(), LabError> {
        self.require_own_processes()?;
        self.unit(node)?.stop()
    }

    /// Switches a node on again and waits for its sshd. A running node keeps running.
    pub fn start_node(&self, node: &str) -> Result<(), LabError> {
        let unit = self.unit(node)?;
        if !unit.is_alive() {
            unit.start()?;
        }
        up::wait_for(vec![unit], &mut |_| ())
    }

    /// Ends the nodes and removes everything that the lab created; see [`down`].
    pub fn down(self) -> Result<(), LabError> {
        down::remove(&self.folder).map(drop)
    }

    fn units(&self) -> impl Iterator<Item = Unit<'_>> {
        self.state.nodes.iter().map(|node| Unit::new(&self.folder, &self.state, node))
    }

    fn unit(&self, name: &str) -> Result<Unit<'_>, LabError> {
        self.units().find(|unit| unit.name() == name).ok_or_else(|| LabError::NoNode {
            lab: self.name().to_owned(),
            node: name.to_owned(),
            known: self.units().map(|unit| unit.name()).collect(),
        })
    }
}
