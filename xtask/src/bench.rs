//! `cargo bench-peers`: puts everything that is measured into `target/bench`, and runs `bench/bench.py`.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use crate::build::{Profile, cargo_build, repository, run, target_dir};
use crate::dist::copy;
use crate::failure::{Failure, Result};
use crate::toolchain::Machine;
use crate::{programs, python};

/// Prepares the benchmark and replaces this process with `bench.py ARGUMENTS`.
pub(crate) fn bench(arguments: &[String]) -> Result<()> {
    let scripts = repository().join("bench");
    let mut python = PathBuf::from("python3");
    if !arguments.iter().any(|argument| argument == "-h" || argument == "--help") {
        let directory = target_dir().join("bench");
        let packages = scripts.join("requirements.txt").display().to_string();
        python = python::install(&directory.join("venv"), &["--requirement", &packages])?.join("python");
        copy(&skep()?, &directory.join("skep"))?;
        copy(&floor()?, &directory.join("floor"))?;
    }
    // Without `-B`, Python would write compiled files into the repository.
    let error = Command::new(&python).arg("-B").arg(scripts.join("bench.py")).args(arguments).exec();
    Err(Failure::io(python.display())(error))
}

/// Builds `skep` as `cargo setup` does, with the agents that this computer can build.
fn skep() -> Result<PathBuf> {
    let machine = Machine::look()?;
    let agents = programs::agents(&machine)?;
    Ok(programs::controllers(&[("skep".to_owned(), machine.own())], &agents)?.remove(0))
}

/// Builds the program of floor B, with the profile of skep.
fn floor() -> Result<PathBuf> {
    let (profile, folder) = match Profile::asked() {
        Profile::Release => ("release", "release"),
        Profile::Dev => ("dev", "debug"),
    };
    let mut cargo = cargo_build();
    // With both packages, russh has the features that it has in skep.
    cargo.args(["--locked", "--package=floor", "--package=skep", "--bin=floor", "--profile", profile]);
    run(&mut cargo, "cargo build --package=floor")?;
    Ok(target_dir().join(folder).join("floor"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_examples_of_the_page_are_right() {
        let mut python = Command::new("python3");
        python.current_dir(repository().join("bench")).args(["-B", "-m", "doctest", "page.py"]);
        run(&mut python, "python3 -m doctest page.py").expect("python3 has printed which example fails");
    }
}
