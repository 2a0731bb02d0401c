//! Reads and changes stacks through the engine of a manager.

mod deploy;
mod images;
mod logs;
mod remove;
mod rollback;
mod versions;
mod wait;

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use serde_json::{Value, json};

use crate::engine::{Api, Error, SOCKET, query};
use crate::fleet::HostSession;
use crate::stack::convert::NAMESPACE;
use crate::stack::plan::Observed;

pub use deploy::{Deploy, deploy};
pub use images::{Resolve, images};
pub use logs::{Line, Logs, logs};
pub use remove::{clean, remove};
pub use rollback::{restart, rollback};
pub use versions::{Contents, versions};

/// How many registries are asked at the same time.
const RELAYS: usize = 4;

/// The engine of a manager.
#[derive(Debug, Clone)]
pub struct Manager {
    api: Api,
    /// More connections to the same engine, for requests that take long.
    more: Vec<Api>,
}

impl Manager {
    /// Reaches the engine through the agent of a host. Connections are opened when they are first needed.
    pub fn new(session: &HostSession) -> Self {
        let api = || Api::new(session.dialer(SOCKET));
        Self { api: api(), more: (0..RELAYS).map(|_| api()).collect() }
    }

    /// The engine itself.
    pub fn api(&self) -> &Api {
        &self.api
    }

    /// Lists the services, networks, configs, secrets and nodes of the swarm.
    ///
    /// # Errors
    /// If the engine does not answer, or is not a manager.
    pub async fn observe(&self) -> Result<Observed, Error> {
        let networks = format!("/networks?filters={}", query(r#"{"scope":["swarm"]}"#));
        let lists = [
            ("list the services", "/services"),
            ("list the networks", &networks),
            ("list the configs", "/configs"),
            ("list the secrets", "/secrets"),
            ("list the nodes", "/nodes"),
        ];
        let lists = lists.map(|(doing, path)| self.list(doing, path));
        let mut lists = try_join_all(lists).await?.into_iter();
        let mut next = || lists.next().unwrap_or_default();
        let mut observed =
            Observed { services: next(), networks: next(), configs: next(), secrets: next(), nodes: next() };
        let unlisted = self.unlisted_networks(&observed).await?;
        observed.networks.extend(unlisted);
        Ok(observed)
    }

    /// Reads the networks that every node has by default, such as `host`. Services refer to them by ID, but the swarm
    /// does not list them.
    async fn unlisted_networks(&self, observed: &Observed) -> Result<Vec<Value>, Error> {
        let networks = |service: &'_ Value| {
            let networks =
                service["Spec"]["TaskTemplate"]["Networks"].as_array().cloned().unwrap_or_default();
            networks.into_iter().filter_map(|network| network["Target"].as_str().map(str::to_owned))
        };
        let targets: BTreeSet<String> = observed.services.iter().flat_map(networks).collect();
        let is_listed = |id: &String| observed.networks.iter().any(|network| network["Id"] == id.as_str());
        let mut unlisted = Vec::new();
        for id in targets.iter().filter(|id| !is_listed(id)) {
            match self.api.get("read a network", &format!("/networks/{}", query(id))).await {
                Ok(network) => unlisted.push(network),
                Err(Error::Refused { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(unlisted)
    }

    /// The tasks of a stack.
    ///
    /// # Errors
    /// As [`Manager::observe`].
    pub async fn tasks(&self, stack: &str) -> Result<Vec<Value>, Error> {
        self.list("list the tasks", &format!("/tasks?filters={}", filter(stack))).await
    }

    /// The tasks of the whole swarm.
    ///
    /// # Errors
    /// As [`Manager::observe`].
    pub async fn all_tasks(&self) -> Result<Vec<Value>, Error> {
        self.list("list the tasks", "/tasks").await
    }

    async fn list(&self, doing: &'static str, path: &str) -> Result<Vec<Value>, Error> {
        match self.api.get(doing, path).await? {
            Value::Array(items) => Ok(items),
            _ => Ok(Vec::new()),
        }
    }
}

/// The query filter for the objects of a stack.
fn filter(stack: &str) -> String {
    query(&json!({ "label": [format!("{NAMESPACE}={stack}")] }).to_string())
}
