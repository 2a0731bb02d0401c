//! Reads and changes stacks through the engine of a manager.

pub mod adapters;
pub mod change;
pub(super) mod compare;
mod deploy;
pub(crate) mod images;
mod job_logs;
mod jobs;
pub(super) mod logs;
mod networks;
mod pins;
mod remove;
mod send;

pub(crate) mod versions;
mod wait;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use serde_json::json;
use skep_docker::Network;
use skep_docker::SwarmSnapshot;
use skep_docker::Task;
use skep_engine::{Api, Error, SOCKET, query};
use tokio::sync::Mutex;

use crate::fleet::HostSession;

pub use deploy::Deploy;
pub use images::{Resolve, image, images, platform, to_resolve};
pub use job_logs::StoredLine;
pub use logs::{Line, LogRange, Logs, logs};
pub use remove::{clean, clean_as_planned};

pub use versions::{Contents, versions};
pub use wait::Waiting;

/// How long a service may take until it runs, if the command has no `--timeout`. Its node may have to pull its image.
pub const START_LIMIT: std::time::Duration = std::time::Duration::from_secs(600);

/// The engine of a manager.
#[derive(Debug, Clone)]
pub struct Manager {
    api: Api,
    /// The last poll of a wait, with its beginning. Waits that go on together share it.
    last_poll: Arc<Mutex<Option<(Instant, SwarmSnapshot)>>>,
}

impl Manager {
    pub(crate) fn of(api: Api) -> Self {
        Self { api, last_poll: Arc::default() }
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
        let mut swarm = SwarmSnapshot {
            networks: self.api.swarm_networks().await?,
            configs: self.api.objects("list the configs", "/configs").await?,
            secrets: self.api.objects("list the secrets", "/secrets").await?,
            ..self.task_snapshot().await?
        };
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

    /// The same, and asks which tasks of these services are up to date. Tasks do not show all that this depends on.
    /// The result is not older than `since`.
    async fn look(&self, ids: &[&str], since: Instant) -> Result<SwarmSnapshot, Error> {
        let mut last_poll = self.last_poll.lock().await;
        let mut swarm = match &*last_poll {
            Some((begun, swarm)) if *begun >= since => swarm.clone(),
            _ => last_poll.insert((Instant::now(), self.task_snapshot().await?)).1.clone(),
        };
        let known = swarm.services.iter().map(|service| service.id());
        let ids: Vec<_> = known.filter(|id| ids.contains(id)).collect();
        if !ids.is_empty() {
            let filters = query(&json!({ "service": ids, "_up-to-date": ["true"] }).to_string());
            let current: Vec<Task> =
                self.api.objects("list the tasks", &format!("/tasks?filters={filters}")).await?;
            swarm.current = Some(current.iter().map(|task| task.id().to_owned()).collect());
        }
        Ok(swarm)
    }
}
