//! The rules that both plans and audits apply. Each turns what was read from hosts into findings, without any I/O.

#[doc(hidden)]
pub mod architecture;
#[doc(hidden)]
pub mod clocks;
#[doc(hidden)]
pub mod distribution;
#[doc(hidden)]
pub mod engine_options;
mod findings;
mod inspected;
#[doc(hidden)]
pub mod kernel;
pub(crate) mod moved;
#[doc(hidden)]
pub mod nfs;
#[doc(hidden)]
pub mod pools;
#[doc(hidden)]
pub mod releases;

#[doc(hidden)]
pub use findings::{SKEP_UP, grouped, joined_or, on_host, or_ok};
pub use inspected::InspectedHost;
