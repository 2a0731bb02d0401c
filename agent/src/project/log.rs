//! `skep-agent project-log PROJECT SERVICE`: follows the log of a service for the live page, until its input ends.

use std::io;
use std::os::unix::process::CommandExt;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use super::compose_file::compose;
use super::store::CURRENT;
use crate::facts::projects::FOLDER;
use crate::host::Host;
use crate::streams::Streams;

/// The limited login of `skep serve` has it too.
pub const COMMAND: &str = "project-log";

pub(crate) fn run(project: &str, service: &str) -> io::Result<()> {
    if !Host::real().names(FOLDER).is_ok_and(|names| names.iter().any(|name| name == project)) {
        return Err(io::Error::other("skep has not deployed this project here"));
    }
    let mut streams = Streams::greet()?;
    let mut child = compose()
        .args(["--project-name", project, "--file", &format!("{FOLDER}/{project}/{CURRENT}")])
        .args(["logs", "--timestamps", "--tail", "100", "--follow", "--", service])
        .stdout(streams.output)
        .process_group(0)
        .spawn()?;
    let group = Pid::from_raw(child.id().cast_signed());
    std::thread::spawn(move || {
        let _ = io::copy(&mut streams.input, &mut io::sink());
        killpg(group, Signal::SIGKILL)
    });
    child.wait().map(drop)
}
