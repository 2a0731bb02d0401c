//! Waits for the scheduler of the swarm.

use std::time::Duration;

use skep_docker::Task;
use skep_engine::{Api, Error};
use skep_wait::Wait;

/// It needs up to a second. A task that fits no node never gets one.
const LIMIT: Duration = Duration::from_secs(3);

/// Returns when each task has a node, or is not likely to get one.
pub async fn await_places(manager: &Api) -> Result<(), Error> {
    let lacks_node = |task: &Task| task.should_run() && task.node_id().is_none();
    let mut wait = Wait::new("tasks to get their nodes", LIMIT);
    while manager.objects::<Task>("list the tasks", "/tasks").await?.iter().any(lacks_node)
        && wait.goes_on().await
    {}
    Ok(())
}
