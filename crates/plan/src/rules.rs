//! The rules that both plans and audits apply. Each turns what was read from hosts into findings, without any I/O.

pub mod architecture;
pub mod clocks;
pub mod distribution;
pub mod engine_options;
mod findings;
mod inspected;
pub mod kernel;
pub(crate) mod moved;
pub mod nfs;
pub mod pools;
pub mod releases;
pub mod restarts;
pub mod source_address;
pub mod unused_backend;
pub mod vxlan;

pub use findings::{SKEP_UP, grouped, joined_or, on_host, or_ok};
pub use inspected::InspectedHost;
