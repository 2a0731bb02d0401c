//! Reads what the swarm runs, and waits until it runs again after a drain.

use serde_json::{Value, json};
use skep_docker::{Config, Member, Network, Spec, SwarmSnapshot, Task, read_all};
use skep_stack::jobs::RECORD_LABEL;

use super::{Api, Error};

/// Its filter is `{"scope":["swarm"]}`.
const SWARM_NETWORKS: &str = "/networks?filters=%7B%22scope%22%3A%5B%22swarm%22%5D%7D";

const TASK_LISTS: &[&str] = &["/services", "/tasks", "/nodes"];
const ALL_LISTS: &[&str] = &[SWARM_NETWORKS, "/configs", "/secrets", "/services", "/tasks", "/nodes"];

impl Api {
    /// Lists the services, tasks, members, networks, configs and secrets. The engine must be a manager.
    pub async fn snapshot(&self) -> Result<SwarmSnapshot, Error> {
        let api = self.having_read_if_pipelined(ALL_LISTS).await;
        Ok(SwarmSnapshot {
            networks: api.swarm_networks().await?,
            configs: api.objects("list the configs", "/configs").await?,
            secrets: api.objects("list the secrets", "/secrets").await?,
            ..api.list_tasks().await?
        })
    }

    /// Lists only the services, tasks and members.
    pub async fn task_snapshot(&self) -> Result<SwarmSnapshot, Error> {
        self.having_read_if_pipelined(TASK_LISTS).await.list_tasks().await
    }

    async fn list_tasks(&self) -> Result<SwarmSnapshot, Error> {
        let mut swarm = SwarmSnapshot {
            services: self.objects("list the services", "/services").await?,
            tasks: self.objects("list the tasks", "/tasks").await?,
            members: self.members().await?,
            at: jiff::Timestamp::now(),
            ..SwarmSnapshot::default()
        };
        // Only the networks show why a task gets no addresses.
        if swarm.tasks.iter().any(Task::is_unallocated) {
            swarm.networks = self.swarm_networks().await?;
        }
        if swarm.specs().any(Spec::is_scheduled) {
            swarm.configs = self.configs_with(RECORD_LABEL).await?;
        }
        Ok(swarm)
    }

    /// The configs with a label: `key`, or `key=value`.
    pub async fn configs_with(&self, label: &str) -> Result<Vec<Config>, Error> {
        let filters = super::query(&json!({ "label": [label] }).to_string());
        self.objects("list the configs", &format!("/configs?filters={filters}")).await
    }

    /// The members of the swarm.
    pub async fn members(&self) -> Result<Vec<Member>, Error> {
        self.objects("list the nodes", "/nodes").await
    }

    /// The networks of the swarm.
    pub async fn swarm_networks(&self) -> Result<Vec<Network>, Error> {
        self.objects("list the networks", SWARM_NETWORKS).await
    }

    /// Reads a list of objects of one kind.
    pub async fn objects<T: From<Value>>(&self, doing: &'static str, path: &str) -> Result<Vec<T>, Error> {
        self.list(doing, path).await.map(read_all)
    }
}
