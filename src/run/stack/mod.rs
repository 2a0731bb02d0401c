//! Deploys stacks: reads their files, compares, asks, deploys, waits.

pub(crate) mod deploy;
pub(crate) mod exec;
mod folders;
mod hosts;
pub(crate) mod logs;
pub(crate) mod manager;
pub(crate) mod options;
pub(crate) mod outdated;
mod plugins;
pub(crate) mod project;
pub(crate) mod remove;
pub(crate) mod rollback;
mod select;
pub(crate) mod spread;
pub(crate) mod volumes;
mod wanted;

use std::time::Duration;

use super::failure::Failure;
use super::{Run, exit};
use crate::apply::millis;
use crate::apply::stack::Waiting;
use crate::event::{Event, Summary};

pub(crate) use wanted::{Stacks, read as read_wanted};

/// How long a service may take until it runs, if the command has no `--timeout`.
const START_LIMIT: Duration = Duration::from_secs(600);

fn waiting<'r>(run: &'r Run<'_>, limit: Duration) -> Waiting<'r> {
    Waiting { limit, sink: &run.sink, stop: &run.stop }
}

/// Ends a run that is about services, not about nodes.
pub(crate) fn finish(run: &Run<'_>, exit_code: u8, next: &[String]) -> u8 {
    let next = next.iter().map(|command| run.on_this_inventory(command)).collect();
    let summary = Summary { exit_code, ms: millis(run.begun.elapsed()), nodes: Vec::new(), next };
    (run.sink)(Event::Finished { summary });
    exit_code
}

/// Turns an error of an engine into the failure of a command.
pub(crate) fn refused(error: &crate::engine::Error) -> Failure {
    let failure = Failure::new(exit::FAILED, error);
    match error.help() {
        Some(help) => failure.help(help),
        None => failure,
    }
}
