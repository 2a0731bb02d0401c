//! HTTP from this computer: for registries, packages and messages.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

mod client;
mod registry;
pub mod request;
mod retry;
mod tls;

pub use client::{Client, Login, header, is_loopback, origin};
pub use registry::Repository;
pub use retry::retry_after;
pub use tls::Trust;
