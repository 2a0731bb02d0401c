//! Tasks for the development of skep that cargo cannot do alone. This program uses few crates, so it builds in seconds.

mod agents;
mod arch;
mod bench;
mod build;
mod deb;
mod dist;
mod failure;
mod fuzz;
mod image;
mod policy;
mod programs;
mod progress;
mod publish;
mod python;
mod release;
mod sbom;
mod setup;
mod smallest;
mod spdx;
mod toolchain;
mod tools;
mod zig;

use std::process::ExitCode;

use failure::{Failure, Result};
use tools::Consent;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match task(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

fn task(arguments: &[String]) -> Result<()> {
    match arguments {
        [task, rest @ ..] if task == "demo" => dist::demo(rest),
        [task, rest @ ..] if task == "bench-peers" => bench::bench(rest),
        [task, rest @ ..] if task == "fuzz" => fuzz::fuzz(rest),
        [task, rest @ ..] if task == "setup" => setup::setup(rest),
        [task] if task == "dist" => dist::dist(Consent::Ask),
        [task, yes] if task == "dist" && yes == "--yes" => dist::dist(Consent::Given),
        [task] if task == "check-macos" => dist::check_macos(),
        [task] if task == "policy" => policy::check(),
        _ => Err(Failure::Usage),
    }
}
