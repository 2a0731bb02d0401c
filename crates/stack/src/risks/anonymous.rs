//! Anonymous volumes, which the swarm removes together with their tasks. Images declare most of them, so only nodes know them.

use skep_agent::facts::usage::Anonymous;
use skep_docker::Spec;
use skep_plan::cluster::Finding;

use super::{MAY_BE_EMPTY, line_to_accept, lines_for_volume, may_be_empty};

/// Whether a service can do without the volume, or names it. The engine keeps a volume with a name.
pub fn is_settled(volume: &Anonymous, spec: &Spec) -> bool {
    may_be_empty(spec, &volume.target) || spec.mounts().any(|mount| mount.source() == Some(&volume.name))
}

/// The warning about a volume of a running service. None if the volume [`is_settled`].
pub fn warning(volume: &Anonymous, spec: &Spec) -> Option<Finding> {
    if is_settled(volume, spec) {
        return None;
    }
    let Anonymous { service, target, .. } = volume;
    let message = format!("{service} keeps {target} in an anonymous volume, which a new task does not get");
    let (lines, _) = lines_for_volume(key_of(spec), target);
    let accept = line_to_accept(spec.labels().get(MAY_BE_EMPTY), target);
    Some(Finding::warning(message).remedy(format!("{lines}; if those files may be lost, {accept}")))
}

/// The name of a service in its compose file.
pub fn key_of(spec: &Spec) -> &str {
    spec.name().trim_prefix(spec.labels().stack().unwrap_or_default()).trim_prefix('_')
}
