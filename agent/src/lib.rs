//! What runs on a host and what the controller shares with it: the agent's requests ([`wire`]), the facts of a host
//! ([`facts`]), and the resources that skep manages there ([`resource`]). No async runtime and no code in C.

// In the unit tests, this computer plays the host.
#![cfg(any(target_os = "linux", not(test)))]

pub mod backup;
pub mod call;
pub mod devices;
pub mod facts;
pub mod first_login;
pub mod host;
pub mod marks;
pub mod mask;
pub mod project;
pub mod raft;
pub mod resource;
pub mod server;
mod streams;
pub mod sync;
pub mod wire;

/// Lets serde leave out a field that has its default.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
