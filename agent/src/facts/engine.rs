//! The Docker engine and its swarm, as the engine reports them over its own socket.
//!
//! Only a running engine is asked: connecting to the socket of a stopped engine would start it, and reading facts must
//! change nothing. `/swarm` is never asked, because its answer contains the join tokens.

mod answers;
pub mod failure;
pub mod files;
mod kept_ports;
pub mod log;
mod settings;
pub mod setup;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_docker::{Availability, Info, MemberRole, MemberState, Reachability};

use crate::host::http::{self, SOCKET};
use crate::host::{Host, engine_data, processes, systemd};

pub use answers::DATA_PATH_PORT;
pub use files::SwarmFiles;
pub use settings::Settings;
pub use setup::Setup;

/// The engine on a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Engine {
    /// The host has no `dockerd`.
    Absent {
        /// Whether a removed engine left the state of a swarm on disk.
        swarm: bool,
    },
    /// Installed, but not running.
    Stopped {
        /// Whether its data include the state of a swarm. If not, the host is in no swarm.
        swarm: bool,
    },
    /// Running, but did not answer. This says nothing about the swarm.
    Silent {
        /// Why there was no answer.
        cause: String,
    },
    /// Running, and answers.
    Running(Box<Running>),
}

/// How long an engine may take for one answer. A board that is busy with an image takes seconds. A manager that has
/// just lost its quorum waits 20 s for a leader.
pub(super) const ENGINE_ANSWER_LIMIT: Duration = Duration::from_secs(25);

impl Engine {
    /// Asks the engine. An engine that runs but cannot be asked is [`Engine::Silent`], never absent.
    pub fn read(host: &Host) -> Self {
        let Some(process) = processes::find(host) else {
            return Self::not_running(host);
        };
        let socket = host.path(SOCKET);
        let get = |path: &str| http::get(&socket, path, ENGINE_ANSWER_LIMIT);
        match running(&get, process.started_unix_ms) {
            Ok(running) => Self::Running(Box::new(running)),
            // It ended while it was asked, for example because it cannot start.
            Err(_) if processes::has_ended(host, &process) => Self::not_running(host),
            Err(cause) => Self::Silent { cause },
        }
    }

    /// Asks the socket, for a caller that cannot see the engine's process. This starts an engine that waits for its
    /// first client.
    pub fn ask(host: &Host) -> Self {
        let socket = host.path(SOCKET);
        let answer = running(&|path| http::get(&socket, path, ENGINE_ANSWER_LIMIT), 0);
        answer.map_or_else(|cause| Self::Silent { cause }, |running| Self::Running(Box::new(running)))
    }

    fn not_running(host: &Host) -> Self {
        let swarm = engine_data::has_swarm_state(host);
        if processes::installed(host) { Self::Stopped { swarm } } else { Self::Absent { swarm } }
    }

    /// The ports of the host that the engine keeps for containers that are gone, such as `8080/tcp`.
    pub(super) fn kept_ports(&self, host: &Host) -> Vec<String> {
        if let Self::Running(running) = self {
            kept_ports::read(host, running.started_unix_ms).into_iter().flatten().collect()
        } else {
            Vec::new()
        }
    }

    /// Whether the host may be a member of a swarm. Also true if that is not known.
    pub fn may_be_in_a_swarm(&self) -> bool {
        match self {
            Self::Absent { swarm } | Self::Stopped { swarm } => *swarm,
            Self::Silent { .. } => true,
            Self::Running(running) => running.swarm.state != SwarmState::Inactive,
        }
    }

    /// Whether the host has an engine, running or not.
    pub fn is_installed(&self) -> bool {
        !matches!(self, Self::Absent { .. })
    }
}

/// Whether the engine has started, and does not even answer a ping. That needs neither the disk nor the swarm.
pub(crate) fn hangs(host: &Host) -> bool {
    const LIMIT: Duration = Duration::from_secs(8);
    let begun = Instant::now();
    let is_silent =
        || http::send(&host.path(SOCKET), "GET /_ping", "", LIMIT).is_err() && begun.elapsed() >= LIMIT;
    let has_started =
        || systemd::property(host, "docker.service", "ActiveState").is_ok_and(|state| state == "active");
    processes::find(host).is_some() && is_silent() && has_started()
}

/// Reads the engine's answers, which `get` fetches.
fn running(get: &dyn Fn(&str) -> Result<Value, String>, started_unix_ms: i64) -> Result<Running, String> {
    let info = get("/info")?;
    let mut running = answers::info(Info(&info), started_unix_ms)?;
    let reported = Info(&info).swarm().and_then(|swarm| swarm.cluster());
    if let Some((cluster, reported)) = running.swarm.cluster.as_mut().zip(reported) {
        cluster.nodes = get("/nodes").and_then(|nodes| answers::nodes(&nodes, reported));
    }
    Ok(running)
}

/// An engine that answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Running {
    /// Version of the engine.
    pub version: String,
    /// The engine's own ID. Hosts that were cloned from one card have the same one.
    pub id: String,
    /// Storage driver.
    pub storage_driver: String,
    /// Whether live-restore is on. A swarm does not allow it.
    pub live_restore: bool,
    /// Whether any container runs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub runs_containers: bool,
    /// When the engine process started, in milliseconds since 1970.
    pub started_unix_ms: i64,
    /// The swarm as this engine sees it.
    pub swarm: SwarmView,
    /// How the engine runs, as it reports.
    pub settings: Settings,
}

/// The swarm as one engine sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwarmView {
    /// This node's state.
    pub state: SwarmState,
    /// This node's ID. Empty outside a swarm.
    pub node_id: String,
    /// The address that this node advertises. Empty outside a swarm.
    pub node_addr: String,
    /// Whether this node is a manager that can answer for the swarm.
    pub control: bool,
    /// The engine's own error message, if the state is `Error` or a join continues in the background.
    pub error: String,
    /// Advertise addresses (`IP:port`) of the managers this node knows.
    pub managers: Vec<String>,
    /// What only managers know. None on other nodes.
    pub cluster: Option<Cluster>,
}

/// `LocalNodeState`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SwarmState {
    /// Not in a swarm.
    Inactive,
    /// A join continues in the background.
    Pending,
    /// A member.
    Active,
    /// A member that cannot work, for example because its certificate has expired.
    Error,
    /// A manager that waits for its unlock key.
    Locked,
}

/// What only managers know of the swarm.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    /// The swarm's ID.
    pub id: String,
    /// The swarm's own labels.
    pub labels: BTreeMap<String, String>,
    /// How many finished tasks are kept for each slot.
    pub task_history: Option<i64>,
    /// Default address pool, as CIDRs.
    pub address_pool: Vec<String>,
    /// Prefix length of each overlay network.
    pub subnet_size: u32,
    /// The port that overlay networks send their packets to.
    pub data_path_port: u16,
    /// Whether a manager needs its unlock key when it starts.
    pub autolock: bool,
    /// Whether the members' certificates are being replaced by certificates of a new root.
    pub rotating: bool,
    /// All nodes, or the error if the manager could not list them, for example without quorum.
    pub nodes: Result<Vec<SwarmNode>, String>,
}

/// The default of a field that older agents did not send.
pub fn docker_data_path_port() -> u16 {
    DATA_PATH_PORT
}

/// A node as the managers know it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwarmNode {
    /// Its ID.
    pub id: String,
    /// Its hostname. Several nodes may have the same one.
    pub hostname: String,
    /// The role that it is meant to have.
    pub role: MemberRole,
    /// Whether it is meant to run tasks.
    pub availability: Availability,
    /// Whether the managers hear from it.
    pub state: MemberState,
    /// Its IP address, as the managers see it.
    pub addr: String,
    /// Whether it is the leader.
    pub leader: bool,
    /// None for workers.
    pub reachability: Option<Reachability>,
    /// Node labels.
    pub labels: BTreeMap<String, String>,
    /// Engine version.
    pub engine_version: String,
    /// `uname -m` of the node.
    pub architecture: String,
    /// Whether the swarm's own root signed its certificate.
    pub certificate: Trust,
}

/// Whether the swarm's own root signed a member's certificate: the `TLSStatus` of `docker node ls`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Trust {
    /// Nothing is known.
    #[default]
    Unknown,
    /// The swarm's own root signed it.
    Ready,
    /// Another root signed it, so the certificate must be replaced.
    Outdated,
}

#[cfg(test)]
mod tests;
