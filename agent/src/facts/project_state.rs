//! What the container of a project does. The engine's list does not say all of that.

use skep_docker::{Activity, Container, ContainerFile};

use crate::facts::projects::ProjectContainer;

/// Whether [`complete`] may change the state of a container.
pub fn needs_details(container: &Container) -> bool {
    container.network_owner().is_some()
        || matches!(Activity::of(container.status()), Activity::Unhealthy | Activity::Stopped)
}

/// Adds the details of a container, and those of the container whose network it uses.
pub fn complete(
    state: &mut ProjectContainer,
    details: ContainerFile<'_>,
    of_owner: Option<ContainerFile<'_>>,
) {
    state.is_cut_off = of_owner.is_some_and(|owner| details.has_started_before(owner));
    state.recent_restarts = Activity::is_recent(&state.status).then(|| details.restarts());
    // The engine calls a container unhealthy from each freeze until its next probe.
    if let Some(running) = state.status.strip_suffix(" (unhealthy)") {
        match details.has_passed_its_last_probe() {
            Some(true) => state.status = running.to_owned(),
            Some(false) => {}
            None => state.status = format!("{running} (health: starting)"),
        }
    }
    if let Some(error) = details.start_error() {
        state.status = format!("{}: {error}", state.status);
    }
}
