//! Judges a cluster that is looked at again and again. The terminal, the page and the messages all take their problems
//! from here.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

pub mod details;
mod judge;
mod meter;
pub mod next_step;
mod problem;
mod read_details;
mod timeline;
pub mod usage;

pub use judge::{LookInput, backup, certificate, doubled, judge, project_services, standbys};
pub use meter::Meter;
pub use problem::{Busy, Look, Problem, ProblemKind, Subject};
pub use read_details::{deployments, services, tasks};
pub use timeline::Timeline;
