//! skep turns freshly flashed boards and PCs into healthy nodes of a Docker Swarm, over SSH, from one inventory file.
//! It shows the difference before it changes anything.
//!
//! A run goes through [`inventory`] → [`fleet`] → [`facts`] → [`plan`] → [`apply`]. It sends [`event`]s, which
//! [`report`] shows. [`audit`] finds problems on hosts and changes nothing. This crate has the commands and their
//! workflows. All other modules are re-exported from the crates below it.
//!
//! The items that `tests/cli/library.rs` lists stay where they are. The others are there for skep's own crates, and may
//! change.

pub use skep_agent::{backup, facts, host, resource, wire};
pub use skep_exec::{apply, download, fleet};
pub use skep_plan::{cluster, plan, rules};
pub use skep_ssh::scan;
pub use skep_view::{notify, report, web};
pub use {
    skep_audit as audit, skep_engine as engine, skep_event as event, skep_inventory as inventory,
    skep_lab as lab, skep_ssh as ssh, skep_volumes as volumes, skep_watch as watch,
};

pub mod cli;
#[doc(hidden)]
pub mod fuzzing;
mod run;
mod serve;

/// Reads the compose files of stacks and plans what the swarm needs to match them.
pub mod stack {
    pub use skep_exec::content;
    pub use skep_stack::*;
}
