//! Safeguard: the files in anonymous volumes are named before their task stops. Images declare most such volumes, so only
//! the nodes know them.

use skep_agent::server::task_files::Anonymous;
use skep_docker::Spec;
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_backups::contents;
use skep_plan::cluster::{DataRisk, Finding};

use crate::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for (node, files) in &input.facts.files {
        for volume in files.anonymous.iter().filter(|volume| volume.files > 0) {
            let mut stopping = forecast.with_stopping_tasks();
            let loss = stopping.find(|one| one.service == volume.service && one.stops_on.contains(node));
            let Some(one) = loss else { continue };
            if !one.before.as_ref().is_some_and(|before| is_kept(volume, before)) {
                verdict.warnings.push(warning(node, volume, one.next.as_ref()));
            }
        }
    }
}

fn warning(node: &NodeName, volume: &Anonymous, next: Option<&Spec>) -> Finding {
    let Anonymous { service, name, target, files, bytes } = volume;
    let message = format!(
        "this deletes the anonymous volume {name:.12} of {service} on {node}, with {} in {target}",
        contents(*bytes, *files)
    );
    let mut help = format!(
        "to keep these files, copy them first; on {node}, `docker volume inspect {name}` shows their folder"
    );
    let names_it =
        |spec: &Spec| spec.mounts().any(|mount| mount.target() == target && mount.source().is_some());
    if next.is_some_and(|next| !names_it(next)) {
        help += &format!(". For later ones, {}", line_to_add(volume));
    }
    Finding::warning_of(node, message, help).risking(DataRisk::Deleted)
}

/// Whether a service names the volume, which a container has left. The engine then keeps it.
pub fn is_kept(volume: &Anonymous, spec: &Spec) -> bool {
    spec.mounts().any(|mount| mount.source() == Some(&volume.name))
}

/// The warning after the first start of a service.
pub fn of_new(volume: &Anonymous) -> Finding {
    let message = format!(
        "{} keeps {} in an anonymous volume, so each new task starts without these files",
        volume.service, volume.target
    );
    Finding::warning(message).remedy(format!("if they matter, {}", line_to_add(volume)))
}

fn line_to_add(Anonymous { service, target, .. }: &Anonymous) -> String {
    let key = service.rsplit('_').next().unwrap_or_default();
    let folder = target.rsplit('/').next().unwrap_or_default();
    let name = format!("{key}-{folder}").replace(|sign: char| !sign.is_ascii_alphanumeric(), "-");
    format!(
        "add `- {name}:{target}` to the `volumes` of the service, and `{name}: {{}}` to those at the top of its file"
    )
}
