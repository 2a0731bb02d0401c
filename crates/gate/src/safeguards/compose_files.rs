//! Safeguards and notes that need the compose files of a deployment: about data, writers and devices.

use skep_docker::{SwarmSnapshot, of_stack};
use skep_inventory::model::Inventory;
use skep_plan::cluster::placement::eligible;
use skep_plan::cluster::{Cause, DataRisk, Finding};
use skep_plan::plan::layout::Layout;
use skep_stack::plan::ServiceChange;
use skep_stack::writers::Writers;
use skep_stack::{devices, disks, pins, share_users};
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

/// Warns if two tasks of a service can write to the same files. `serve` deploys a commit without asking, so a commit
/// is refused if it adds the second writer.
pub(super) fn judge_writers(draft: &Draft<'_>, verdict: &mut Verdict) {
    let Deployment { inventory, commit, .. } = draft.deployment;
    for work in &draft.change.planned.work {
        let Some(writers) = Writers::of(&work.spec, &inventory.shares) else { continue };
        if commit.is_some() && adds_a_writer(work, &writers, &draft.swarm, inventory) {
            verdict.refusals.push(writers.refused());
        } else {
            verdict.warnings.push(writers.planned().risking(DataRisk::TwoWriters));
        }
    }
}

/// Whether these writers are new, are bound to meet on one node, and have files that matter.
fn adds_a_writer(
    work: &ServiceChange,
    writers: &Writers<'_>,
    swarm: &SwarmSnapshot,
    inventory: &Inventory,
) -> bool {
    let spec = &work.spec;
    let earlier = work.running.as_ref().and_then(|running| Writers::of(running.spec(), &inventory.shares));
    if pins::runs_anywhere(spec) || earlier.is_some_and(|earlier| writers.were_in(&earlier)) {
        return false;
    }
    // An update pins a single task with files, if nothing else has.
    let will_meet = pins::is_single(spec) || spec.is_global() || eligible(spec, &swarm.members).len() < 2;
    let layout = Layout::of(inventory);
    will_meet && writers.files().iter().any(|name| layout.stays_behind(name))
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

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_docker::{Service, Spec, read_all};
    use skep_world::World;

    use super::*;

    fn spec(replicas: u8, order: &str, is_pinned: bool) -> Spec {
        let task = json!({"ContainerSpec": {"Mounts": [{"Type": "volume", "Source": "db"}]}});
        let mode = json!({"Replicated": {"Replicas": replicas}});
        let mut spec = json!({"Mode": mode, "UpdateConfig": {"Order": order}, "TaskTemplate": task}).into();
        if is_pinned {
            pins::add(&mut spec, &["db".to_owned()]);
        }
        spec
    }

    #[test]
    fn only_new_writers_that_must_meet_fail_a_commit() {
        let inventory = World::new("home").manager("n1").inventory;
        let nodes = vec![json!({"Spec": {"Labels": {"skep.volume.db": "here"}}}), json!({"Spec": {}})];
        let swarm = SwarmSnapshot { members: read_all(nodes), ..SwarmSnapshot::default() };
        let fails = |before: Spec, spec: Spec| {
            let change = ServiceChange {
                spec,
                running: Some(Service::with_specs(&before, None)),
                ..Default::default()
            };
            adds_a_writer(&change, &Writers::of(&change.spec, &[]).unwrap(), &swarm, &inventory)
        };
        assert!(fails(spec(1, "stop-first", true), spec(2, "stop-first", true)));
        assert!(fails(spec(1, "stop-first", false), spec(1, "start-first", false)));
        assert!(fails(spec(1, "start-first", true), spec(2, "start-first", true)));
        assert!(!fails(spec(2, "stop-first", true), spec(3, "stop-first", true)));
        assert!(!fails(spec(1, "stop-first", false), spec(2, "stop-first", false)));
    }
}
