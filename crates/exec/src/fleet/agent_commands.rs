//! The few commands of the agent that the limited login of `skep serve` may run too.

use futures_util::future::LocalBoxFuture;
use skep_agent::host::Fault;
use skep_inventory::model::NodeName;

/// What the agent of each node has printed after its greeting.
pub type Answers = Vec<(NodeName, Result<String, Fault>)>;

/// Runs such commands through a run's own sessions, or through the limited login.
pub trait AgentCommands {
    /// Runs the agent with these plain words on some nodes at once.
    fn run<'a>(
        &'a self,
        which: &'a dyn Fn(&NodeName) -> bool,
        arguments: &'a str,
        input: &'a str,
    ) -> LocalBoxFuture<'a, Answers>;
}
