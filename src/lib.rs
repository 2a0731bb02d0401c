//! skep turns freshly flashed boards and PCs into healthy nodes of a Docker Swarm, over SSH, from one inventory file.
//! It shows the difference before it changes anything.
//!
//! A run goes through [`inventory`] → [`fleet`] → [`facts`] → [`plan`] → [`apply`]. It sends [`event`]s, which
//! [`report`] shows. [`audit`] finds problems on hosts and changes nothing. The agent that runs on hosts is a crate of
//! its own, `skep_agent`.

use skep_agent::mask;
pub use skep_agent::{backup, facts, host, resource, wire};
use skep_docker as docker;

pub mod apply;
mod atomic;
pub mod audit;
pub mod cli;
pub mod cluster;
pub mod download;
mod duration;
mod encoding;
pub mod engine;
pub mod event;
pub mod fleet;
#[doc(hidden)]
pub mod fuzzing;
pub mod inventory;
pub mod lab;
pub mod notify;
pub mod plan;
mod registry;
pub mod report;
pub mod rules;
mod run;
pub mod scan;
mod serve;
pub mod ssh;
pub mod stack;
mod subnets;
mod user_file;
pub mod volumes;
pub mod watch;
pub mod web;
mod words;
