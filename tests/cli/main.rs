//! The program `skep` without nodes: its commands, its installation, and sessions with servers on loopback.

mod commands;
mod compose;
mod fleet;
mod install;
mod inventory;
mod seeds;
#[expect(dead_code, reason = "other test programs use the rest")]
#[path = "../support/mod.rs"]
mod support;
mod terminal;
