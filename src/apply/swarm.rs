//! Does the steps that change the swarm, through the engines of the nodes.

mod actions;
mod back;
mod demote;
mod quorum;
mod root;
pub(super) mod unlock;
mod vote;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::select_all;
use secrecy::SecretString;
use tokio::sync::Mutex;
use tokio::time::sleep;

use super::Sessions;
use crate::engine::{self, Engine, SOCKET};
use crate::facts::SwarmState;
use crate::fleet::HostSession;
use crate::host::Fault;
use crate::inventory::model::{NodeName, Role};
use crate::plan::CONTROLLER;
use crate::plan::swarm::SwarmReceipt;

/// How long an engine may take to start after its host, and how long the swarm may take to find a leader again.
const STARTING: Duration = Duration::from_secs(90);

/// How long managers may take to elect a leader, and a new one to answer for the swarm.
const ELECTING: Duration = Duration::from_secs(15);

/// The pause between two checks.
const PAUSE: Duration = Duration::from_millis(500);

/// The engines of all nodes, each connected to when first needed.
pub(super) struct SwarmExecutor<'a> {
    pub(super) sessions: &'a Sessions,
    engines: Mutex<BTreeMap<NodeName, Arc<Engine>>>,
    /// The ID of our swarm. None if it is not made yet. Managers of other swarms are ignored.
    pub(super) ours: Mutex<Option<String>>,
    /// The managers of our swarm that have a session here.
    pub(super) managers: Mutex<BTreeSet<NodeName>>,
    /// For each drained node, how many tasks of each service ran before.
    running: Mutex<BTreeMap<NodeName, engine::Running>>,
    /// Nodes that are no longer managers. They may take a while to notice.
    pub(super) demoted: Mutex<BTreeSet<NodeName>>,
    /// The addresses that these nodes advertise.
    addresses: Mutex<BTreeMap<NodeName, IpAddr>>,
    /// The key that managers need after a restart. None if they need none.
    unlock_key: Mutex<Option<SecretString>>,
}

impl<'a> SwarmExecutor<'a> {
    pub(super) fn new(sessions: &'a Sessions, ours: Option<String>, managers: BTreeSet<NodeName>) -> Self {
        Self {
            sessions,
            engines: Mutex::default(),
            ours: Mutex::new(ours),
            managers: Mutex::new(managers),
            running: Mutex::default(),
            demoted: Mutex::default(),
            addresses: Mutex::default(),
            unlock_key: Mutex::default(),
        }
    }

    async fn init(
        &self,
        node: &NodeName,
        own: &Engine,
        init: &engine::Init<'_>,
        again: bool,
    ) -> Result<(), StepError> {
        let asked = |error| stuck(node, error);
        // If the engine was asked before, it has made the swarm, is still making it, or never got the request. It makes
        // one swarm at most.
        let made = again && own.begun().await.map_err(asked)?;
        if made {
            own.await_active().await.map_err(asked)?;
        } else {
            self.no_node_is_in_a_swarm().await?;
            own.init(init).await.map_err(asked)?;
        }
        *self.ours.lock().await = own.manages().await.map_err(asked)?;
        self.managers.lock().await.insert(node.clone());
        Ok(())
    }

    pub(super) async fn join(
        &self,
        node: &NodeName,
        own: &Engine,
        role: Role,
        advertise: IpAddr,
        again: bool,
    ) -> Result<(), StepError> {
        let begun = again && own.begun().await.map_err(|error| stuck(node, error))?;
        let (through, manager) = self.manager(node, again).await?;
        let joined = async {
            if begun {
                own.await_active().await?;
            } else {
                let tokens = manager.tokens().await?;
                let token = match role {
                    Role::Manager => tokens.manager,
                    Role::Worker => tokens.worker,
                };
                own.join(manager.manager_addresses().await?, &token, advertise).await?;
            }
            // A manager must be ready before the next one joins, or two could be missing at the same time. If the join
            // was requested earlier, only the manager can tell whether the node has joined this swarm.
            match role {
                Role::Worker if !begun => Ok(()),
                Role::Worker | Role::Manager => manager.await_ready(&own.node_id().await?).await,
            }
        };
        joined.await.map_err(|error| {
            let failed = begun && matches!(error, engine::Error::NotJoined { .. });
            let stuck = stuck(node, error);
            match (failed, &stuck.fault.help) {
                (true, _) => stuck.help(failed_join_help(node)),
                (false, Some(_)) => stuck,
                (false, None) => stuck.help(join_help(node, &through)),
            }
        })
    }

    /// The swarm and the new node ID of the node, for an undo.
    async fn membership(&self, node: &NodeName, own: &Engine) -> Result<Option<SwarmReceipt>, StepError> {
        let node_id = own.node_id().await.map_err(|error| stuck(node, error))?;
        let swarm = self.ours.lock().await.clone();
        Ok(swarm.map(|swarm| SwarmReceipt::Member { swarm, node_id }))
    }
}

impl SwarmExecutor<'_> {
    /// The engine of a node. All requests to it share one connection, which is opened again if it breaks.
    pub(super) async fn engine(&self, node: &NodeName) -> Result<Arc<Engine>, StepError> {
        if let Some(engine) = self.engines.lock().await.get(node) {
            return Ok(Arc::clone(engine));
        }
        let session = self.sessions.get(node).ok_or_else(|| Fault::new(node, "no connection"))?;
        let engine = Engine::connect(session.dialer(SOCKET)).await.map_err(|error| stuck(node, error))?;
        let engine = Arc::new(engine);
        self.engines.lock().await.insert(node.clone(), Arc::clone(&engine));
        Ok(engine)
    }

    /// Fails if a node is already in a swarm. The plan saw no swarm, but the installation may have taken minutes since.
    async fn no_node_is_in_a_swarm(&self) -> Result<(), StepError> {
        for (node, session) in self.sessions {
            // A host that stays unreachable was in no swarm when skep took its run lock.
            if session.back().await.is_err() {
                continue;
            }
            let Ok(engine) = self.engine(node).await else { continue };
            let local = engine.local().await.map_err(|error| stuck(node, error))?;
            if local.state != SwarmState::Inactive {
                let known =
                    Fault::new("swarm", format!("{node} is already in a swarm, so skep makes no second one"));
                return Err(known.help("run `skep plan` to see which").into());
            }
        }
        Ok(())
    }

    /// Finds a manager that answers for the swarm. Every call asks again, because a node may no longer be a manager.
    /// `about` is the node that the step changes. It is asked last, because it may stop being a manager.
    ///
    /// If no manager answers, this waits for an election, and for nodes whose connection is lost. `again` means that a
    /// connection was lost before, so an engine may still be starting.
    pub(super) async fn manager(
        &self,
        about: &NodeName,
        again: bool,
    ) -> Result<(NodeName, Arc<Engine>), StepError> {
        let mut deadline = Instant::now() + if again { STARTING } else { ELECTING };
        loop {
            let candidates = self.candidates(about).await;
            for (node, _) in &candidates {
                if let Some(engine) = self.manages(node).await {
                    return Ok(((*node).clone(), engine));
                }
            }
            let away = candidates.iter().filter(|(_, session)| session.is_away());
            let back: Vec<_> = away.map(|(_, session)| Box::pin(session.back())).collect();
            if !back.is_empty() {
                let _ = select_all(back).await;
                deadline = Instant::now() + STARTING;
            } else if Instant::now() < deadline {
                sleep(PAUSE).await;
            } else {
                return Err(Fault::new("swarm", "no manager answers").help("look at `skep status`").into());
            }
        }
    }

    /// The nodes that may be managers. Connected nodes come first, and among them those that were asked before.
    async fn candidates(&self, about: &NodeName) -> Vec<(&NodeName, &HostSession)> {
        let known: Vec<NodeName> = self.engines.lock().await.keys().cloned().collect();
        let demoted = self.demoted.lock().await.clone();
        let mut candidates: Vec<_> =
            self.sessions.iter().filter(|(node, _)| !demoted.contains(*node)).collect();
        candidates.sort_by_key(|(node, session)| (session.is_away(), *node == about, !known.contains(node)));
        candidates
    }

    /// The engine of a node. None if it does not manage our swarm.
    async fn manages(&self, node: &NodeName) -> Option<Arc<Engine>> {
        let engine = self.engine(node).await.ok()?;
        let (swarm, ours) = (engine.manages().await.ok()?, self.ours.lock().await.clone());
        (swarm.is_some() && swarm == ours).then_some(engine)
    }
}

/// Sets a label of the swarm with the ID `swarm`, through any of its managers.
///
/// # Errors
/// Fails if no manager answers, or if it refuses.
pub async fn label_swarm(sessions: &Sessions, swarm: &str, key: &str, value: &str) -> Result<(), Fault> {
    let executor = SwarmExecutor::new(sessions, Some(swarm.to_owned()), BTreeSet::new());
    let (via, manager) = executor.manager(&CONTROLLER.into(), false).await.map_err(|error| error.fault)?;
    manager.label_swarm(key, value).await.map_err(|error| stuck(&via, error).fault)
}

/// The labels that were changed, with their values before and after.
pub(super) fn labels_receipt(
    node_id: String,
    had: &BTreeMap<String, String>,
    set: &BTreeMap<String, String>,
    remove: &BTreeSet<String>,
) -> SwarmReceipt {
    let keys = || set.keys().chain(remove).filter(|key| had.get(*key) != set.get(*key));
    let as_in = |labels: &BTreeMap<String, String>| {
        keys().map(|key| (key.clone(), labels.get(key).cloned())).collect()
    };
    SwarmReceipt::Labels { node_id, before: as_in(had), after: as_in(set) }
}

/// Why a step failed.
pub(super) struct StepError {
    pub(super) fault: Fault,
    /// Whether the connection to an engine broke. Then skep does not know what the engine did.
    pub(super) broken: bool,
}

impl StepError {
    pub(super) fn help(self, help: String) -> Self {
        Self { fault: self.fault.help(help), ..self }
    }
}

impl From<Fault> for StepError {
    fn from(fault: Fault) -> Self {
        Self { fault, broken: false }
    }
}

pub(super) fn stuck(node: &NodeName, error: engine::Error) -> StepError {
    let (help, broken) = (error.help(), error.is_relay());
    let fault = Fault::new(format!("{node}'s engine"), error);
    let fault = match help {
        Some(help) => fault.help(help),
        None => fault,
    };
    StepError { fault, broken }
}

fn failed_join_help(node: &NodeName) -> String {
    format!("look for the cause with `journalctl -u docker` on {node}, then run `skep up` again")
}

fn join_help(node: &NodeName, manager: &NodeName) -> String {
    format!(
        "make sure that {node} and {manager} reach each other on 2377/tcp (`skep audit` tests all ports of \
         the swarm), then run `skep up` again"
    )
}
