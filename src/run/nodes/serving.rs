//! Reads what the hosts have of `skep serve`.

use futures_util::future::{join, join_all};
use skep_agent::host::Fault;
use skep_exec::apply::serve::{Glibc, installed};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::plan::serve::{self, Installed};

use super::connections::Connections;
use crate::run::options::Caller;

/// What the hosts say about `skep serve`.
pub(crate) struct OnHosts {
    pub(crate) looks: Vec<(NodeName, Result<Installed, Fault>)>,
    pub(crate) libraries: Vec<(NodeName, Option<Glibc>)>,
}

impl OnHosts {
    /// None if the run has nothing to do with it.
    pub(crate) async fn read(connections: Connections<'_>, inventory: &Inventory) -> Option<Self> {
        let Connections { run, fleet, .. } = connections;
        let is_used = inventory.serve.is_some() || fleet.hosts.values().any(serve::is_on);
        if run.common.caller != Caller::User || !is_used {
            return None;
        }
        let looks = fleet.on_sessions(|_| true, async |_, session| installed(session).await);
        let (looks, libraries) = join(looks, libraries(connections, inventory)).await;
        Some(Self { looks, libraries })
    }
}

/// The serving nodes on which this run may install `skep serve`, each with its C library.
pub(crate) async fn libraries(
    connections: Connections<'_>,
    inventory: &Inventory,
) -> Vec<(NodeName, Option<Glibc>)> {
    let Connections { run, fleet, .. } = connections;
    let on = inventory.serve.iter().flat_map(|serve| &serve.policy.on);
    let on = on.filter(|node| run.common.caller == Caller::User && run.choices.includes(node));
    let sessions = on.filter_map(|node| fleet.sessions.get_key_value(node));
    join_all(sessions.map(async |(node, session)| (node.clone(), Glibc::of(session).await))).await
}
