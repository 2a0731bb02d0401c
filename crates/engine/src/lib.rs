//! Talks to the Docker engine of a node, through a relay of the agent. No other module uses bollard.
//!
//! No other module handles join tokens either. bollard's models show them in their `Debug` form, and bollard logs whole
//! bodies at debug level. So never format these models, and never install a logger that receives bollard's records.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

mod api;
mod binding;
mod containers;
mod convert;
mod depart;
mod drain;
mod error;
mod exec;
mod images;
mod keys;
mod manager;
mod pipeline;

mod networks;
mod pause;
mod plugins;
mod restoring;
mod tasks;
mod time_limits;
mod transport;
mod volumes;

use std::net::IpAddr;
use std::sync::Arc;

use bollard::models::{SwarmInfo, SwarmInitRequest, SwarmSpec, SwarmSpecOrchestration};
use bollard::{API_DEFAULT_VERSION, Docker};
use secrecy::SecretString;
use skep_agent::facts::SwarmState;
use skep_docker::GatewayBridge;
use skep_plan::cluster::{SWARM_LABEL, TASK_HISTORY_LABEL};

pub use api::{Api, query};
pub use binding::Binding;
use binding::{forced, join_request};
pub use error::Error;
pub use exec::take_frame;
pub use keys::{RootChange, Tokens};
pub use plugins::Plugin;
pub use time_limits::TimeLimits;
pub use transport::Stream;

pub use skep_stack::recovery::Running;

/// The socket of every engine.
pub const SOCKET: &str = "/var/run/docker.sock";

/// Prefix length of overlay networks if the inventory has none. It is Docker's default.
const SUBNET_SIZE: u8 = 24;

/// How many finished tasks a new swarm keeps in each slot.
const TASK_HISTORY: i64 = 5;

/// The Docker engine of one node.
#[derive(Debug)]
pub struct Engine {
    docker: Docker,
    /// For requests that bollard does not have.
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

/// What an engine reports about its own membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Local {
    /// Its state.
    pub state: SwarmState,
    /// Its node ID; empty outside a swarm.
    pub node_id: String,
    /// The IP address it advertises; empty outside a swarm.
    pub addr: String,
    /// Whether it is a manager that answers for the swarm.
    pub control: bool,
    /// The error message of the engine. Empty if all is well.
    pub error: String,
    /// The swarm's ID, which only managers know.
    pub cluster: String,
}

impl Engine {
    /// Checks that an engine answers. All requests share the relay of `api`.
    ///
    /// # Errors
    /// Fails if the relay cannot be opened, or if the engine does not answer.
    pub async fn connect(api: Api) -> Result<Self, Error> {
        const DOING: &str = "answer";
        let relay = Arc::clone(&api.relay);
        let send = move |request| Arc::clone(&relay).request(request);
        let seconds = api.limits.request.as_secs().max(1);
        let docker =
            Docker::connect_with_custom_transport(send, Some(transport::BASE), seconds, API_DEFAULT_VERSION)
                .map_err(|error| Error::from_api(DOING, error))?;
        Ok(Self {
            docker: api.limits.request(DOING, docker.negotiate_version()).await?,
            limits: api.limits,
            api,
        })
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
        let pool = (!init.address_pool.is_empty()).then(|| init.address_pool.to_vec());
        // If there is a pool but no size, the engine uses size 0.
        let size = init.subnet_size.or_else(|| pool.as_ref().map(|_| SUBNET_SIZE));
        let orchestration =
            init.task_history.map(|kept| SwarmSpecOrchestration { task_history_retention_limit: Some(kept) });
        let name = (SWARM_LABEL.to_owned(), init.name.to_owned());
        let default_history =
            init.task_history.map(|_| (TASK_HISTORY_LABEL.to_owned(), TASK_HISTORY.to_string()));
        let binding = Binding::usual(init.advertise);
        let request = SwarmInitRequest {
            listen_addr: Some(binding.listen()),
            advertise_addr: Some(binding.advertised()),
            default_addr_pool: pool,
            subnet_size: size.map(u32::from),
            spec: Some(SwarmSpec {
                name: Some("default".to_owned()),
                labels: Some([name].into_iter().chain(default_history).collect()),
                orchestration,
                ..SwarmSpec::default()
            }),
            ..SwarmInitRequest::default()
        };
        self.limits.request("make a swarm", self.docker.init_swarm(request)).await?;
        Ok(())
    }

    /// Makes this manager the only one of its swarm. The swarm keeps what it holds.
    ///
    /// # Errors
    /// If the engine refuses, or does not lead in time.
    pub async fn recover_at(&self, binding: &Binding) -> Result<(), Error> {
        const DOING: &str = "start the swarm again";
        match self.limits.request(DOING, self.docker.init_swarm(forced(binding))).await {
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
    ) -> Result<(), Error> {
        self.make_gateway_bridge(binding).await?;
        let request = self.docker.join_swarm(join_request(remotes, token, binding));
        self.follow_join(self.limits.request("join", request).await).await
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

    /// Waits for the join to which the engine has given this answer.
    async fn follow_join(&self, answer: Result<(), Error>) -> Result<(), Error> {
        match answer {
            Ok(()) => self.await_active().await,
            Err(error) if error.leaves_join_open() => match self.await_active().await {
                // The join has not started at all. The first error says why.
                Err(Error::NotJoined { cause }) if cause.is_empty() => Err(error),
                other => other,
            },
            Err(error) => Err(error),
        }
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
    pub async fn local(&self) -> Result<Local, Error> {
        const DOING: &str = "report its state";
        let info = self.limits.request(DOING, self.docker.info()).await?;
        let swarm: SwarmInfo = info.swarm.unwrap_or_default();
        Ok(Local {
            state: convert::state(swarm.local_node_state)
                .ok_or_else(|| Error::answer(DOING, "it has no swarm state"))?,
            node_id: swarm.node_id.unwrap_or_default(),
            addr: swarm.node_addr.unwrap_or_default(),
            control: swarm.control_available.unwrap_or_default(),
            error: swarm.error.unwrap_or_default(),
            cluster: swarm.cluster.and_then(|cluster| cluster.id).unwrap_or_default(),
        })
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
        Ok((local.control && local.error.is_empty()).then_some(local.cluster))
    }
}

/// Part of the engine's answer to [`forced_request`] if the swarm runs again.
pub const OPTIONS_KEPT: &str = "error updating cluster settings";

/// [`Binding::forced_request`] with Docker's defaults.
pub fn forced_request(advertise: IpAddr) -> String {
    Binding::usual(advertise).forced_request()
}

#[cfg(test)]
mod fake;
#[cfg(test)]
mod tests;
