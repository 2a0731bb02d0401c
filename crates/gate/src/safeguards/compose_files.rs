//! Safeguards and notes that need the compose files of a deployment: about data and devices.

use skep_docker::of_stack;
use skep_plan::cluster::{Cause, Finding};
use skep_stack::{devices, disks, share_users};
use skep_volumes::sources::Sources;
use skep_volumes::{Catalog, folders, help_for_waiting, rules};

use crate::Verdict;
use crate::deployment::{Deployment, Draft};

/// Warns of folders without a backup, rules of the backup that miss their volume, shares that get two users, and binds that
/// may miss their disk.
pub(super) fn warn_of_data(Draft { deployment, swarm, change }: &Draft<'_>, verdict: &mut Verdict) {
    let Deployment { inventory, facts, .. } = deployment;
    let specs = deployment.specs();
    let work = &change.planned.work;
    let mount_points: Vec<_> = facts.disks().map(|(node, disk)| (node.clone(), disk.at.clone())).collect();
    // A folder that is not sent has a path of this computer, which no rule of the backups should name.
    if facts.files.unsent.is_empty() {
        verdict.warnings.extend(folders::warning(specs.iter(), inventory));
    }
    verdict.warnings.extend(rules::warnings(&specs, swarm, inventory));
    verdict.warnings.extend(share_users::warnings(work, &swarm.members, &inventory.shares));
    verdict.warnings.extend(disks::warnings(work, &swarm.members, inventory, &mount_points));
}

/// Warns if an unchanged service does not run because it waits for its data. The deployment cannot cure that.
pub(super) fn explain_waits(Draft { deployment, swarm, change }: &Draft<'_>, verdict: &mut Verdict) {
    if change.planned.unsettled.is_empty() {
        return;
    }
    let read = deployment.facts.pins.catalog.clone();
    let mut catalog = read.unwrap_or_else(|| Catalog::new(&Sources::of_inventory(deployment.inventory)));
    // This swarm has the labels that the deployment adds.
    catalog.swarm = swarm.clone();
    for service in &change.planned.unsettled {
        if let Some((statement, help)) = help_for_waiting(service, &catalog) {
            verdict
                .warnings
                .push(Finding::of_service(service.name(), statement, help).caused_by(Cause::WaitsForData));
        }
    }
}

/// Refuses a serial device that a service of another stack has already.
pub(super) fn refuse_taken_devices(Draft { deployment, swarm, .. }: &Draft<'_>, verdict: &mut Verdict) {
    verdict.refusals.extend(devices::taken(deployment.stack, swarm, deployment.inventory));
}

/// Passes on the warnings about this computer, and the one for changing a running stack that `skep serve` deploys.
pub(super) fn add_notes(Draft { deployment, swarm, change }: &Draft<'_>, verdict: &mut Verdict) {
    let Deployment { stack, facts, .. } = deployment;
    verdict.warnings.extend(facts.notes.clone());
    let is_running = of_stack(&swarm.services, &stack.name).next().is_some();
    if is_running && !change.planned.shown.is_empty() {
        verdict.warnings.extend(facts.if_changed.clone());
    }
}
