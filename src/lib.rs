//! skep turns freshly flashed boards and PCs into healthy nodes of a Docker Swarm, over SSH, from one inventory file.
//! It shows the difference before it changes anything.
//!
//! A run goes through [`inventory`] → [`fleet`] → [`facts`] → [`plan`] → [`apply`]. It sends [`event`]s, which
//! [`report`] shows. [`audit`] finds problems on hosts and changes nothing. These modules are crates of their own, and
//! so is the agent that runs on hosts. This crate has the commands and their workflows.

use skep_agent::mask;
use skep_base::{atomic, duration, encoding, user_file, words};
use skep_docker as docker;
use skep_registry as registry;
use skep_stack::{deployment, gate};

#[cfg(test)]
#[expect(dead_code, reason = "the tests of other crates use the rest")]
#[path = "../tests/support/world.rs"]
mod world;

pub use skep_agent::{backup, facts, host, resource, wire};
pub use skep_exec::{apply, download, fleet};
pub use skep_plan::{cluster, plan, rules};
pub use skep_ssh::scan;
pub use skep_stack::{event, volumes, watch};
pub use skep_view::{notify, report, web};
pub use {
    skep_audit as audit, skep_engine as engine, skep_inventory as inventory, skep_lab as lab, skep_ssh as ssh,
};

pub mod cli;
#[doc(hidden)]
pub mod fuzzing;
mod run;
mod serve;

/// Reads the compose files of stacks and plans what the swarm needs to match them.
pub mod stack {
    pub use skep_exec::content;
    pub use skep_stack::stack::*;
}
