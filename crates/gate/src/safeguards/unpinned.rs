//! Safeguard: a new service with local data gets a warning if nothing keeps it on one node. If that node fails, the swarm
//! starts it elsewhere without its files, and no command of skep is there to prevent that.

use skep_agent::backup::folders::is_folder;
use skep_docker::{NODE_LABEL, Spec};
use skep_plan::cluster::local_files::moves_between;
use skep_plan::cluster::{DataRisk, Finding};
use skep_stack::pins;

use crate::forecast::names;
use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for spec in forecast.new_services() {
        let gets_a_pin = verdict.pins.iter().any(|pin| pin.holds(spec.name()));
        if !gets_a_pin && !pins::runs_anywhere(spec) {
            verdict
                .warnings
                .extend(warning(input, forecast, spec).map(|found| found.risking(DataRisk::MayMove)));
        }
    }
}

/// None if the service has only one possible node, or no local data.
fn warning(input: &GateInput<'_>, forecast: &Forecast, spec: &Spec) -> Option<Finding> {
    let first_node = names(moves_between(spec, &forecast.members)).pop_first()?;
    let data = input.layout.local_data(spec).pop_last()?;
    let constraint = if is_folder(&data) {
        let with_disk = input.layout.missing_disk(&data, &first_node.0).map(|(owner, _)| owner);
        format!("node.labels.{NODE_LABEL} == {}", with_disk.unwrap_or(&first_node))
    } else {
        pins::constraint(&data)
    };
    Some(Finding::of_service(
        spec.name(),
        format!("the files in `{data}` stay on their node, so a task that moves starts without them"),
        format!(
            "give it a place: `placement: {{constraints: [{constraint}]}}`; or put the files on a share (`share: NAME/FOLDER`)"
        ),
    ))
}
