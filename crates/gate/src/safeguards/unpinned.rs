//! Safeguard: no service can leave its local data. A deployment pins nearly all of them. That is not possible for a
//! service with several tasks, nor for one that has a volume in common with such a service.

use skep_docker::{NODE_LABEL, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::local_files::{moves_between, written_paths, written_volumes};
use skep_plan::cluster::{DataRisk, Finding};
use skep_stack::pins::{self, ANYWHERE};

use super::anonymous::successor;
use crate::forecast::{Disruption, names};
use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for spec in forecast.new_services() {
        let gets_a_pin = verdict.pins.iter().any(|pin| pin.holds(spec.name()));
        if !gets_a_pin && !pins::runs_anywhere(spec) {
            verdict.refusals.extend(refusal(input, forecast, spec));
        }
    }
    let stopping = forecast.with_stopping_tasks();
    verdict.refusals.extend(stopping.filter_map(|one| moving_slots(input, one)));
}

/// The volumes and folders of which each replica has its own.
fn of_slots<'s>(input: &GateInput<'_>, spec: &'s Spec) -> impl Iterator<Item = &'s str> {
    let written = written_volumes(spec).chain(written_paths(spec));
    written.filter(|name| name.contains(".Task.Slot") && input.layout.stays_behind(name))
}

/// The refusal if a replica of a running service may get another node than the one with its files.
fn moving_slots(input: &GateInput<'_>, one: &Disruption) -> Option<Finding> {
    let next = successor(one).filter(|next| !pins::runs_anywhere(next) && !next.is_global())?;
    let data = of_slots(input, next).next()?;
    let home = one.runs_on.first()?;
    let may_move = one.starts_on.iter().any(|to| one.stops_on.iter().any(|from| from != to));
    if !may_move {
        return None;
    }
    let keep = if one.has_spare() {
        "give each replica a service and a volume of its own, and copy its files there".to_owned()
    } else {
        place_on(home)
    };
    Some(finding(next, data, &keep))
}

/// None if the service has only one possible node, or no local data.
fn refusal(input: &GateInput<'_>, forecast: &Forecast, spec: &Spec) -> Option<Finding> {
    let first_node = names(moves_between(spec, &forecast.members)).pop_first()?;
    let is_local = |name: &String| input.pins().is_none_or(|pins| !pins.on_servers.contains(name));
    let of_slots = of_slots(input, spec).map(str::to_owned);
    let data = input.layout.local_data(spec).into_iter().chain(of_slots).find(is_local)?;
    let node = input.layout.missing_disk(&data, &first_node.0).map_or(&first_node, |(owner, _)| owner);
    Some(finding(spec, &data, &place_on(node)))
}

fn place_on(node: &NodeName) -> String {
    format!("give it a place: `placement: {{constraints: [node.labels.{NODE_LABEL} == {node}]}}`")
}

fn finding(spec: &Spec, data: &str, keep: &str) -> Finding {
    let statement =
        format!("the files in `{data}` stay on their node, so a task that moves starts without them");
    let help = format!(
        "{keep}; if a task may start without them, write `{ANYWHERE}: \"true\"` under its `deploy.labels`"
    );
    Finding::of_service(spec.name(), statement, help).risking(DataRisk::MayMove)
}
