//! Everything that the live page shows.

use std::collections::BTreeMap;

use jiff::Timestamp;
use skep_inventory::model::NodeName;
use skep_watch::details::{DatedProblem, Deployment, NodeDetails, ServiceDetails, Watcher};

use super::Status;

/// The cluster after a look. Its texts come from nodes, services and commits, and are not cleaned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overview {
    /// When the last look was made.
    pub at: Timestamp,
    /// What `skep status` shows. Its findings are in [`Self::problems`] too.
    pub status: Status,
    /// If no manager answers for the swarm: when one last did. The members, the services and the tasks are then those of
    /// that time, and their state now is unknown.
    pub outdated: Option<Timestamp>,
    /// What is wrong, causes first; then what has ended in the last hour.
    pub problems: Vec<DatedProblem>,
    /// By the name in the inventory, or else the host name.
    pub nodes: BTreeMap<NodeName, NodeDetails>,
    /// By the name in the swarm.
    pub services: BTreeMap<String, ServiceDetails>,
    /// The last changes of services, the newest first.
    pub deployments: Vec<Deployment>,
    /// When the newest backup of the swarm was made.
    pub backup: Option<Timestamp>,
    /// What has made the look.
    pub watcher: Watcher,
}
