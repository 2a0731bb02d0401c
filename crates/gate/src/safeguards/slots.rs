//! Safeguard: each replica keeps the volume that has its number in the name, such as `db-{{.Task.Slot}}`.

use skep_docker::Spec;
use skep_plan::cluster::local_files::{written_paths, written_volumes};
use skep_plan::cluster::{DataRisk, Finding};
use skep_stack::pins::{self, ANYWHERE};

use super::anonymous::successor;
use super::unpinned::{finding, place_on};
use crate::forecast::{Disruption, places};
use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in forecast.with_stopping_tasks() {
        let Some((before, next)) = one.before.as_ref().zip(successor(forecast, one)) else { continue };
        if pins::runs_anywhere(next) || next.is_global() {
            continue;
        }
        verdict.refusals.extend(other_name(input, before, next));
        verdict.refusals.extend(other_node(input, forecast, one, next));
    }
}

/// The volumes and folders of which each replica has its own.
pub(super) fn data_of<'s>(input: &GateInput<'_>, spec: &'s Spec) -> impl Iterator<Item = &'s str> {
    let written = written_volumes(spec).chain(written_paths(spec));
    written.filter(|name| name.contains(".Task.Slot") && input.layout.stays_behind(name))
}

/// The refusal if the replicas get other volumes in place of theirs.
fn other_name(input: &GateInput<'_>, before: &Spec, next: &Spec) -> Option<Finding> {
    let [old, new] = [before, next].map(|spec| {
        Vec::from_iter(data_of(input, spec).map(|name| name.replace("{{.Service.Name}}", spec.name())))
    });
    let dropped = old.iter().find(|name| !new.contains(name))?;
    let empty = new.iter().find(|name| !old.contains(name))?;
    let statement = format!("its replicas would start on `{empty}`, but their files are in `{dropped}`");
    let help = format!(
        "keep that name; if they may start without them, write `{ANYWHERE}: \"true\"` under its `deploy.labels`"
    );
    Some(Finding::of_service(next.name(), statement, help).risking(DataRisk::Replaced))
}

/// The refusal if a replica may get another node than the one with its files.
fn other_node(input: &GateInput<'_>, forecast: &Forecast, one: &Disruption, next: &Spec) -> Option<Finding> {
    let data = data_of(input, next).next()?;
    let home = one.runs_on.first()?;
    let starts_on = if one.next.is_some() { one.starts_on.clone() } else { places(next, &forecast.members) };
    let may_move = starts_on.iter().any(|to| one.stops_on.iter().any(|from| from != to));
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
