//! Single requests to engines, outside of any plan.

use skep_agent::host::Fault;
use skep_engine::{Api, Engine, Error, SOCKET};
use skep_inventory::model::NodeName;
use skep_plan::plan::CONTROLLER;

use super::engine_steps::StepError;
use super::swarm::SwarmExecutor;
use super::{Readings, Sessions};

/// Sends a request to the engine of a node.
///
/// # Errors
/// Fails if the engine cannot be asked, or if it refuses.
pub async fn ask_engine<T>(
    sessions: &Sessions,
    node: &NodeName,
    request: impl AsyncFnOnce(&Engine) -> Result<T, Error>,
) -> Result<T, Fault> {
    let answer = async { Ok(request(&connect(sessions, node).await?).await?) };
    answer.await.map_err(|error: StepError| error.on(node).0)
}

/// Sets a label of the swarm with the ID `swarm`, through any of its managers.
///
/// # Errors
/// Fails if no manager answers, or if it refuses.
pub async fn label_swarm(sessions: &Sessions, swarm: &str, key: &str, value: &str) -> Result<(), Fault> {
    let readings = Readings::default();
    let executor = SwarmExecutor::new(sessions, &readings, Some(swarm.to_owned()), [].into());
    let about = CONTROLLER.into();
    let (via, manager) = executor.manager(&about, false).await.map_err(|error| error.on(&about).0)?;
    manager.label_swarm(key, value).await.map_err(|error| StepError::Engine(error).on(&via).0)
}

pub(super) async fn connect(sessions: &Sessions, node: &NodeName) -> Result<Engine, StepError> {
    let session = sessions.get(node).ok_or_else(|| Fault::new(node, "no connection"))?;
    Ok(Engine::connect(Api::new(session.dialer(SOCKET))).await?)
}
