//! Judges a cluster that is looked at again and again. The terminal, the page and the messages all take their problems
//! from here.

pub mod details;
mod judge;
mod meter;
mod problem;
mod read_details;
mod timeline;
pub mod usage;

#[doc(hidden)]
pub use judge::{LookInput, backup, certificate, doubled, judge};
#[doc(hidden)]
pub use meter::Meter;
pub use problem::{Busy, Look, Problem, ProblemKind, Subject};
#[doc(hidden)]
pub use read_details::{deployments, services, tasks};
#[doc(hidden)]
pub use timeline::Timeline;
