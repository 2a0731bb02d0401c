//! Safeguard: an update that starts its new task first has room for it.

use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::may_start_on;
use skep_stack::plan::advice;
use skep_stack::room::{NoRoom, lacks_room, tasks_on};

use crate::forecast::{Cause, Disruption, Forecast};
use crate::{GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in forecast.with_stopping_tasks() {
        verdict.refusals.extend(blocked_by_its_old_task(input, forecast, one));
    }
}

/// With `start-first`, the old task keeps what it has reserved until the new one runs. Such an update would never end.
fn blocked_by_its_old_task(input: &GateInput<'_>, forecast: &Forecast, one: &Disruption) -> Option<Finding> {
    let next = one.next.as_ref().filter(|next| next.updates_start_first())?;
    if one.cause != Cause::Specification || one.before.as_ref()?.template() == next.template() {
        return None;
    }
    let mut resource = None;
    for member in may_start_on(next, &input.swarm.members) {
        let mut tasks = tasks_on(member, input.swarm);
        tasks.retain(|task| task.name() == one.service || !may_free_room(task.name(), forecast));
        let Some(NoRoom::Reserved(name)) = lacks_room(next, member, &tasks) else {
            return None;
        };
        resource = Some(name);
    }
    let message = format!(
        "{} starts its new task first, but no node has the {} for it beside the old one",
        one.service, resource?
    );
    Some(advice(message, "write `order: stop-first` under its `update_config`, or lower its `reservations`"))
}

/// Whether the same plan gives a service fewer tasks or other reservations. A removal comes too late: it waits for the updates.
fn may_free_room(service: &str, forecast: &Forecast) -> bool {
    let Some(other) = forecast.with_stopping_tasks().find(|other| other.service == service) else {
        return false;
    };
    let (Some(before), Some(next)) = (&other.before, &other.next) else { return false };
    other.shrinks() || before.reservations() != next.reservations()
}
