//! What commands and stages have to do with the data in volumes.

pub(super) mod ages;
pub(crate) mod backups;
pub(crate) mod before_update;
pub(crate) mod catalog;
pub(super) mod pins;
pub(crate) mod selection;
pub(crate) mod standby;
pub(crate) mod swarm_file;

use std::collections::BTreeSet;

use skep_agent::backup::Purpose;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::volume_backups::failed_runs;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, Plan, Step};
use skep_volumes::{ADD_BACKUP, NO_BACKUP};

use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::workflow::Workflow;

/// The nodes that back up data which have just become the real copy.
pub(super) fn arrivals<'p>(plans: impl IntoIterator<Item = &'p Plan>) -> BTreeSet<NodeName> {
    let steps = plans.into_iter().flat_map(Plan::steps).map(|(_, step)| step);
    steps.filter(|step| is_first_backup(step)).map(|step| step.node.clone()).collect()
}

pub(super) fn is_first_backup(step: &Step) -> bool {
    matches!(step.action, Action::Backup(BackupAction::Copy { purpose: Purpose::Arrived, .. }))
}

/// Reads the hosts again after first backups on these nodes. One that has failed does not fail its run, because the services run.
pub(super) async fn warn_of_failed_backups(flow: &mut Workflow<'_>, nodes: &BTreeSet<NodeName>) {
    flow.look_again().await;
    for (node, host) in flow.fleet.hosts.iter().filter(|(node, _)| nodes.contains(node)) {
        host.facts.backup.iter().flat_map(|has| failed_runs(node, has)).for_each(|it| flow.run.warn(&it));
    }
}

/// Reads an inventory that must have backups.
pub(crate) fn with_backups(common: &Common) -> Result<Inventory, Failure> {
    let inventory = load_without_files(common)?;
    match inventory.backup {
        Some(_) => Ok(inventory),
        None => Err(Failure::usage(NO_BACKUP).help(ADD_BACKUP)),
    }
}
