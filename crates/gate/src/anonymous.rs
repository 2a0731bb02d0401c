//! Safeguard: the files in anonymous volumes are named before their task stops. Images declare most such volumes, so only
//! the nodes know them.

use skep_agent::server::task_files::Anonymous;
use skep_docker::Spec;
use skep_plan::cluster::Finding;
use skep_plan::cluster::volume_backups::contents;

use super::{Forecast, GateInput, Verdict};

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for (node, files) in &input.files {
        for volume @ Anonymous { service, name, target, files, bytes } in &files.anonymous {
            let loss = forecast.losses().find(|one| one.service == *service && one.stops_on.contains(node));
            let Some(one) =
                loss.filter(|one| *files > 0 && !one.before.iter().any(|spec| is_kept(volume, Spec(spec))))
            else {
                continue;
            };
            let message = format!(
                "this deletes the anonymous volume {name:.12} of {service} on {node}, with {} in {target}",
                contents(*bytes, *files)
            );
            let mut help = format!(
                "to keep these files, copy them first; on {node}, `docker volume inspect {name}` shows their folder"
            );
            let is_named =
                |spec| Spec(spec).mounts().any(|it| it.target() == target && it.source().is_some());
            if !one.next.as_ref().is_none_or(is_named) {
                help += &format!(". For later ones, {}", line_to_add(volume));
            }
            verdict.warnings.push(Finding::warning_of(node, message, help));
        }
    }
}

/// Whether a service names the volume, which a container has left. The engine then keeps it.
pub fn is_kept(volume: &Anonymous, spec: Spec<'_>) -> bool {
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
    let (key, folder) =
        (service.rsplit('_').next().unwrap_or_default(), target.rsplit('/').next().unwrap_or_default());
    let name = format!("{key}-{folder}").replace(|sign: char| !sign.is_ascii_alphanumeric(), "-");
    format!(
        "add `- {name}:{target}` to the `volumes` of the service, and `{name}: {{}}` to those at the top of its file"
    )
}
