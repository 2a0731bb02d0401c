//! One connection to each node, however many steps of a workflow need it.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::{Arc, Mutex, OnceLock};

use futures_util::future::{LocalBoxFuture, join, join_all, ready};
use skep_agent::host::{Fault, locked};
use skep_docker::SwarmSnapshot;
use skep_engine::{Engine, Error};
use skep_exec::apply::ask_engine;
use skep_exec::apply::stack::Manager;
use skep_exec::fleet::agent_commands::{AgentCommands, Answers};
use skep_exec::fleet::{self, HostSession, NoSession};
use skep_inventory::model::{Node, NodeName};
use skep_plan::cluster::ClusterView;

use crate::run::nodes::early_answers::EarlyAnswers;
use crate::run::nodes::manager;
use crate::run::options::Caller;
use crate::run::{Fleet, Run};

/// The way to the nodes of a run. Code that only reads or asks gets this, and not the whole workflow.
#[derive(Clone, Copy)]
pub(crate) struct Connections<'a> {
    pub(crate) run: &'a Run<'a>,
    /// The hosts that the run has read at its start.
    pub(crate) fleet: &'a Fleet,
    pub(crate) access: &'a Access,
}

/// What a run learns about reaching nodes while it goes on.
#[derive(Default)]
pub(crate) struct Access {
    /// Sessions without a run lock, or why a node has none. A silent node is tried only once.
    later: Mutex<BTreeMap<NodeName, Result<Arc<HostSession>, Fault>>>,
    /// The way to the nodes if `skep serve` may not change hosts.
    pub(crate) limited: Option<Rc<dyn AgentCommands>>,
    /// The nodes on which it may do everything all the same, because they have Compose projects.
    pub(crate) unlimited: BTreeSet<NodeName>,
    /// Whether a node reaches a registry. Each is asked once in a run.
    pub(crate) registries: Mutex<BTreeMap<(NodeName, String), bool>>,
    /// The registries that have not answered this computer in time.
    pub(crate) silent_registries: Mutex<BTreeSet<String>>,
    /// Whether the repository of `skep serve` has all that the user's checkout has.
    pub(crate) is_pushed: OnceLock<bool>,
    pub(crate) early: EarlyAnswers,
}

impl<'a> Connections<'a> {
    pub(crate) fn view(&self) -> ClusterView<'a> {
        self.run.view(self.fleet)
    }

    /// The manager that answers for the swarm, of those that the run has reached.
    pub(crate) fn manager(&self) -> Option<Manager> {
        manager::of(self.run, self.fleet)
    }

    /// The services and tasks of the swarm. None if no manager answers for it. After a fault, the user learns that skep cannot
    /// check `what`.
    pub(crate) async fn tasks_to_check(&self, what: &str) -> Option<SwarmSnapshot> {
        self.run.unread.note(what, self.manager()?.task_snapshot().await)
    }

    /// Sends a request to the manager that answers for the swarm. None if there is none.
    pub(crate) async fn ask_manager<T>(
        &self,
        request: impl AsyncFnOnce(&Engine) -> Result<T, Error>,
    ) -> Result<Option<T>, Fault> {
        let Some(manager) = self.view().manager() else { return Ok(None) };
        ask_engine(&self.fleet.sessions, &manager, request).await.map(Some)
    }

    /// Does `work` on these nodes at once. Connects, without events, to those that it has not tried yet.
    pub(crate) async fn on_nodes<T>(
        &self,
        which: impl Fn(&NodeName) -> bool,
        work: impl AsyncFn(&HostSession) -> Result<T, Fault>,
    ) -> Vec<(NodeName, Result<T, Fault>)> {
        let nodes = self.run.nodes(which);
        self.connect(&nodes).await;
        let one = async |name: &NodeName| {
            if let Some(session) = self.first_session(name) {
                return work(session).await;
            }
            let later = locked(&self.access.later).get(name).cloned();
            work(&*later.unwrap_or_else(|| Err(self.why_untried(name)))?).await
        };
        join_all(nodes.iter().map(|node| join(ready(node.name.clone()), one(&node.name)))).await
    }

    /// The answers of these nodes to `ask`. Each fault is [noted](Self::note).
    pub(crate) async fn answers<T>(
        &self,
        what: &str,
        which: impl Fn(&NodeName) -> bool,
        ask: impl AsyncFn(&HostSession) -> Result<T, Fault>,
    ) -> Vec<(NodeName, T)> {
        let all = self.on_nodes(which, ask).await.into_iter();
        all.filter_map(|(node, answer)| self.note(&node, what, answer).map(|it| (node, it))).collect()
    }

    /// The value of a node's answer. After a fault, the user learns that skep cannot check `what` there, unless the run has
    /// named that node already, or was never meant to reach it.
    pub(crate) fn note<T>(&self, node: &NodeName, what: &str, answer: Result<T, Fault>) -> Option<T> {
        if self.fleet.unreachable.contains_key(node) || !self.has_login(node) {
            return answer.ok();
        }
        self.run.unread.note(&format!("{what} on {node}"), answer.map_err(|fault| fault.cause))
    }

    /// Whether this run may do more on a node than the limited login of `skep serve` allows.
    pub(crate) fn has_login(&self, node: &NodeName) -> bool {
        self.run.common.caller != Caller::ServeAlone
            || self.access.unlimited.contains(node)
            || self.first_session(node).is_some()
    }

    fn first_session(&self, name: &NodeName) -> Option<&HostSession> {
        self.fleet.sessions.get(name).filter(|session| !session.is_gone())
    }

    async fn connect(&self, nodes: &[Node]) {
        let is_new = |node: &&Node| {
            let is_lost = |known: &Result<Arc<HostSession>, _>| known.as_ref().is_ok_and(|it| it.is_gone());
            self.has_login(&node.name)
                && self.first_session(&node.name).is_none()
                && !self.fleet.unreachable.contains_key(&node.name)
                && locked(&self.access.later).get(&node.name).is_none_or(is_lost)
        };
        let new: Vec<_> = nodes.iter().filter(is_new).cloned().collect();
        if !new.is_empty() {
            let keep = |node: &Node, session: Result<HostSession, NoSession>| {
                ready((node.name.clone(), session.map(Arc::new).map_err(Fault::from)))
            };
            let sessions = fleet::connect_each(&new, &self.run.fleet_options(), Arc::new(|_| ()), keep).await;
            locked(&self.access.later).extend(sessions.unwrap_or_default());
        }
    }

    fn why_untried(&self, name: &NodeName) -> Fault {
        match self.fleet.unreachable.get(name) {
            Some(fault) => fault.clone(),
            None if self.run.common.caller == Caller::ServeAlone => {
                Fault::new(name, "`skep serve` has no login there, so this waits for `skep up`")
            }
            None => Fault::new(name, "it was not tried"),
        }
    }
}

impl AgentCommands for Connections<'_> {
    fn run<'a>(
        &'a self,
        which: &'a dyn Fn(&NodeName) -> bool,
        words: &'a str,
        input: &'a str,
    ) -> LocalBoxFuture<'a, Answers> {
        match &self.access.limited {
            Some(login) => login.run(which, words, input),
            None => Box::pin(
                self.on_nodes(which, async move |session| session.output_of_agent(words, input).await),
            ),
        }
    }
}
