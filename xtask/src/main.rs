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
mod python;
mod release;
mod sbom;
mod smallest;
mod spdx;
mod toolchain;

use std::process::ExitCode;

use failure::{Failure, Result};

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
        [task] if task == "dist" => dist::dist(),
        [task] if task == "policy" => policy::check(),
        _ => Err(Failure::Usage),
    }
}
