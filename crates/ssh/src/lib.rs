//! SSH: reaches a host, checks its key, logs in and runs commands. Apart from the fuzz tests, only this module uses
//! russh.
//!
//! [`connect`] opens a [`Session`]. [`Session::exec`] runs one command over it; any number of commands can run at once.
//! [`ConnectError`] and [`ExecError`] say what failed and what to do about it.

#![cfg_attr(not(test), warn(unused_crate_dependencies))]

// Only for its features, with which russh reads encrypted keys.
use pkcs8 as _;

mod ask;
mod auth;
mod config;
mod connect;
pub mod dialogue;
mod error;
mod exec;
mod exec_error;
pub mod fuzzing;
mod handler;
mod host_certificate;
mod host_key;
mod host_preview;
mod identity;
mod jump;
mod known_hosts;
mod listen;
mod pump;
mod quick_ack;
mod route;
pub mod scan;
mod session;
mod shell;
mod target;

pub use ask::{AskSecret, Question};
pub use auth::{Attempt, PasswordStanding};
pub use config::{Given, SshConfig};
pub use connect::{connect, replace_host_keys};
pub use error::{ConnectError, ConnectFailure, Unreachable};
pub use exec::Tail;
pub use exec::{Exec, Exit, ExitStatus, Stdin, Stdout};
pub use exec_error::ExecError;
pub use exec_error::because;
pub use host_preview::{HostKey, HostPreview, glimpse, known_fingerprints};
pub use identity::{Identities, is_protected_key};
pub use jump::Jumps;
pub use known_hosts::KnownHostsError;
pub use session::{Output, Session};
pub use shell::{ShellInput, ShellOutput};
pub use target::{
    AskHostKey, CurrentAddress, Find, KnownHosts, NewHostKeys, OnRetry, Options, PinLater, Route, Target,
    UnknownKey, WhichAgent,
};
