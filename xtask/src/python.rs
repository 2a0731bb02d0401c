//! Tools from PyPI, each in a virtual environment of its own.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::build::run;
use crate::failure::Result;

/// Whether Python can make a virtual environment with pip. Debian has that part in a package of its own.
pub(crate) fn is_complete() -> bool {
    let output = Command::new("python3").args(["-c", "import ensurepip, venv"]).output();
    output.is_ok_and(|output| output.status.success())
}

/// Installs what pip's arguments name, unless it is there. Returns the directory of the installed programs.
pub(crate) fn install(environment: &Path, arguments: &[&str]) -> Result<PathBuf> {
    let programs = environment.join("bin");
    if !programs.join("pip").exists() {
        run(Command::new("python3").args(["-m", "venv"]).arg(environment), "python3 -m venv")?;
    }
    let mut pip = Command::new(programs.join("pip"));
    run(pip.args(["install", "--quiet", "--disable-pip-version-check"]).args(arguments), "pip install")?;
    Ok(programs)
}
