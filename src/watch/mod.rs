//! Judges a cluster that is looked at again and again. The terminal, the page and the messages all take their problems
//! from here.

pub mod details;
mod judge;
mod meter;
mod problem;
mod read_details;
mod timeline;
pub mod usage;

pub(crate) use judge::{LookInput, backup, certificate, judge};
pub(crate) use meter::Meter;
pub use problem::{Busy, Look, Problem, ProblemKind, Subject};
pub(crate) use read_details::{deployments, services, tasks};
pub(crate) use timeline::Timeline;
