//! Finds services whose task may still write to its files when its successor starts. The swarm waits only one minute for a
//! task to stop, whatever its `stop_grace_period` is.

use std::time::Duration;

use skep_agent::devices::{GRACE_LABEL, USUAL_WAIT};
use skep_docker::Spec;
use skep_plan::cluster::local_files::written_data;

use super::writers::ALLOWED;

/// How long the swarm waits for a task to stop.
const SWARM_WAITS: Duration = Duration::from_secs(60);

/// How long an engine waits for a task that something else than the swarm stops.
pub const ENGINE_WAITS: Duration = Duration::from_secs(10);

/// The grace period of a service, if only the wrapper around runc keeps its tasks apart.
pub fn risky_grace(spec: &Spec) -> Option<Duration> {
    let has_files = written_data(spec).next().is_some();
    // The scheduler gives such a port to no other task until this one has ended.
    let holds_a_port = spec.ports().any(|port| port.on_host && port.is_fixed());
    let may_overlap = spec.labels().get(ALLOWED) == Some("true") || spec.updates_start_first();
    if !has_files || holds_a_port || may_overlap {
        return None;
    }
    spec.template().stop_grace_period().filter(|grace| *grace > SWARM_WAITS)
}

/// Lets the wrapper know a grace period if it needs that. The engine does not note it in the container.
pub(super) fn label_long_grace(spec: &mut Spec) {
    let Some(grace) = spec.template().stop_grace_period() else { return };
    let outlasts_wait = grace > USUAL_WAIT && risky_grace(spec).is_some();
    // The wrapper stops a task whose device was plugged in again.
    let outlasts_replug = grace > ENGINE_WAITS && binds_a_device(spec);
    if outlasts_wait || outlasts_replug {
        spec.set_container_label(GRACE_LABEL, &grace.as_secs().to_string());
    }
}

fn binds_a_device(spec: &Spec) -> bool {
    spec.mounts().filter_map(|mount| mount.bound_path()).any(|path| path.starts_with("/dev/"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::convert;
    use crate::load::Project;
    use serde_json::Value;

    fn spec(keys: &str) -> Value {
        let text = format!("services: {{db: {{image: 'localhost/db:1', {keys}}}}}");
        convert(&Project::of_text(&text, Default::default()), "t").0.services.remove(0).spec
    }

    #[test]
    fn only_a_long_grace_period_with_files_is_risky() {
        for (keys, is_risky) in [
            ("stop_grace_period: 61s, volumes: ['/srv/db:/db']", true),
            ("stop_grace_period: 1m, volumes: ['/srv/db:/db']", false),
            ("stop_grace_period: 2m, volumes: ['/srv/db:/db:ro']", false),
            (
                "stop_grace_period: 2m, volumes: ['/srv/db:/db'], deploy: {labels: {skep.several-writers: 'true'}}",
                false,
            ),
        ] {
            assert_eq!(risky_grace(Spec::of(&spec(keys))).is_some(), is_risky, "{keys}");
        }
    }

    #[test]
    fn a_label_would_restart_the_task_so_only_a_very_long_grace_period_gets_one() {
        for (grace, is_labelled) in [("5m", false), ("10m", true)] {
            let mut spec = spec(&format!("stop_grace_period: {grace}, volumes: ['/srv/db:/db']"));
            label_long_grace(Spec::of_mut(&mut spec));
            assert_eq!(spec.to_string().contains(r#""skep.grace":"600""#), is_labelled);
            assert_eq!(spec.to_string().contains(GRACE_LABEL), is_labelled);
        }
    }

    #[test]
    fn a_task_with_a_device_gets_its_grace_period_at_a_replug() {
        for (grace, is_labelled) in [("10s", false), ("30s", true)] {
            let mut spec = spec(&format!("stop_grace_period: {grace}, volumes: ['/dev/ttyUSB0:/dev/stick']"));
            label_long_grace(Spec::of_mut(&mut spec));
            assert_eq!(
                Spec::of(&spec).template().container_labels().get(GRACE_LABEL),
                is_labelled.then_some("30")
            );
        }
    }
}
