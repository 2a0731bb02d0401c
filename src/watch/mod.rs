//! Judges a cluster that is looked at again and again. The terminal, the page and the messages all take their problems
//! from here.

pub mod details;
mod problem;
pub mod usage;

pub use problem::{Busy, Look, Problem, ProblemKind, Subject};
