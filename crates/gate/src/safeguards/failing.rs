//! Safeguard: no task stops if its successor would find a system disk that is full or read-only.

use skep_agent::host::failing::Failing;
use skep_docker::Spec;
use skep_inventory::model::NodeName;
use skep_plan::cluster::failing::described;
use skep_plan::cluster::{self, Finding};
use skep_plan::plan::task_effect::Absence;
use skep_stack::plan::advice;

use super::place::note_as_down;
use crate::forecast::{Cause, Disruption, Forecast};
use crate::{GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in forecast.with_stopping_tasks() {
        judge_successor(input, one, verdict);
    }
}

fn judge_successor(input: &GateInput<'_>, one: &Disruption, verdict: &mut Verdict) {
    let failing =
        |node: &NodeName| input.facts.hardware.get(node)?.failing.as_ref().filter(|it| it.stops_writes());
    let Some((node, cause)) = one.starts_on.iter().find_map(|node| Some((node, failing(node)?))) else {
        return;
    };
    let has_no_node = one.starts_on.iter().all(|node| failing(node).is_some());
    let is_stuck = has_no_node || one.next.as_ref().is_some_and(Spec::is_global);
    let finding = cannot_start(&one.service, node, cause);
    match one.cause {
        // A reboot checks the disk, and the data of a move leave it.
        Cause::Node(Absence::Turn | Absence::UntilStart) if matches!(cause, Failing::ReadOnly(_)) => {}
        Cause::Data if !has_no_node => {}
        Cause::Node(Absence::UntilStart | Absence::ForGood | Absence::Replaced) if has_no_node => {
            note_as_down(verdict, &one.service, &format!("the disk of {node} takes no files"));
            verdict.warnings.push(finding.caused_by(cluster::Cause::Downtime));
        }
        Cause::Specification if is_stuck && !one.shrinks() => verdict.refusals.push(finding),
        Cause::Node(_) | Cause::Data | Cause::Constraint if has_no_node => verdict.refusals.push(finding),
        _ => verdict.warnings.push(finding),
    }
}

pub(super) fn cannot_start(service: &str, node: &NodeName, cause: &Failing) -> Finding {
    let cause = described(node, cause);
    advice(format!("{service} could not start again on {node}: {}", cause.message), cause.help())
}
