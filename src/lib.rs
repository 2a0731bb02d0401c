//! skep turns freshly flashed boards and PCs into healthy nodes of a Docker Swarm, over SSH, from one inventory file.
//! It shows the difference before it changes anything.
//!
//! A run goes through [`inventory`] → [`fleet`] → [`facts`] → [`plan`] → [`apply`]. It sends [`event`]s, which
//! [`report`] shows. [`audit`] finds problems on hosts and changes nothing. This crate has the commands and their
//! workflows. All other modules are re-exported from the crates below it.
//!
//! The items that `tests/cli/library.rs` lists keep their paths and signatures. The others are there for skep's own crates, and may
//! change.

pub use skep_agent::{backup, facts, host, resource, wire};
pub use skep_exec::{download, fleet};
pub use skep_plan::{plan, rules};
pub use skep_ssh::scan;
pub use skep_view::{notify, report, web};
pub use {
    skep_audit as audit, skep_engine as engine, skep_event as event, skep_inventory as inventory,
    skep_lab as lab, skep_ssh as ssh, skep_watch as watch,
};

pub use self::adapters::{apply, cluster, stack, volumes};

mod adapters;
pub mod cli;
#[doc(hidden)]
pub mod fuzzing;
mod run;
mod serve;
