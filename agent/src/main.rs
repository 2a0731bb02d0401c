//! The on-host half of skep; see [`skep_agent::server`].

use std::ffi::OsString;
use std::process::ExitCode;

use dlmalloc::GlobalDlmalloc;

/// musl's own has threads wait for each other, and unmaps memory as soon as it is free: a third of what a look at a host
/// cost its kernel.
#[global_allocator]
static MEMORY: GlobalDlmalloc = GlobalDlmalloc;

fn main() -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    let name = std::env::args_os().next().map(std::path::PathBuf::from);
    match name.is_some_and(|name| name.ends_with("runc")) {
        true => skep_agent::devices::main(&arguments),
        false => skep_agent::server::main(&arguments),
    }
}
