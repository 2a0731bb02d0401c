//! zig compiles the C code of controllers for other computers, and links them. It needs no root, has every version of
//! glibc, and can link for macOS. cargo-zigbuild translates between cargo and zig. The makers of both publish them on
//! PyPI.

use std::env;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use crate::arch::MAC;
use crate::build::{build_with, output, repository, target_dir};
use crate::failure::{Failure, Result};
use crate::python;

const PACKAGES: [&str; 2] = ["cargo-zigbuild==0.25.1", "ziglang==0.17.1"];

/// The version of glibc that controllers need at least. It is older than that of every supported host.
const GLIBC: &str = "2.28";
/// The first version of macOS for Apple's processors.
const MACOS: &str = "11.0";

/// The folder of both tools. All clones share it, because it has 400 MB.
fn folder() -> PathBuf {
    let cache = env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let cache = cache.or_else(|| Some(env::home_dir()?.join(".cache"))).unwrap_or_else(target_dir);
    cache.join("skep-build/zig")
}

/// The file that names the installed versions. It is written last.
fn record() -> PathBuf {
    folder().join("installed")
}

pub(crate) fn is_installed() -> bool {
    let has_python = folder().join("bin/python").exists();
    has_python && fs::read_to_string(record()).is_ok_and(|installed| installed == PACKAGES.join("\n"))
}

pub(crate) fn install() -> Result<()> {
    eprintln!("downloading zig into {}", folder().display());
    crate::release::empty(&folder())?;
    python::install(&folder(), &PACKAGES)?;
    fs::write(record(), PACKAGES.join("\n")).map_err(Failure::io(record().display()))
}

/// What takes the place of a command of cargo for a target. `cargo build` is called `zigbuild` there.
pub(crate) fn cargo(command: &str, target: &str) -> Result<Command> {
    let programs = folder().join("bin");
    // Through Python, each of the many calls of zig would take longer to start than to run.
    let script = "import os, ziglang; print(os.path.dirname(ziglang.__file__))";
    let package = output(Command::new(programs.join("python")).args(["-c", script]), "python")?;
    let zig = PathBuf::from(String::from_utf8_lossy(&package).trim_end()).join("zig");
    let mut cargo = build_with(programs.join("cargo-zigbuild"), command);
    cargo.env("CARGO_ZIGBUILD_ZIG_COMMAND", zig);
    if target == MAC {
        // Apple's SDK may only be used on a Mac. The folder lists the few functions of its frameworks that skep calls.
        cargo.env("SDKROOT", repository().join("xtask/macos")).env("MACOSX_DEPLOYMENT_TARGET", MACOS);
    }
    Ok(cargo)
}

/// Rust's target, as cargo-zigbuild wants it: with the version of glibc.
pub(crate) fn target(rust: &str) -> String {
    if rust.ends_with("-gnu") { format!("{rust}.{GLIBC}") } else { rust.to_owned() }
}
