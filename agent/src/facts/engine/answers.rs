//! Reads an engine's answers to `/info` and `/nodes`, from Engine 20.10 on.

use serde_json::Value;
use skep_docker::{ClusterInfo, Info, Member, Membership};

use super::settings::settings;
use super::{Cluster, Running, SwarmNode, SwarmState, SwarmView, Trust};

/// The default port of overlay networks (RFC 7348). A swarm can be created with another one.
pub const DATA_PATH_PORT: u16 = 4789;

/// Reads `/info`. The list of the cluster's nodes stays empty here, because it needs another request.
pub(super) fn info(info: Info<'_>, started_unix_ms: i64) -> Result<Running, String> {
    let swarm = info.swarm().ok_or("GET /info: the answer says nothing about a swarm")?;
    Ok(Running {
        version: info.version().to_owned(),
        id: info.id().to_owned(),
        storage_driver: info.storage_driver().to_owned(),
        live_restore: info.has_live_restore(),
        runs_containers: info.runs_containers(),
        started_unix_ms,
        swarm: SwarmView::read(swarm)?,
        settings: settings(info),
    })
}

impl SwarmView {
    /// Reads an engine's answer. Fails if skep does not know the state that it names.
    pub fn read(swarm: Membership<'_>) -> Result<Self, String> {
        Ok(Self {
            state: state(swarm.state())?,
            node_id: swarm.node_id().to_owned(),
            node_addr: swarm.address().to_owned(),
            control: swarm.cluster().is_some(),
            error: swarm.error().to_owned(),
            managers: swarm.managers().map(str::to_owned).collect(),
            cluster: swarm.cluster().map(cluster),
        })
    }
}

fn state(name: &str) -> Result<SwarmState, String> {
    match name {
        "inactive" => Ok(SwarmState::Inactive),
        "pending" => Ok(SwarmState::Pending),
        "active" => Ok(SwarmState::Active),
        "error" => Ok(SwarmState::Error),
        "locked" => Ok(SwarmState::Locked),
        other => Err(format!("GET /info: the swarm's state is {other:?}, which skep does not know")),
    }
}

/// Reads the cluster. A manager without quorum reports an empty one.
fn cluster(cluster: ClusterInfo<'_>) -> Cluster {
    Cluster {
        id: cluster.id().to_owned(),
        labels: cluster.labels().to_map(),
        task_history: cluster.task_history(),
        address_pool: cluster.address_pool().map(str::to_owned).collect(),
        subnet_size: cluster.subnet_size().unwrap_or(0),
        data_path_port: cluster.data_path_port().unwrap_or(DATA_PATH_PORT),
        autolock: cluster.has_autolock(),
        rotating: cluster.is_rotating(),
        nodes: Ok(Vec::new()),
    }
}

/// Reads `/nodes`.
pub(super) fn nodes(nodes: &Value, cluster: ClusterInfo<'_>) -> Result<Vec<SwarmNode>, String> {
    let nodes = nodes.as_array().ok_or("GET /nodes: the answer is not a list")?;
    // The manager that answers is a node itself, so the list is never empty: see `engine::manager`, which asks again.
    if nodes.is_empty() {
        return Err("GET /nodes: the list is empty, because a leader is being elected".to_owned());
    }
    nodes.iter().map(|member| node(&Member::from(member.clone()), cluster)).collect()
}

fn node(node: &Member, cluster: ClusterInfo<'_>) -> Result<SwarmNode, String> {
    if node.id().is_empty() {
        return Err("GET /nodes: a node has no ID".to_owned());
    }
    let certificate = match node.has_root_of(cluster) {
        Some(true) => Trust::Ready,
        Some(false) => Trust::Outdated,
        None => Trust::Unknown,
    };
    Ok(SwarmNode { certificate, ..node.into() })
}

impl From<&Member> for SwarmNode {
    fn from(node: &Member) -> Self {
        Self {
            id: node.id().to_owned(),
            hostname: node.hostname().to_owned(),
            role: node.role(),
            availability: node.availability(),
            state: node.state(),
            addr: node.address().to_owned(),
            leader: node.is_leader(),
            reachability: node.reachability(),
            labels: node.labels().to_map(),
            engine_version: node.engine_version().to_owned(),
            architecture: node.platform().architecture().to_owned(),
            certificate: Trust::Unknown,
        }
    }
}
