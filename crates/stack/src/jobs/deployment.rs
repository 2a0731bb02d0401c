//! What the inventory adds to the jobs of a stack, and what a plan says about them.

use jiff::Timestamp;
use skep_base::words::list;
use skep_docker::{JOB_TASKS, Spec, SwarmSnapshot};
use skep_inventory::model::Role;
use skep_inventory::{Diagnostic, Inventory};
use skep_plan::cluster::Finding;

use super::{OFF, TIME_ZONE, cronjob, is_off, schedule_of};
use crate::compare::Change;
use crate::convert::Stack;
use crate::plan::{ServiceAction, ServiceChange, StackPlan};

/// The key of the line with a job's next time, among the changes of a plan.
pub const NEXT_RUN: &str = "next run";

/// Gives the jobs the time zone of the inventory. Returns errors if they would never run.
pub fn complete(stack: &mut Stack, inventory: &Inventory) -> Vec<Diagnostic> {
    let mut problems = Vec::new();
    for service in stack.services.iter_mut().filter(|service| service.spec().is_scheduled()) {
        if inventory.serve.is_none() && problems.is_empty() {
            let message =
                format!("`{}` has a schedule, but the inventory has no `serve` to run it", service.key);
            problems.push(Diagnostic::error(&service.place, message, add_serve(inventory)));
        }
        add_time_zone(service.spec_mut(), inventory);
        if let Err(why) = schedule_of(service.spec()) {
            problems.push(Diagnostic::error(&service.place, why, "correct `time_zone` in the inventory"));
        }
    }
    problems
}

/// The warning for a swarm that has jobs, if the inventory has no `serve`.
pub fn unserved(swarm: &SwarmSnapshot, inventory: &Inventory) -> Option<Finding> {
    let waits = |spec: &&Spec| spec.is_scheduled() && !is_off(spec) && !cronjob::is_left_to_it(spec, swarm);
    let names: Vec<_> = swarm.specs().filter(waits).map(Spec::name).collect();
    if names.is_empty() || inventory.serve.is_some() {
        return None;
    }
    Some(
        Finding::warning(format!("without `serve`, nothing runs {} by the clock", list(&names)))
            .remedy(add_serve(inventory)),
    )
}

fn add_serve(inventory: &Inventory) -> String {
    let manager = inventory.nodes.iter().find(|node| node.role == Role::Manager);
    let name = manager.map_or("NODE", |node| &node.name.0);
    format!("add `serve: {{on: {name}}}` to the inventory, and run `skep up`")
}

/// Warns of a job that loses its schedule.
pub(crate) fn unscheduled(work: &ServiceChange) -> Option<Finding> {
    if !work.running.as_ref()?.spec().is_scheduled() || !work.spec.runs_at_each_update() {
        return None;
    }
    let help = "to switch it off, keep the schedule and write `replicas: 0`";
    Some(Finding::of_service(work.name(), "without its schedule, it runs now and at each update", help))
}

/// That of the first node that has one. The nodes of `skep serve` come first.
pub(super) fn add_time_zone(spec: &mut Spec, inventory: &Inventory) {
    let serving =
        inventory.serve.iter().flat_map(|serve| &serve.policy.on).filter_map(|name| inventory.node(name));
    let zone = serving.chain(&inventory.nodes).find_map(|node| node.first_login.as_ref()?.time_zone.as_ref());
    if let (None, Some(zone)) = (spec.labels().get(TIME_ZONE), zone) {
        spec.set_label(TIME_ZONE, zone);
    }
}

/// Adds the next time of each of these jobs that the plan creates or changes.
pub fn add_next_runs<'s>(plan: &mut StackPlan, specs: impl Iterator<Item = &'s Spec>, now: Timestamp) {
    for spec in specs.filter(|spec| spec.is_scheduled()) {
        let line = plan.services.iter_mut().find(|line| line.name == spec.name());
        if let Some(line) = line.filter(|line| line.fate != ServiceAction::Unchanged) {
            line.changes.retain(|change| !change.key.ends_with(JOB_TASKS));
            line.changes.push(Change { key: NEXT_RUN.to_owned(), before: None, after: next_run(spec, now) });
        }
    }
}

/// Whether this is a job with a forced update, as from `skep stack restart`.
pub fn runs_now(spec: &Spec) -> bool {
    spec.is_scheduled() && spec.template().restarts() > 0 && !is_off(spec)
}

fn next_run(spec: &Spec, now: Timestamp) -> Option<String> {
    if spec.is_stopped() {
        return Some("none; it is stopped".to_owned());
    }
    if is_off(spec) {
        return Some(format!("none; {OFF}"));
    }
    if runs_now(spec) {
        return Some("now".to_owned());
    }
    let schedule = schedule_of(spec).ok()?;
    Some(schedule.in_words(schedule.next_after(now)?, now))
}
