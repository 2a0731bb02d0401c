//! What is known about the hosts and their swarm: membership, health, quorum. Nothing here does any I/O.
//!
//! Hostnames identify nothing here: a host has its name in the inventory, and a member has its node ID. The node label
//! [`NODE_LABEL`], which the swarm itself stores, connects the two.

pub mod advertise;
pub mod backup;
pub mod causes;
pub mod certificate;
pub mod data_path;
pub mod disk;
pub(crate) mod early_start;
pub mod failing;
mod finding;
mod finding_cause;
pub mod floating;
pub mod frequent_copies;
pub mod hardware;
pub mod health;
mod holdings;
mod host;
pub mod kept_labels;
pub mod lasting;
pub(crate) mod leaderless;
pub mod local_files;
pub(crate) mod lost;
pub mod membership;
pub mod new_address;
pub mod obstacle;
pub mod on_disk;
pub mod open_hosts;
pub mod overlay;
pub mod own_labels;
pub mod placement;
pub mod quorum;
pub mod remedy;
pub mod restoring;
pub mod revisions;
mod starting;
pub mod twins;
mod view;
pub mod volume_backups;
pub mod volume_labels;
pub mod waits;

use skep_docker::NODE_LABEL;
use skep_inventory::model::NodeName;

pub use finding::{AboutService, Evidence, Finding, NextCommand, Severity};
pub use finding_cause::{Cause, DataRisk, Standing};
pub use holdings::Holdings;
pub use host::Host;
pub use obstacle::Obstacle;
pub use obstacle::Obstacles;
pub use view::{Choices, ClusterView, LocalHistory};

/// Label of the swarm itself. It names the inventory that the swarm belongs to, and is set in the request that makes
/// the swarm.
pub const SWARM_LABEL: &str = "skep.swarm";

/// Label of the swarm itself, with its [`revisions`].
pub const REVISIONS_LABEL: &str = "skep.inventory";

/// Label of the swarm itself, with the time of its newest backup.
pub const BACKUP_LABEL: &str = "skep.backup";

/// Label of the swarm with the task history that it had before skep changed that.
pub const TASK_HISTORY_LABEL: &str = "skep.task-history";

/// Node label of a member that skep has drained. Its value is the availability before that.
pub const AVAILABILITY_LABEL: &str = "skep.availability";

/// Docker's default for the port of a swarm's managers.
pub const PORT: u16 = 2377;

/// The name in the inventory that skep has labelled a member with.
pub fn labelled_name(record: &skep_agent::facts::SwarmNode) -> Option<&String> {
    record.labels.get(NODE_LABEL)
}

/// Whether skep has labelled a member with this name.
pub(crate) fn is_labelled(record: &skep_agent::facts::SwarmNode, name: &NodeName) -> bool {
    labelled_name(record) == Some(&name.0)
}

/// `n1, n2, n3`.
pub fn join(names: &[NodeName]) -> String {
    names.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
