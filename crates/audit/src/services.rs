//! The services of the swarm, for the checks about them.

use serde_json::Value;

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
