//! Reads and changes stacks through the engine of a manager.

pub mod change;
mod deploy;
mod images;
mod logs;
mod networks;
mod remove;
mod send;
mod ties;
mod unchecked;
mod versions;
mod wait;

use std::collections::BTreeSet;

use serde_json::{Value, json};
use skep_docker::{Network, Service, Task};
use skep_engine::{Api, Error, SOCKET, query};
use skep_stack::plan::Observed;

use crate::fleet::HostSession;

pub use deploy::Deploy;
pub use images::{Resolve, image, images, platform, to_resolve};
pub use logs::{Line, LogRange, Logs, logs};
pub use remove::{clean, clean_as_planned};
#[expect(deprecated, reason = "programs that use the library keep them")]
pub use unchecked::{deploy, remove, replace, restart, rollback};
pub use versions::{Contents, versions};
pub use wait::Waiting;

/// How long a service may take until it runs, if the command has no `--timeout`. Its node may have to pull its image.
pub const START_LIMIT: std::time::Duration = std::time::Duration::from_secs(600);

/// The engine of a manager.
#[derive(Debug, Clone)]
pub struct Manager {
    api: Api,
}

impl Manager {
    /// Reaches the engine through the agent of a host. Connections are opened when they are first needed.
    pub fn new(session: &HostSession) -> Self {
        Self { api: Api::new(session.dialer(SOCKET)) }
    }

    /// Reaches the engine of this computer.
    pub fn local() -> Self {
        Self { api: Api::new(|| tokio::net::UnixStream::connect(SOCKET)) }
    }

    /// The same engine, through connections of its own.
    #[must_use]
    pub fn apart(&self) -> Self {
        Self { api: self.api.apart() }
    }

    /// The engine itself.
    pub fn api(&self) -> &Api {
        &self.api
    }

    /// Lists the services, tasks, networks, configs, secrets and nodes of the swarm.
    ///
    /// # Errors
    /// If the engine does not answer, or is not a manager.
    pub async fn observe(&self) -> Result<Observed, Error> {
        let mut observed = Observed {
            networks: self.api.networks().await?,
            configs: self.api.list("list the configs", "/configs").await?,
            secrets: self.api.list("list the secrets", "/secrets").await?,
            ..self.running().await?
        };
        let unlisted = self.unlisted_networks(&observed).await?;
        observed.networks.extend(unlisted);
        Ok(observed)
    }

    /// Reads the networks that every node has by default, such as `host`. Services refer to them by ID, but the swarm
    /// does not list them.
    async fn unlisted_networks(&self, observed: &Observed) -> Result<Vec<Value>, Error> {
        let templates = observed.services.iter().map(|one| Service(one).spec().template());
        let targets: BTreeSet<&str> = templates.flat_map(|template| template.networks()).collect();
        let is_listed = |id: &str| observed.networks.iter().any(|network| Network(network).id() == id);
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

    /// Lists only the services, tasks and nodes.
    ///
    /// # Errors
    /// As [`Manager::observe`].
    pub async fn running(&self) -> Result<Observed, Error> {
        self.api.running().await
    }

    /// The same, and asks which tasks of these services are up to date. Tasks do not show all that this depends on.
    async fn look(&self, ids: &[&str]) -> Result<Observed, Error> {
        let mut observed = self.running().await?;
        let known = observed.services.iter().map(|service| Service(service).id());
        let ids: Vec<_> = known.filter(|id| ids.contains(id)).collect();
        if !ids.is_empty() {
            let filters = query(&json!({ "service": ids, "_up-to-date": ["true"] }).to_string());
            let current = self.api.list("list the tasks", &format!("/tasks?filters={filters}")).await?;
            observed.current = Some(current.iter().map(|task| Task(task).id().to_owned()).collect());
        }
        Ok(observed)
    }
}
