//! Does steps that need the nodes' engines, and continues them after a lost connection.

use futures_util::future::join_all;
use skep_agent::host::Fault;
use skep_inventory::model::NodeName;

use super::Executor;
use super::recover::TRIES;
use super::stack::Manager;
use super::swarm::Attempt;

impl Executor<'_> {
    /// Does a step that needs engines. If the connection to the node or to the manager is lost during the step, this
    /// calls `act` again with `true`. `act` then has to check first how far the step got.
    pub(super) async fn through<T>(
        &self,
        node: &NodeName,
        act: impl AsyncFn(bool) -> Result<T, StepError>,
    ) -> Result<T, Fault> {
        let session = self.session(node)?;
        // The agent answers only while this run holds the run lock. An engine would also obey a run that has lost it.
        session.probe().await;
        self.back(session).await?;
        let mut tried = 0;
        loop {
            tried += 1;
            let marks: Vec<_> = self.sessions.values().map(|session| (session, session.mark())).collect();
            let (fault, broken) = match act(tried > 1).await {
                Ok(done) => return Ok(done),
                Err(error) => error.on(node),
            };
            if tried == TRIES {
                return Err(fault);
            }
            if broken {
                join_all(marks.iter().map(|(session, _)| session.probe())).await;
            }
            // If no connection was lost, the error comes from the engine, and asking again does not help.
            if !marks.iter().any(|(session, mark)| session.lost_since(mark)) {
                return Err(fault);
            }
            self.back(session).await?;
            self.resumed(session, "connected again; checking how far the step got");
            self.swarm.await_engine(node).await;
        }
    }

    /// Like [`Self::through`], with any manager.
    pub(super) async fn on_manager<T>(
        &self,
        node: &NodeName,
        act: impl AsyncFn(&Manager) -> Result<T, StepError>,
    ) -> Result<T, Fault> {
        let attempt = async |again| act(&self.stack_manager(node, again).await?).await;
        Box::pin(self.through(node, attempt)).await
    }

    /// Like [`Self::through`], with the node's own engine.
    pub(super) async fn on_node<T>(
        &self,
        node: &NodeName,
        act: impl AsyncFn(Attempt<'_>) -> Result<T, StepError>,
    ) -> Result<T, Fault> {
        let swarm = &self.swarm;
        let attempt =
            async |again| act(Attempt { swarm, node, own: &*swarm.engine(node).await?, again }).await;
        Box::pin(self.through(node, attempt)).await
    }
}

/// Why a step failed.
pub(super) enum StepError {
    /// An engine did not do what the step asked for its node.
    Engine(skep_engine::Error),
    Failed(Fault),
    /// A connection broke, so skep does not know what was done.
    Broken(Fault),
}

impl StepError {
    /// The fault for a step on this node, and whether a connection broke.
    pub(super) fn on(self, node: &NodeName) -> (Fault, bool) {
        match self {
            Self::Engine(error) => {
                let help = error.help().map(str::to_owned);
                (Fault { help, ..Fault::new(format!("{node}'s engine"), &error) }, error.is_relay())
            }
            Self::Failed(fault) => (fault, false),
            Self::Broken(fault) => (fault, true),
        }
    }

    /// The error of this node's engine, with other help if there is any.
    pub(super) fn of(node: &NodeName, error: skep_engine::Error, help: Option<String>) -> Self {
        let (fault, broken) = Self::Engine(error).on(node);
        let fault = Fault { help: help.or(fault.help), ..fault };
        if broken { Self::Broken(fault) } else { Self::Failed(fault) }
    }
}

impl From<Fault> for StepError {
    fn from(fault: Fault) -> Self {
        Self::Failed(fault)
    }
}

impl From<skep_engine::Error> for StepError {
    fn from(error: skep_engine::Error) -> Self {
        Self::Engine(error)
    }
}
