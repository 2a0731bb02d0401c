//! Shows events and findings: as text and JSON, as pages, and as messages.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

#[cfg(test)]
use skep_agent::facts;
use skep_agent::{host, mask, resource};
use skep_audit as audit;
use skep_base::{atomic, encoding, words};
use skep_inventory as inventory;
use skep_plan::{cluster, plan, rules};
use skep_registry as registry;
use skep_stack::{event, stack, watch};

#[cfg(test)]
#[expect(dead_code, reason = "the tests of other crates use the rest")]
#[path = "../../../tests/support/world.rs"]
mod world;

pub mod notify;
pub mod report;
pub mod web;
