//! The services of the swarm, for the checks about them.

use serde_json::Value;
use skep_docker::{SwarmSnapshot, read_all};

use crate::CheckInput;

/// The services of the swarm, as a manager reports them.
#[derive(Debug, Clone, Default)]
pub struct Services {
    /// All services.
    pub services: Vec<Value>,
    /// The tasks that should run.
    pub tasks: Vec<Value>,
    /// All nodes.
    pub nodes: Vec<Value>,
    /// All networks.
    pub networks: Vec<Value>,
}

impl CheckInput<'_> {
    /// The swarm, for the checks about services. None if no manager has listed it.
    pub(crate) fn swarm(&self) -> Option<SwarmSnapshot> {
        let Services { services, tasks, nodes, networks } = self.services?.as_ref().ok()?.clone();
        Some(SwarmSnapshot {
            services: read_all(services),
            tasks: read_all(tasks),
            members: read_all(nodes),
            networks: read_all(networks),
            ..SwarmSnapshot::default()
        })
    }
}
