//! One connection to each node, however many steps of a workflow need it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures_util::future::{LocalBoxFuture, join, join_all, ready};
use skep_agent::host::{Fault, locked};
use skep_exec::fleet::agent_commands::{AgentCommands, Answers};
use skep_exec::fleet::{self, HostSession, NoSession};
use skep_inventory::model::{Node, NodeName};

use crate::run::options::Caller;
use crate::run::workflow::Workflow;

/// Sessions without a run lock, or why a node has none. A silent node is tried only once.
pub(super) type LaterSessions = Mutex<BTreeMap<NodeName, Result<Arc<HostSession>, Fault>>>;

impl Workflow<'_> {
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
            let later = locked(&self.later).get(name).cloned();
            work(&*later.unwrap_or_else(|| Err(self.why_untried(name)))?).await
        };
        join_all(nodes.iter().map(|node| join(ready(node.name.clone()), one(&node.name)))).await
    }

    /// Ends all sessions.
    pub(crate) async fn leave(&self) {
        let later = std::mem::take(&mut *locked(&self.later));
        let sessions =
            later.values().flatten().map(|session| &**session).chain(self.observation.sessions.values());
        join_all(sessions.map(HostSession::finish)).await;
    }

    fn first_session(&self, name: &NodeName) -> Option<&HostSession> {
        self.observation.sessions.get(name).filter(|session| !session.is_gone())
    }

    async fn connect(&self, nodes: &[Node]) {
        let is_new = |node: &&Node| {
            let is_lost = |known: &Result<Arc<HostSession>, _>| known.as_ref().is_ok_and(|it| it.is_gone());
            self.run.common.caller != Caller::ServeAlone
                && self.first_session(&node.name).is_none()
                && !self.observation.unreachable.contains_key(&node.name)
                && locked(&self.later).get(&node.name).is_none_or(is_lost)
        };
        let new: Vec<_> = nodes.iter().filter(is_new).cloned().collect();
        if !new.is_empty() {
            let keep = |node: &Node, session: Result<HostSession, NoSession>| {
                ready((node.name.clone(), session.map(Arc::new).map_err(Fault::from)))
            };
            let sessions = fleet::connect_each(&new, &self.run.fleet_options(), Arc::new(|_| ()), keep).await;
            locked(&self.later).extend(sessions.unwrap_or_default());
        }
    }

    fn why_untried(&self, name: &NodeName) -> Fault {
        match self.observation.unreachable.get(name) {
            Some(fault) => fault.clone(),
            None if self.run.common.caller == Caller::ServeAlone => {
                Fault::new(name, "`skep serve` has no login there, so this waits for `skep up`")
            }
            None => Fault::new(name, "it was not tried"),
        }
    }
}

impl AgentCommands for Workflow<'_> {
    fn run<'a>(
        &'a self,
        which: &'a dyn Fn(&NodeName) -> bool,
        words: &'a str,
        input: &'a str,
    ) -> LocalBoxFuture<'a, Answers> {
        match &self.limited {
            Some(login) => login.run(which, words, input),
            None => Box::pin(
                self.on_nodes(which, async move |session| session.output_of_agent(words, input).await),
            ),
        }
    }
}
