//! Does things on hosts: keeps the sessions, downloads once for all, and executes plans.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

pub mod apply;
pub mod content;
pub mod download;
pub mod fleet;
pub mod host_keys;
pub mod node_files;
pub mod noted;
pub mod overlay;
pub mod scheduler;
pub mod together;

pub use crate::fleet::connect::connect_unless_silent;
