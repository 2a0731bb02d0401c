//! Engines that run with live-restore, which a swarm refuses.

use skep_agent::resource::daemon::{Daemon, Desired};
use skep_agent::resource::{Key, Kind, Observed};
use skep_docker::END_LIVE_RESTORE;
use skep_inventory::model::NodeName;

use crate::cluster::{ClusterView, Finding, Host};

/// Fails if the node's engine runs with it, and no step restarts the engine with the options of its file.
pub(super) fn check(view: &ClusterView<'_>, name: &NodeName) -> Result<(), Finding> {
    let host = &view.hosts[name];
    if !host.engine().is_some_and(|engine| engine.live_restore) || is_restarted(view, host) {
        return Ok(());
    }
    let help = format!(
        "on {name}, {END_LIVE_RESTORE}; if the engine's unit has `--live-restore`, remove that instead, and restart the \
         engine; then run `skep up`"
    );
    Err(Finding::on_node(name, "its engine runs with live-restore, so it cannot join", help))
}

fn is_restarted(view: &ClusterView<'_>, host: &Host) -> bool {
    let Some(Ok(Observed::Daemon(observed))) = host.observed.get(&Key::Daemon(())) else { return false };
    let desired = Desired { options: view.inventory.engine.options.clone(), ..Desired::default() };
    Daemon::diff(&desired, observed).is_ok_and(|change| change.is_some_and(|change| change.restart))
}
