//! Brings images to nodes, for stacks and for `skep image`.

pub(crate) mod ensure;
pub(crate) mod obtainable;
pub(crate) mod pull;
pub(crate) mod push;
pub(crate) mod reach;
pub(crate) mod replaced;
pub(crate) mod resolve;
pub(crate) mod space;
pub(crate) mod transfer;
mod unchanged;

use std::collections::BTreeMap;

use skep_agent::host::Fault;
use skep_agent::server::ask;
use skep_docker::Info;
use skep_engine::{Api, SOCKET};
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_stack::image_store::Stored;

use crate::run::nodes::connections::Connections;

/// Asks the engines of these nodes at once.
pub(crate) async fn ask_engines<T>(
    connections: Connections<'_>,
    which: impl Fn(&NodeName) -> bool,
    ask: impl AsyncFn(&HostSession, &Api) -> Result<T, skep_engine::Error>,
) -> BTreeMap<NodeName, Result<T, Fault>> {
    let ask = async |session: &HostSession| {
        ask(session, &Api::new(session.dialer(SOCKET)))
            .await
            .map_err(|error| Fault::new(session.node(), error))
    };
    connections.on_nodes(which, ask).await.into_iter().collect()
}

async fn stored(api: &Api) -> Result<Vec<Stored>, skep_engine::Error> {
    Ok(api.stored_images().await?.iter().map(Stored::from).collect())
}

/// The free bytes on the disk of an engine.
async fn free(session: &HostSession, api: &Api) -> Option<u64> {
    let info = api.info().await.ok()?;
    let question = if Info(&info).has_containerd_store() { ask::FREE_IN_CONTAINERD } else { ask::FREE };
    session.ask_agent(question, Info(&info).root()).await?.parse().ok()
}
