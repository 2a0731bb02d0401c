//! `cargo dist` builds everything that a release has. `cargo demo` builds for this computer.

use std::env;
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use crate::arch::{self, MAC};
use crate::build::{self, Profile};
use crate::failure::{Failure, Result};
use crate::tools::{self, Consent};
use crate::{image, programs, release, zig};

/// The name of the controller for macOS in `target/dist`.
pub(crate) const FOR_MAC: &str = "skep-aarch64-macos";

/// Builds all programs into `target/dist`, and makes the files of a release from them.
pub(crate) fn dist(consent: Consent) -> Result<()> {
    if !cfg!(target_os = "linux") {
        return Err(Failure::NeedsLinux);
    }
    let machine = tools::provide(&arch::ALL.map(|arch| arch.gnu), &[MAC], consent)?;
    tools::install(&image::missing_packages(), "the container images need C libraries", consent)?;
    let directory = build::target_dir().join("dist");
    fs::create_dir_all(&directory).map_err(Failure::io(directory.display()))?;

    let mut controllers = Vec::new();
    for arch in arch::ALL {
        // The tests build this controller anyway.
        let is_of_tests = arch == machine.host && Profile::asked() == Profile::Dev;
        let toolchain = if is_of_tests { Some(machine.own()) } else { machine.portable(arch.gnu) };
        controllers
            .push((format!("skep-{}", arch.name), toolchain.ok_or(Failure::NoTargets(vec![arch.gnu]))?));
    }
    match machine.portable(MAC) {
        Some(toolchain) => controllers.push((FOR_MAC.to_owned(), toolchain)),
        None if env::var_os("SKEP_REQUIRE").is_some() => return Err(Failure::NoTargets(vec![MAC])),
        None => {
            eprintln!("left out: skep for macOS, because this Rust has no standard library for {MAC}");
            // One of an earlier build must not be published with these.
            fs::remove_file(directory.join(FOR_MAC)).ok();
        }
    }

    let agents = programs::agents(&machine)?;
    for (arch, binary) in &agents.binaries {
        copy(binary, &directory.join(format!("skep-agent-{}", arch.name)))?;
    }
    for ((name, _), binary) in controllers.iter().zip(programs::controllers(&controllers, &agents)?) {
        copy(&binary, &directory.join(name))?;
    }
    release::publish(&directory, machine.host)
}

/// Checks that the controller and its tests compile for macOS, which takes a third of the time of a build.
pub(crate) fn check_macos() -> Result<()> {
    let toolchain =
        tools::provide(&[MAC], &[], Consent::Ask)?.portable(MAC).ok_or(Failure::NoTargets(vec![MAC]))?;
    let mut cargo = zig::cargo("check", MAC)?;
    cargo.args(["--locked", "--bins", "--tests", "--target", MAC, "--target-dir"]);
    cargo.arg(build::target_dir().join(toolchain.directory())).envs(toolchain.environment());
    cargo.env(toolchain.variable("RUSTFLAGS"), "-D warnings").env_remove("RUSTC_WORKSPACE_WRAPPER");
    build::run(&mut cargo, "cargo check for macOS")
}

/// Builds `skep` for this computer, as a plain `cargo build` does, and replaces this process with
/// `skep lab demo ARGUMENTS`. The nodes are like this computer, so they need no agents for others. These agents and
/// optimised programs take several times as long to build.
pub(crate) fn demo(arguments: &[String]) -> Result<()> {
    build::run(build::cargo_build().args(["--locked", "--bins"]), "cargo build")?;
    let skep = build::target_dir().join("debug/skep");
    let error = Command::new(&skep).args(["lab", "demo"]).args(arguments).exec();
    Err(Failure::Io { what: skep.display().to_string(), source: error })
}

pub(crate) fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::copy(from, to).map(drop).map_err(Failure::io(to.display()))
}

/// A size for people, in decimal units.
pub(crate) fn human(bytes: u64) -> String {
    match bytes {
        0..1_000 => format!("{bytes} B"),
        1_000..1_000_000 => format!("{} KB", bytes.div_ceil(1_000)),
        _ => format!("{:.1} MB", bytes as f64 / 1e6),
    }
}

#[cfg(test)]
mod tests {
    use super::human;

    #[test]
    fn sizes_read_well() {
        let cases = [(0, "0 B"), (999, "999 B"), (1_000, "1 KB"), (466_001, "467 KB"), (1_420_000, "1.4 MB")];
        for (bytes, text) in cases {
            assert_eq!(human(bytes), text);
        }
    }
}
