//! Shows events and findings: as text and JSON, as pages, and as messages.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

pub mod metrics;
pub mod notify;
pub mod report;
pub mod web;
pub mod wrap;
