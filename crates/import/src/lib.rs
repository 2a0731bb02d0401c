//! Writes the files for what already runs. It only returns their texts, and reads neither files nor hosts.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

mod document;
pub mod inventory;
pub mod stack;
pub mod swarm;
