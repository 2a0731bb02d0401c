//! Does things on hosts: keeps the sessions, downloads once for all, and executes plans.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

use skep_agent::{backup, facts, host, mask, resource, wire};
use skep_base::{atomic, encoding, user_file, words};
use skep_docker as docker;
use skep_engine as engine;
use skep_inventory as inventory;
use skep_plan::{cluster, plan};
use skep_registry as registry;
use skep_ssh as ssh;
use skep_ssh::scan;
use skep_stack::{event, gate, stack, volumes};

#[cfg(test)]
#[expect(dead_code, reason = "the tests of other crates use the rest")]
#[path = "../../../tests/support/world.rs"]
mod world;

pub mod apply;
pub mod content;
pub mod download;
pub mod fleet;
