//! The system calls that only Linux has. The agent only runs on Linux, but the controller links this library on macOS
//! too.

#[cfg_attr(target_os = "linux", path = "platform/linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "platform/macos.rs")]
mod calls;

pub(crate) use calls::*;
