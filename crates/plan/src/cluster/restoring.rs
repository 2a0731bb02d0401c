//! A swarm that was started from a backup, and takes no tasks yet.
//!
//! Its labels and its services are those of the backup, but the files may be newer or on other nodes. So its members are
//! paused until `skep up` has corrected the labels and deployed the stacks.

use super::{ClusterView, Finding};

/// Label of the swarm itself until its restore is finished. Its value is the time of the backup.
pub const RESTORING_LABEL: &str = "skep.restoring";

/// The time of the backup whose restore is not finished.
pub fn backup_time<'v>(view: &'v ClusterView<'_>) -> Option<&'v String> {
    view.membership().ours.as_ref()?.cluster.labels.get(RESTORING_LABEL)
}

/// The finding if a restore is not finished.
pub fn unfinished(view: &ClusterView<'_>) -> Option<Finding> {
    backup_time(view)?;
    let message =
        "the restore of the swarm is not finished: its nodes are paused until the stacks are deployed";
    Some(Finding::new(&[], message, "run `skep up`"))
}
