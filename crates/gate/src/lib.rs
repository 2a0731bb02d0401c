//! The gate that each plan passes before a task stops. Nothing here does input or output.
//!
//! [`decide`] makes a [`Forecast`] of what a plan does to tasks, and collects the facts about that from a [`Source`]. Each
//! safeguard in `safeguards.rs` then adds work, warns or refuses. Executors take only an [`Allowed`] plan, which nothing
//! else can make. Afterwards, a [`Comparison`] checks the [`Promises`] of the plan against what runs.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

mod collect;
mod comparison;
mod decision;
pub mod deployment;
mod facts;
mod forecast;
mod host_plan;
mod occupancy;
pub mod project;
mod promises;
mod removed_files;
mod safeguards;
mod scheduler;
mod stack_change;
pub mod switch;
#[cfg(test)]
mod tests;
mod wish;

pub use collect::{Source, decide};
pub use comparison::{Comparison, Cure, Difference, Moment, Next};

pub use decision::{Allowed, Decision, Refused, Subject, Verdict};
pub(crate) use facts::Facts;
pub use facts::{GateInput, Obstacles, Origin, Paths, Survey};
pub use forecast::Forecast;
pub use host_plan::concerns_tasks;
pub use promises::{Expectations, Promises};
pub use safeguards::address::HandOver;
pub use safeguards::image::ImageQuestion;
pub use stack_change::StackChange;
pub use wish::Wish;
