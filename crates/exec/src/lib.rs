//! Does things on hosts: keeps the sessions, downloads once for all, and executes plans.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

pub mod apply;
pub mod content;
pub mod data;
pub mod download;
pub mod fleet;
pub mod overlay;
pub mod project;
pub mod scheduler;
