//! Asks a manager for the services of the swarm.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::cluster::View;
use crate::engine::{Api, Error, SOCKET, query};
use crate::fleet::HostSession;
use crate::inventory::model::NodeName;

/// The services of the swarm, as a manager reports them.
#[derive(Debug, Clone, Default)]
pub struct Services {
    /// All services.
    pub services: Vec<Value>,
    /// The tasks that should run.
    pub tasks: Vec<Value>,
    /// All nodes.
    pub nodes: Vec<Value>,
    /// All networks.
    pub networks: Vec<Value>,
}

/// Asks one manager. Returns `None` if the nodes have no swarm, or if no manager answered before. An error says why the
/// services could not be read.
pub(crate) async fn read(
    view: &View<'_>,
    sessions: &BTreeMap<NodeName, HostSession>,
) -> Option<Result<Services, String>> {
    let session = sessions.get(&view.manager()?)?;
    let api = Api::new(session.dialer(SOCKET));
    Some(services(&api).await.map_err(|error| error.to_string()))
}

async fn services(api: &Api) -> Result<Services, Error> {
    let tasks = format!("/tasks?filters={}", query(r#"{"desired-state":["running"]}"#));
    Ok(Services {
        services: list(api.get("list the services", "/services").await?),
        tasks: list(api.get("list the tasks", &tasks).await?),
        nodes: list(api.get("list the nodes", "/nodes").await?),
        networks: list(api.get("list the networks", "/networks").await?),
    })
}

fn list(answer: Value) -> Vec<Value> {
    match answer {
        Value::Array(list) => list,
        _ => Vec::new(),
    }
}
