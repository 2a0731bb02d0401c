//! Safeguard: no new service can leave its local data. A deployment pins nearly all of them. That is not possible for a
//! service with several tasks, nor for one that has a volume in common with such a service.

use skep_docker::{NODE_LABEL, Spec};
use skep_plan::cluster::local_files::{moves_between, written_paths, written_volumes};
use skep_plan::cluster::{DataRisk, Finding};
use skep_stack::pins::{self, ANYWHERE};

use crate::forecast::names;
use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for spec in forecast.new_services() {
        let gets_a_pin = verdict.pins.iter().any(|pin| pin.holds(spec.name()));
        if !gets_a_pin && !pins::runs_anywhere(spec) {
            verdict.refusals.extend(refusal(input, forecast, spec));
        }
    }
}

/// None if the service has only one possible node, or no local data.
fn refusal(input: &GateInput<'_>, forecast: &Forecast, spec: &Spec) -> Option<Finding> {
    let first_node = names(moves_between(spec, &forecast.members)).pop_first()?;
    let is_local = |name: &String| input.pins().is_none_or(|pins| !pins.on_servers.contains(name));
    let of_slots =
        written_volumes(spec).chain(written_paths(spec)).filter(|name| name.contains(".Task.Slot"));
    let of_slots = of_slots.filter(|name| input.layout.stays_behind(name)).map(str::to_owned);
    let data = input.layout.local_data(spec).into_iter().chain(of_slots).find(is_local)?;
    let node = input.layout.missing_disk(&data, &first_node.0).map_or(&first_node, |(owner, _)| owner);
    let statement =
        format!("the files in `{data}` stay on their node, so a task that moves starts without them");
    let help = format!(
        "give it a place: `placement: {{constraints: [node.labels.{NODE_LABEL} == {node}]}}`; if a task may start \
         without them, write `{ANYWHERE}: \"true\"` under its `deploy.labels`"
    );
    Some(Finding::of_service(spec.name(), statement, help).risking(DataRisk::MayMove))
}
