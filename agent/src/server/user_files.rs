//! Answers a [`Request`] about the user's files.

use std::io::{self, Read, Write};

use nix::sys::stat::{Mode, umask};

use crate::host::{Fault, Host};
use crate::streams::Streams;
use crate::sync::{COMMAND, Request, json};

/// `is_allowed` chooses the requests that this login may make.
pub(super) fn run(is_allowed: fn(&Request) -> bool) -> io::Result<()> {
    umask(Mode::from_bits_truncate(0o022));
    let mut streams = Streams::greet()?;
    let mut input = Vec::new();
    streams.input.read_to_end(&mut input)?;
    let request = serde_json::from_slice(&input)?;
    let answer = if is_allowed(&request) {
        request.answer(&Host::real())
    } else {
        json(Err::<(), _>(Fault::new(COMMAND, "this login may change only the files of the swarm's stacks")))
    };
    streams.output.write_all(&answer?)
}
