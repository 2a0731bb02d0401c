//! Makes plans from an inventory and the facts of its hosts. Nothing here does input or output.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

use skep_agent::{backup, facts, host, mask, resource};
use skep_base::{subnets, words};
use skep_docker as docker;
use skep_inventory as inventory;

#[cfg(test)]
#[path = "../../../tests/support/world.rs"]
mod world;

pub mod cluster;
pub mod plan;
pub mod rules;
