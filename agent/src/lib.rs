//! What runs on a host and what the controller shares with it: the agent's requests ([`wire`]), the facts of a host
//! ([`facts`]), and the resources that skep manages there ([`resource`]). No async runtime and no code in C.

// In the unit tests, this computer plays the host.
#![cfg(any(target_os = "linux", not(test)))]

use skep_docker as docker;

pub mod backup;
#[doc(hidden)]
pub mod devices;
pub mod facts;
pub mod host;
#[doc(hidden)]
pub mod mask;
#[doc(hidden)]
pub mod raft;
pub mod resource;
pub mod server;
pub mod wire;
