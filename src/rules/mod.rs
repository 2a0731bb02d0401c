//! The rules that both plans and audits apply. Each turns what was read from hosts into findings, without any I/O.

pub(crate) mod architecture;
pub(crate) mod clocks;
pub(crate) mod distribution;
pub(crate) mod engine_options;
mod findings;
mod inspected;
pub(crate) mod kernel;
pub(crate) mod moved;
pub(crate) mod nfs;
pub(crate) mod pools;

pub(crate) use findings::{SKEP_UP, grouped, joined_or, on_host, or_ok};
pub use inspected::InspectedHost;
