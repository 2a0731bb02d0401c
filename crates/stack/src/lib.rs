//! What runs on a swarm: compose files, volumes, and the judgement of services. Also the events of a run.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

use skep_agent::{backup, facts, host, mask, resource};
use skep_base::{encoding, user_file, words};
use skep_docker as docker;
use skep_inventory as inventory;
use skep_plan::{cluster, plan, rules};
use skep_registry as registry;

#[cfg(test)]
#[expect(dead_code, reason = "the tests of other crates use the rest")]
#[path = "../../../tests/support/world.rs"]
mod world;

pub mod deployment;
pub mod event;
pub mod gate;
pub mod stack;
pub mod volumes;
pub mod watch;
