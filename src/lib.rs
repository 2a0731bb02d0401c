//! skep turns freshly flashed boards and PCs into healthy nodes of a Docker Swarm, over SSH, from one inventory file.
//! It shows the difference before it changes anything.
//!
//! This crate has the commands and their workflows. It is not an interface: programs run `skep --json`.

pub mod cli;
pub mod fuzzing;
mod run;
mod serve;
