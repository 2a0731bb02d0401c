//! Deploys stacks: reads their files, compares, asks, deploys, waits.

pub(crate) mod deploy;
pub(crate) mod exec;
mod folders;
mod hosts;
mod labels;
pub(crate) mod logs;
pub(crate) mod manager;
pub(crate) mod merged_logs;
pub(crate) mod options;
pub(crate) mod outdated;
pub(super) mod plugins;
pub(crate) mod project;
pub(crate) mod remove;
pub(crate) mod rollback;
mod select;
pub(crate) mod spread;
pub(crate) mod volumes;
mod wanted;

use futures_util::future::{join, ready};

use std::sync::Arc;
use std::time::Duration;

use super::Run;
use super::failure::Failure;
use crate::apply::millis;
use crate::apply::stack::Waiting;
use crate::event::{Event, Summary};
use crate::fleet::{self, HostSession, NoSession};
use crate::host::Fault;
use crate::inventory::model::{Node, NodeName};
use crate::run::options::Caller;

pub(crate) use wanted::{Stacks, read as read_wanted};

/// How long a service may take until it runs, if the command has no `--timeout`.
pub(crate) const START_LIMIT: Duration = Duration::from_secs(600);

fn waiting<'r>(run: &'r Run<'_>, limit: Duration) -> Waiting<'r> {
    Waiting { limit, sink: &run.sink, stop: &run.stop }
}

/// Ends a run that is about services, not about nodes.
pub(super) async fn finish(
    run: &Run<'_>,
    session: HostSession,
    exit_code: u8,
    next: Option<String>,
) -> Result<u8, Failure> {
    session.finish().await;
    sum_up(run, exit_code, next);
    Ok(exit_code)
}

/// Sends the last event of such a run. `next` is the command that shows more.
pub(crate) fn sum_up(run: &Run<'_>, exit_code: u8, next: Option<String>) {
    let next = next.iter().map(|command| run.on_this_inventory(command)).collect();
    let summary = Summary { exit_code, ms: millis(run.begun.elapsed()), nodes: Vec::new(), next };
    (run.sink)(Event::Finished { summary });
}

/// Connects to these nodes without events, does `work` on all of them at once, and ends the sessions.
pub(super) async fn on_nodes<T>(
    run: &Run<'_>,
    which: impl Fn(&NodeName) -> bool,
    work: impl AsyncFn(&HostSession) -> Result<T, Fault>,
) -> Vec<(NodeName, Result<T, Fault>)> {
    let (nodes, work) = (run.nodes(which), &work);
    if run.common.caller == Caller::ServeAlone {
        let closed = |node: &NodeName| {
            Fault::new(node, "`skep serve` has no login there, so this waits for `skep up`")
        };
        return nodes.iter().map(|node| (node.name.clone(), Err(closed(&node.name)))).collect();
    }
    let each = |node: &Node, session: Result<HostSession, NoSession>| {
        let done = async move {
            let session = session?;
            let done = work(&session).await?;
            session.finish().await;
            Ok(done)
        };
        join(ready(node.name.clone()), done)
    };
    fleet::connect_each(&nodes, &run.fleet_options(), Arc::new(|_| ()), each).await.unwrap_or_default()
}

fn unknown_stack(stack: &str) -> Failure {
    Failure::usage(format!("the swarm has no stack `{stack}`")).help("`skep stack ls` lists the stacks")
}
