//! Asks a manager for the services of the swarm.

use std::collections::BTreeMap;

use skep_docker::{SwarmSnapshot, read_all};
use skep_engine::{Api, Error, SOCKET, query};
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_plan::cluster::ClusterView;

/// Asks one manager. Returns `None` if the nodes have no swarm, or if no manager answered before. An error says why the
/// services could not be read.
pub(crate) async fn read(
    view: &ClusterView<'_>,
    sessions: &BTreeMap<NodeName, HostSession>,
) -> Option<Result<SwarmSnapshot, String>> {
    let session = sessions.get(&view.manager()?)?;
    let api = Api::new(session.dialer(SOCKET));
    Some(services(&api).await.map_err(|error| error.to_string()))
}

async fn services(api: &Api) -> Result<SwarmSnapshot, Error> {
    let tasks = format!("/tasks?filters={}", query(r#"{"desired-state":["running"]}"#));
    Ok(SwarmSnapshot {
        services: read_all(api.list("list the services", "/services").await?),
        tasks: read_all(api.list("list the tasks", &tasks).await?),
        members: read_all(api.list("list the nodes", "/nodes").await?),
        networks: read_all(api.list("list the networks", "/networks").await?),
        ..SwarmSnapshot::default()
    })
}
