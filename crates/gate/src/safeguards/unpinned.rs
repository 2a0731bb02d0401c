//! Safeguard: no service can leave its local data. A deployment pins nearly all of them. That is not possible for a
//! service with several tasks, nor for one that has a volume in common with such a service.

use skep_docker::{Member, NODE_LABEL, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::local_files::moves_between;
use skep_plan::cluster::{DataRisk, Finding};
use skep_stack::pins::{self, ANYWHERE, Pin};

use super::slots;
use crate::forecast::{Cause, Disruption, names};
use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for spec in forecast.new_services() {
        let gets_a_pin = verdict.pins.iter().any(|pin| pin.holds(spec.name()));
        if !gets_a_pin && !pins::runs_anywhere(spec) {
            verdict.refusals.extend(refusal(input, forecast, spec));
        }
    }
    for one in &forecast.disruptions {
        if let Some(job) = one.next.as_ref().filter(|next| runs_again_without_pin(input, one, next)) {
            pin_job(input, forecast, job, verdict);
        }
    }
}

/// A pin would run a job again, so one that an earlier skep has deployed gets its pin when it runs anyway.
fn runs_again_without_pin(input: &GateInput<'_>, one: &Disruption, next: &Spec) -> bool {
    let runs_again = one.before.is_some() && one.cause == Cause::Specification && next.runs_at_each_update();
    runs_again && pins::needs_its_files(next) && !input.layout.local_data(next).is_subset(&pins::of(next))
}

fn pin_job(input: &GateInput<'_>, forecast: &Forecast, job: &Spec, verdict: &mut Verdict) {
    let volumes = Vec::from_iter(input.layout.local_data(job));
    let has_all = |member: &&Member| volumes.iter().all(|volume| pins::place(member, volume).is_some());
    match forecast.members.iter().find(has_all) {
        Some(home) => verdict.pins.push(Pin {
            services: vec![job.name().to_owned()],
            node: home.name().into(),
            node_id: home.id().to_owned(),
            volumes,
        }),
        None => verdict.refusals.extend(refusal(input, forecast, job)),
    }
}

/// None if the service has only one possible node, or no local data.
fn refusal(input: &GateInput<'_>, forecast: &Forecast, spec: &Spec) -> Option<Finding> {
    let first_node = names(moves_between(spec, &forecast.members)).pop_first()?;
    let is_local = |name: &String| input.pins().is_none_or(|pins| !pins.on_servers.contains(name));
    let of_slots = slots::data_of(input, spec).map(str::to_owned);
    let data = input.layout.local_data(spec).into_iter().chain(of_slots).find(is_local)?;
    let node = input.layout.missing_disk(&data, &first_node.0).map_or(&first_node, |(owner, _)| owner);
    Some(finding(spec, &data, &place_on(node)))
}

pub(super) fn place_on(node: &NodeName) -> String {
    format!("give it a place: `placement: {{constraints: [node.labels.{NODE_LABEL} == {node}]}}`")
}

pub(super) fn finding(spec: &Spec, data: &str, keep: &str) -> Finding {
    let statement =
        format!("the files in `{data}` stay on their node, so a task that moves starts without them");
    let help = format!(
        "{keep}; if a task may start without them, write `{ANYWHERE}: \"true\"` under its `deploy.labels`"
    );
    Finding::of_service(spec.name(), statement, help).risking(DataRisk::MayMove)
}
