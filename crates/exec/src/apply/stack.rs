//! Reads and changes stacks through the engine of a manager.

pub mod change;
pub(super) mod compare;
mod deploy;
pub(crate) mod images;
mod job_logs;
mod jobs;
pub(super) mod logs;
mod networks;
mod pins;
mod poll;
mod remove;
mod send;

pub(crate) mod versions;
mod wait;

use std::collections::BTreeSet;
use std::sync::Arc;

use skep_docker::Network;
use skep_docker::SwarmSnapshot;
use skep_engine::{Api, Error, SOCKET, query};
use tokio::sync::Mutex;

use crate::fleet::HostSession;

pub use deploy::Deploy;
pub use images::{Resolve, image, images, platform, to_resolve};
pub use job_logs::StoredLine;
pub use logs::{Line, LogRange, Logs, logs};
pub use remove::clean_as_planned;

pub use versions::{Contents, versions};
pub use wait::Waiting;

/// How long a service may take until it runs, if the command has no `--timeout`. Its node may have to pull its image.
pub const START_LIMIT: std::time::Duration = std::time::Duration::from_secs(600);

/// The engine of a manager.
#[derive(Debug, Clone)]
pub struct Manager {
    api: Api,
    polls: Arc<Mutex<poll::Polls>>,
}

impl Manager {
    pub(crate) fn of(api: Api) -> Self {
        Self { api, polls: Arc::default() }
    }

    /// Reaches the engine through the agent of a host. Connections are opened when they are first needed.
    pub fn new(session: &HostSession) -> Self {
        Self::of(Api::new(session.dialer(SOCKET)))
    }

    /// Reaches the engine of this computer.
    pub fn local() -> Self {
        Self::of(Api::new(|| tokio::net::UnixStream::connect(SOCKET)))
    }

    /// The same engine, through connections of its own.
    #[must_use]
    pub fn apart(&self) -> Self {
        Self::of(self.api.apart())
    }

    /// The engine itself.
    pub fn api(&self) -> &Api {
        &self.api
    }

    /// Lists the services, tasks, networks, configs, secrets and nodes of the swarm.
    ///
    /// # Errors
    /// If the engine does not answer, or is not a manager.
    pub async fn snapshot(&self) -> Result<SwarmSnapshot, Error> {
        let mut swarm = self.api.snapshot().await?;
        let unlisted = self.unlisted_networks(&swarm).await?;
        swarm.networks.extend(unlisted);
        Ok(swarm)
    }

    /// Reads the networks that every node has by default, such as `host`. Services refer to them by ID, but the swarm
    /// does not list them.
    async fn unlisted_networks(&self, swarm: &SwarmSnapshot) -> Result<Vec<Network>, Error> {
        let templates = swarm.services.iter().map(|one| one.spec().template());
        let targets: BTreeSet<&str> = templates.flat_map(|template| template.networks()).collect();
        let is_listed = |id: &str| swarm.networks.iter().any(|network| network.id() == id);
        let mut unlisted = Vec::new();
        for id in targets.iter().filter(|id| !is_listed(id)) {
            match self.api.get("read a network", &format!("/networks/{}", query(id))).await {
                Ok(network) => unlisted.push(network.into()),
                Err(Error::Refused { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(unlisted)
    }

    /// Lists only the services, tasks and nodes.
    ///
    /// # Errors
    /// As [`Manager::snapshot`].
    pub async fn task_snapshot(&self) -> Result<SwarmSnapshot, Error> {
        self.api.task_snapshot().await
    }
}
