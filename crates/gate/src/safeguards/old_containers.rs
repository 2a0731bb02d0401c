//! Safeguard: a plan warns if it ends the way back to the containers that a service has replaced.

use skep_base::words::{list, typed_word};
use skep_plan::cluster::Finding;
use skep_stack::plan::advice;
use skep_stack::replaces;

use crate::forecast::{Cause, Disruption};
use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(_: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    verdict.warnings.extend(forecast.disruptions.iter().filter_map(|one| loses_way_back(forecast, one)));
}

/// The warning if an imported service is removed, or leaves the node of its old containers.
fn loses_way_back(forecast: &Forecast, one: &Disruption) -> Option<Finding> {
    let before = one.before.as_ref()?;
    let containers: Vec<_> = replaces::of(before).map(|container| container.name).collect();
    if containers.is_empty() {
        return None;
    }
    let service = &one.service;
    let old = list(&containers);
    let stack = typed_word(before.labels().stack()?);
    let has_heir = forecast.new_services().any(|new| replaces::overlap(before, new));
    if one.next.is_none() && !has_heir && !forecast.revives {
        return Some(advice(
            format!("{service} has replaced the container {old}, which stays stopped if it still exists"),
            format!("to go back to the old containers, stop here and run `skep stack switch-back {stack}`"),
        ));
    }
    let follows_its_data = one.cause == Cause::Data && !one.stops_on.is_subset(&one.ends_on);
    follows_its_data.then(|| {
        advice(
            format!("{service} leaves the node of its old container {old}, which is removed together with its volume"),
            format!("{stack} cannot switch back afterwards, so take the label `{}` out of its file", replaces::LABEL),
        )
    })
}
