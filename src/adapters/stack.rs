//! Reads the compose files of stacks and plans what the swarm needs to match them.

mod changes;
mod nodes;
mod objects;
pub mod plan;
mod running;

pub use changes::{hosts, image_needs, plugins, share_users};
pub use nodes::{local_files, pins, placement};
pub use objects::{compare, pushed, tasks, trial};
pub use running::{addresses, converge, spread, troubles};
pub use skep_exec::content;
pub use skep_stack::{
    adapters, compose, config, convert, devices, disks, env_file, health, image, image_store, jobs,
    kept_plugins, ledger, listeners, load, login, networks, placed, program, recovery, removals,
    replaced_images, replaces, room, slow_stop, source, style, twins, unmatched, volumes, writers,
};
