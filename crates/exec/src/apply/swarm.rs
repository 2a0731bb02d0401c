//! Does the steps that change the swarm, through the engines of the nodes.

mod actions;
mod back;
mod join;
mod leave;
mod quorum;
mod roles;
mod root;

mod vote;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use futures_util::future::select_all;
use secrecy::SecretString;
use skep_agent::host::Fault;
use skep_engine::{Binding, Engine};
use skep_inventory::model::NodeName;
use skep_plan::cluster::{kept_labels, waits};
use skep_plan::plan::swarm::SwarmReceipt;
use skep_wait::Wait;
use tokio::sync::Mutex;

use super::ask::connect;
use super::engine_steps::StepError;
use super::{Readings, Sessions};
use crate::fleet::HostSession;

/// The engines of all nodes, each connected to when first needed.
pub(super) struct SwarmExecutor<'a> {
    pub(super) sessions: &'a Sessions,
    pub(super) readings: &'a Readings,
    engines: Mutex<BTreeMap<NodeName, Arc<Engine>>>,
    /// The ID of our swarm. None if it is not made yet. Managers of other swarms are ignored.
    pub(super) ours: Mutex<Option<String>>,
    /// The managers of our swarm that have a session here.
    pub(super) managers: Mutex<BTreeSet<NodeName>>,
    /// The nodes that this plan has drained for their turn, and has not made available again.
    drained: Mutex<BTreeSet<NodeName>>,
    /// Nodes that are no longer managers. They may take a while to notice.
    pub(super) demoted: Mutex<BTreeSet<NodeName>>,
    /// The addresses that these nodes advertise.
    addresses: Mutex<BTreeMap<NodeName, IpAddr>>,
    /// The key that managers need after a restart. None if they need none.
    unlock_key: Mutex<Option<SecretString>>,
}

impl<'a> SwarmExecutor<'a> {
    pub(super) fn new(
        sessions: &'a Sessions,
        readings: &'a Readings,
        ours: Option<String>,
        managers: BTreeSet<NodeName>,
    ) -> Self {
        Self {
            sessions,
            readings,
            engines: Mutex::default(),
            ours: Mutex::new(ours),
            managers: Mutex::new(managers),
            drained: Mutex::default(),
            demoted: Mutex::default(),
            addresses: Mutex::default(),
            unlock_key: Mutex::default(),
        }
    }

    /// Whether there is a swarm to ask.
    pub(super) async fn is_known(&self) -> bool {
        self.ours.lock().await.is_some()
    }

    /// The engine of a node. All requests to it share one connection, which is opened again if it breaks.
    pub(super) async fn engine(&self, node: &NodeName) -> Result<Arc<Engine>, StepError> {
        if let Some(engine) = self.engines.lock().await.get(node) {
            return Ok(Arc::clone(engine));
        }

        let engine = Arc::new(connect(self.sessions, node).await?);
        self.engines.lock().await.insert(node.clone(), Arc::clone(&engine));
        Ok(engine)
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
        let mut wait = Wait::new("a manager to answer", if again { waits::START } else { waits::ELECTION });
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
                wait.extend(waits::START);
            } else if !wait.goes_on().await {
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

/// One try of a step on a node whose engine answers.
#[derive(Clone, Copy)]
pub(super) struct Attempt<'a> {
    pub(super) swarm: &'a SwarmExecutor<'a>,
    pub(super) node: &'a NodeName,
    /// The engine of the node.
    pub(super) own: &'a Engine,
    /// Whether a connection was lost in an earlier try. Each part of the step may be done already.
    pub(super) again: bool,
}

impl Attempt<'_> {
    async fn manager(self) -> Result<Arc<Engine>, StepError> {
        Ok(self.swarm.manager(self.node, self.again).await?.1)
    }

    fn binding(self, advertise: IpAddr) -> Binding {
        self.swarm.readings.binding(self.node, advertise)
    }

    /// Fails unless the managers reach the node at the port that it has after its next join.
    async fn managers_reach_after_join(self, advertise: IpAddr) -> Result<(), Fault> {
        let port = self.binding(advertise).options.control_port;
        self.swarm.managers_reach(self.node, (advertise, port).into()).await
    }

    /// Fails the step because of its node.
    fn fail<T>(self, cause: impl ToString, help: impl ToString) -> Result<T, StepError> {
        Err(Fault::new(self.node, cause).help(help).into())
    }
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

/// Lets the swarm keep the labels of a node until its next join. Without labels, it forgets them.
async fn keep_labels(
    manager: &Engine,
    node: &NodeName,
    labels: &BTreeMap<String, String>,
) -> Result<(), skep_engine::Error> {
    let key = format!("{}{node}", kept_labels::PREFIX);
    match labels.is_empty() {
        true => manager.unlabel_swarm(&key).await.map(drop),
        false => manager.label_swarm(&key, &serde_json::json!(labels).to_string()).await.map(drop),
    }
}
