//! Safeguard: the plan names a task with files that does not get its grace period. An engine that stops does not know it.

use skep_plan::cluster::{DataRisk, Finding};
use skep_plan::plan::task_effect::Absence;
use skep_stack::plan::advice;
use skep_stack::slow_stop::ENGINE_WAITS;

use crate::forecast::{Cause, Disruption, Forecast};
use crate::{GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    verdict.warnings.extend(forecast.with_stopping_tasks().filter_map(|one| killed_early(input, one)));
}

fn killed_early(input: &GateInput<'_>, one: &Disruption) -> Option<Finding> {
    let spec = one.before.as_ref()?;
    let grace = spec.template().stop_grace_period()?;
    if one.cause != Cause::Node(Absence::Step)
        || grace <= ENGINE_WAITS
        || input.layout.local_data(spec).is_empty()
    {
        return None;
    }
    let node = one.stops_on.first()?;
    let message = format!(
        "{} may take {} s to stop, but the engine of {node} kills it after 10 s",
        one.service,
        grace.as_secs()
    );
    Some(advice(
        message,
        format!(
            "to give it that time, run `skep node drain {node}` first, and `skep node activate {node}` afterwards"
        ),
    ).risking(DataRisk::Killed))
}
