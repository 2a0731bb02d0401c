//! The login of `skep serve` to the nodes. It runs a few commands of the agent, and nothing else.

use futures_util::future::LocalBoxFuture;

use crate::host::Fault;
use crate::inventory::model::NodeName;

/// What the agent of each node has printed after its greeting.
pub(crate) type Answers = Vec<(NodeName, Result<String, Fault>)>;

pub(crate) trait LimitedLogin {
    /// Runs the agent with these plain words on some nodes at once.
    fn run<'a>(
        &'a self,
        which: &'a dyn Fn(&NodeName) -> bool,
        arguments: &'a str,
        input: &'a str,
    ) -> LocalBoxFuture<'a, Answers>;
}
