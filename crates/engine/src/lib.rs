//! Talks to the Docker engine of a node, through a relay of the agent.
//!
//! No other crate handles join tokens. They are in the bodies of requests and answers, so never log those.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

mod api;
mod binding;
mod containers;
mod depart;
mod drain;
mod error;
mod exec;
mod images;
mod keys;
mod manager;
mod networks;
mod pause;
mod pipeline;
mod plugins;
mod restoring;
mod tasks;
mod time_limits;
mod transport;
mod volumes;

use std::collections::BTreeMap;
use std::net::IpAddr;

use secrecy::{ExposeSecret, SecretString};
use skep_agent::facts::{SwarmState, SwarmView};
use skep_docker::{Availability, GatewayBridge, Info};
use skep_plan::cluster::{SWARM_LABEL, TASK_HISTORY_LABEL};

pub use api::{Api, query};
pub use binding::Binding;
pub use error::Error;
pub use exec::take_frame;
pub use keys::{RootChange, Tokens};
pub use plugins::Plugin;
pub use time_limits::TimeLimits;
pub use transport::Stream;

/// The socket of every engine.
pub const SOCKET: &str = "/var/run/docker.sock";

/// Prefix length of overlay networks if the inventory has none. It is Docker's default.
const SUBNET_SIZE: u8 = 24;

/// How many finished tasks a new swarm keeps in each slot.
const TASK_HISTORY: i64 = 5;

/// The Docker engine of one node.
#[derive(Debug)]
pub struct Engine {
    api: Api,
    limits: TimeLimits,
}

/// A swarm to make.
#[derive(Debug, Clone, Copy)]
pub struct Init<'a> {
    /// The address at which the other nodes reach this one.
    pub advertise: IpAddr,
    /// The swarm's name, for [`SWARM_LABEL`].
    pub name: &'a str,
    /// Default address pool as CIDRs. Empty for Docker's default.
    pub address_pool: &'a [String],
    /// Prefix length of each overlay network. None for Docker's default.
    pub subnet_size: Option<u8>,
    /// How many finished tasks the swarm keeps per slot. None for Docker's default.
    pub task_history: Option<i64>,
}

impl Engine {
    /// Checks that an engine answers. All requests share the relay of `api`.
    ///
    /// # Errors
    /// Fails if the relay cannot be opened, or if the engine does not answer.
    pub async fn connect(api: Api) -> Result<Self, Error> {
        api.get("answer", "/version").await?;
        Ok(Self { limits: api.limits, api })
    }

    /// The same engine, for requests that are answered in JSON.
    pub fn api(&self) -> &Api {
        &self.api
    }

    /// Makes a swarm. The same request sets its label.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn init(&self, init: &Init<'_>) -> Result<(), Error> {
        // If there is a pool but no size, the engine uses size 0.
        let size = init.subnet_size.or((!init.address_pool.is_empty()).then_some(SUBNET_SIZE));
        let mut labels = BTreeMap::from([(SWARM_LABEL, init.name.to_owned())]);
        labels.extend(init.task_history.map(|_| (TASK_HISTORY_LABEL, TASK_HISTORY.to_string())));
        let request = Binding::usual(init.advertise).request();
        let body = request.init(&labels, init.address_pool, size, init.task_history);
        self.api.post("make a swarm", "/swarm/init", &body, None).await.map(drop)
    }

    /// Makes this manager the only one of its swarm. The swarm keeps what it holds.
    ///
    /// # Errors
    /// If the engine refuses, or does not lead in time.
    pub async fn recover_at(&self, binding: &Binding) -> Result<(), Error> {
        const DOING: &str = "start the swarm again";
        match self.api.post(DOING, "/swarm/init", &binding.request().force(), None).await {
            Err(Error::Refused { message, .. }) if message.contains(OPTIONS_KEPT) => {}
            answer => drop(answer?),
        }
        self.limits.settled(DOING, async || Ok(self.manages().await?.map(drop))).await
    }

    /// Joins the swarm of the managers at `remotes`, and waits until the node is a member. After 20 s, the engine stops
    /// waiting, but the join continues in the background. This is not an error. A second request to join would be one.
    ///
    /// # Errors
    /// Fails if the engine refuses, gives up, or does not finish in time.
    pub async fn join_at(
        &self,
        remotes: Vec<String>,
        token: &SecretString,
        binding: &Binding,
        availability: Availability,
    ) -> Result<(), Error> {
        self.make_gateway_bridge(binding).await?;
        let request = binding.request().join(&remotes, token.expose_secret(), availability);
        match self.api.post("join", "/swarm/join", &request, None).await {
            Ok(_) => self.await_active().await,
            Err(error) if error.leaves_join_open() => match self.await_active().await {
                // The join has not started at all. The first error says why.
                Err(Error::NotJoined { cause }) if cause.is_empty() => Err(error),
                other => other,
            },
            Err(error) => Err(error),
        }
    }

    /// Creates the members' `docker_gwbridge`, unless the engine has one. At the join, it would create its own.
    async fn make_gateway_bridge(&self, binding: &Binding) -> Result<(), Error> {
        const DOING: &str = "create docker_gwbridge";
        let Some(bridge) = &binding.options.gateway_bridge else { return Ok(()) };
        match self.api.get(DOING, &format!("/networks/{}", GatewayBridge::NAME)).await {
            Err(error) if error.is_unknown() => {}
            found => return found.map(drop),
        }
        let request = GatewayBridge::request(&bridge.subnets, &bridge.options);
        self.api.post(DOING, "/networks/create", &request, None).await.map(drop)
    }

    /// Waits until a join in the background has ended.
    ///
    /// # Errors
    /// Fails if the join fails, or does not finish in time.
    pub async fn await_active(&self) -> Result<(), Error> {
        let joined = self.limits.poll("join", self.limits.join, async || {
            let local = self.local().await?;
            match local.state {
                SwarmState::Active => Ok(Some(())),
                SwarmState::Pending => Ok(None),
                SwarmState::Inactive | SwarmState::Error | SwarmState::Locked => {
                    Err(Error::NotJoined { cause: error::redact(&local.error) })
                }
            }
        });
        joined.await
    }

    /// Whether an engine has started to make or join a swarm, after its answer to that request was lost. This looks for
    /// a while, because the request may still be on its way.
    ///
    /// # Errors
    /// Fails if the engine does not answer.
    pub async fn begun(&self) -> Result<bool, Error> {
        let begun = self.limits.poll("report its state", self.limits.begin, async || {
            let state = self.local().await?.state;
            Ok((state != SwarmState::Inactive).then_some(true))
        });
        match begun.await {
            Err(Error::Timeout { .. }) => Ok(self.local().await?.state != SwarmState::Inactive),
            other => other,
        }
    }

    /// What this engine reports about its own membership.
    ///
    /// # Errors
    /// Fails if the engine does not answer.
    pub async fn local(&self) -> Result<SwarmView, Error> {
        const DOING: &str = "report its state";
        let info = self.api.get(DOING, "/info").await?;
        let swarm = Info(&info).swarm().ok_or_else(|| Error::answer(DOING, "it has no swarm state"))?;
        SwarmView::read(swarm).map_err(|cause| Error::answer(DOING, &cause))
    }

    /// This node's ID.
    ///
    /// # Errors
    /// Fails if the node is in no swarm, or if the engine does not answer.
    pub async fn node_id(&self) -> Result<String, Error> {
        let local = self.local().await?;
        Some(local.node_id).filter(|id| !id.is_empty()).ok_or(Error::NotJoined { cause: local.error })
    }

    /// The ID of the swarm that this engine manages. None if it is not a manager, or if its swarm has no leader.
    ///
    /// # Errors
    /// Fails if the engine does not answer.
    pub async fn manages(&self) -> Result<Option<String>, Error> {
        let local = self.local().await?;
        Ok(if local.error.is_empty() { local.cluster.map(|cluster| cluster.id) } else { None })
    }
}

/// Part of the engine's answer to [`Binding::forced_request`] if the swarm runs again.
pub const OPTIONS_KEPT: &str = "error updating cluster settings";

#[cfg(test)]
mod fake;
#[cfg(test)]
mod tests;
