//! Makes plans from an inventory and the facts of its hosts. Nothing here does input or output.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

// The crate `skep-world` depends on this one, so the tests here would get a second copy of all types from it.
#[cfg(test)]
extern crate self as skep_plan;
#[cfg(test)]
#[expect(unreachable_pub, reason = "it is also a crate")]
#[path = "../../../tests/world/world.rs"]
mod world;

pub mod absent;
#[cfg(test)]
mod audited;
pub mod away;
pub mod checks;
pub mod cluster;
pub mod edit;
pub mod loss;
pub mod new_server;
pub mod old_machines;
pub mod plan;
pub mod project_rules;
pub mod rules;
pub mod script;
