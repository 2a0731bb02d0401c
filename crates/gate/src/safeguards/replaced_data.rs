//! Safeguard: a service with one task does not get an empty volume in place of its files, as after the user has
//! renamed the volume. A folder in their place is only a warning, because skep does not know what is in it.

use skep_agent::backup::folders::{folder_name, is_folder};
use skep_docker::{Mount, Spec};
use skep_plan::cluster::local_files::data_of;
use skep_plan::cluster::{DataRisk, Finding};
use skep_stack::pins;
use skep_stack::plan::advice;

use super::data::SingleTask;
use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for task in forecast.disruptions.iter().filter_map(|one| SingleTask::of(input, forecast, one)) {
        let successor = task.successors().first().copied().or_else(|| forecast.replacement(task.one));
        let Some(next) = successor else { continue };
        for Swap { old, new } in swaps(&task, next) {
            // The user has chosen a volume that has a label.
            let is_ready = pins::is_labelled(&input.swarm.members, &new) || task.has_files(&new);
            if is_folder(&new) {
                verdict.warnings.push(warning(&task, next.name(), &old, &new).risking(DataRisk::Replaced));
            } else if !is_ready {
                verdict.refusals.push(refusal(&task, next.name(), &old, &new));
            }
        }
    }
}

/// The volumes or folders at one path in the container, before and after the plan.
struct Swap {
    old: String,
    new: String,
}

/// Those whose old files the successor does not mount at any path.
fn swaps(task: &SingleTask<'_>, next: &Spec) -> Vec<Swap> {
    let dropped = &task.input.layout.local_data(task.before) - &data_of(next).collect();
    let swap = |mount: Mount<'_>| {
        let old = data_in(mount).filter(|old| dropped.contains(old) && task.has_files(old))?;
        let new = data_in(next.mounts().find(|own| own.target() == mount.target())?)?;
        Some(Swap { old, new })
    };
    task.before.mounts().filter_map(swap).collect()
}

fn data_in(mount: Mount<'_>) -> Option<String> {
    mount.local_volume().map(str::to_owned).or_else(|| folder_name(mount.path_of_node()?))
}

fn warning(task: &SingleTask<'_>, service: &str, old: &str, new: &str) -> Finding {
    let message = format!("{service} gets {new} in place of {old}, whose files stay on {}", place(task));
    advice(message, "if it needs them, stop it and copy them first")
}

fn refusal(task: &SingleTask<'_>, service: &str, old: &str, new: &str) -> Finding {
    let message = format!(
        "{service} would start on the empty volume {new}, but its data are in {old} on {}",
        place(task)
    );
    let keep = if is_folder(old) {
        "copy them into that volume first".to_owned()
    } else {
        format!("if you have renamed the volume, write `name: {old}` under its new key in `volumes`")
    };
    let node = task.home.as_ref().map_or("NODE", |home| &home.0);
    advice(
        message,
        format!("{keep}; if it should start without data, run `skep volume use {new} {node} --empty`"),
    )
}

fn place<'t>(task: &'t SingleTask<'_>) -> &'t str {
    task.home.as_ref().map_or("its earlier node", |home| &home.0)
}
