//! Reads what the swarm runs, and waits until it runs again after a drain.

use skep_stack::plan::Observed;
use skep_stack::recovery::{self, Running};

use super::{Api, Engine, Error};

impl Api {
    /// Lists the services, tasks and nodes. The engine must be a manager.
    pub async fn running(&self) -> Result<Observed, Error> {
        let mut observed = Observed {
            services: self.list("list the services", "/services").await?,
            tasks: self.list("list the tasks", "/tasks").await?,
            nodes: self.list("list the nodes", "/nodes").await?,
            at: jiff::Timestamp::now(),
            ..Observed::default()
        };
        // Only the networks show why a task gets no addresses.
        if observed.tasks.iter().any(|task| skep_docker::Task(task).is_unallocated()) {
            observed.networks = self.networks().await?;
        }
        Ok(observed)
    }

    /// The networks of the swarm.
    pub async fn networks(&self) -> Result<Vec<serde_json::Value>, Error> {
        self.list(
            "list the networks",
            &format!("/networks?filters={}", super::query(r#"{"scope":["swarm"]}"#)),
        )
        .await
    }
}

impl Engine {
    /// How many tasks of each service run. The engine must be a manager.
    ///
    /// # Errors
    /// If the engine is not a manager or the swarm has no leader.
    pub async fn running_tasks(&self) -> Result<Running, Error> {
        Ok(recovery::running(&self.api.running().await?))
    }

    /// Waits until as many tasks run as `before`, or as many as are still wanted. With `moved`, ignores tasks that no
    /// other node can run, and tasks of global services. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the tasks do not run in time.
    pub async fn await_tasks(&self, before: &Running, moved: bool) -> Result<(), Error> {
        let are_back =
            async || Ok(recovery::short(before, &self.api.running().await?, moved).is_empty().then_some(()));
        self.limits.drained("run the services' tasks again", are_back).await
    }
}
