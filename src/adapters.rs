//! The promised items of the library that take raw JSON or have had another name. Each converts its arguments and calls the
//! typed item. The program itself calls none of them.
//!
//! A module here re-exports all of its namesake, and its own items hide those with the same name.

#![cfg_attr(clippy, expect(deprecated, reason = "adapters use the adapters of methods in other crates"))]

pub mod apply;
mod json;
pub mod stack;
pub mod volumes;

/// What is known of the hosts and their swarm.
pub mod cluster {
    pub use skep_plan::cluster::ClusterView as View;
    pub use skep_plan::cluster::*;
}
