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
pub use skep_stack::*;
